using System.Collections.Immutable;
using Coreutil.Fleet.Machines;

namespace Coreutil.Fleet.Migrations.Data;

/// <summary>
/// Reads a machine's notes of the sticky containers that it has loaded: their units and named volumes, with the time. They are all that
/// 0.4.0 knew of data. The machine publishes them, and <see cref="DataImport"/> turns them into records.
/// </summary>
public static class LoadedVolumes
{
    /// <summary>Each heartbeat carries the names.</summary>
    public const int MostNames = 100;

    public static ImmutableSortedDictionary<string, string> Read(string stateDirectory)
    {
        string path = Path.Combine(stateDirectory, "data-of");
        return MachineState.NoMetadata.SetItems(
            from line in File.Exists(path) ? File.ReadAllLines(path) : []
            let words = line.Split(' ')
            where words.Length == 2
            select KeyValuePair.Create(words[0], words[1]));
    }
}
