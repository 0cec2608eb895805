using System.Collections.Immutable;
using Coreutil.Core.Files;

namespace Coreutil.Fleet.Machines;

/// <summary>
/// The units and named volumes of the sticky containers that this machine has loaded, with the time. The machine publishes them for an
/// engine of 0.4.0, which keeps no record of data, and still leads while only workers are upgraded. A later engine imports them.
/// </summary>
public sealed class LoadedVolumes(string path, TimeProvider time)
{
    /// <summary>Each heartbeat carries the names.</summary>
    public const int MostNames = 100;

    private readonly Lock _lock = new();

    public ImmutableSortedDictionary<string, string> Names { get; private set; } = MachineState.NoMetadata.SetItems(
        from line in File.Exists(path) ? File.ReadAllLines(path) : []
        let words = line.Split(' ')
        where words.Length == 2
        select KeyValuePair.Create(words[0], words[1]));

    /// <exception cref="IOException">The file cannot be written.</exception>
    public void Add(IEnumerable<string> names)
    {
        lock (_lock)
        {
            var all = Names.SetItems(names.Select(name => KeyValuePair.Create(name, $"{time.GetUtcNow():s}Z")));
            var kept = all.RemoveRange(all.Keys.OrderByDescending(name => all[name], StringComparer.Ordinal).Skip(MostNames));
            AtomicFile.WriteAllText(path, string.Concat(kept.Select(pair => $"{pair.Key} {pair.Value}\n")));
            Names = kept;
        }
    }
}
