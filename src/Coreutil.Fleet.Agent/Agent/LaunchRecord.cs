using System.Text;
using Coreutil.Core.Files;
using Coreutil.Core.ServiceManager;

namespace Coreutil.Fleet.Agent;

/// <summary>
/// Records in a file which units were launched since the last boot. A restarted fleetd must not start a unit again that has already finished. The first line
/// identifies the boot. After another boot the record is ignored.
/// <para>
/// A launched unit has a line with its name. An <see cref="Interruption"/> has a second line, <c>NAME interrupted [OTHER...]</c>. Earlier
/// releases take that for the name of a unit that they do not have. Of several such lines, the last one counts.
/// </para>
/// </summary>
/// <param name="file">The path of the record.</param>
/// <param name="boot">The identifier of this boot. Null: ask the kernel.</param>
public sealed class LaunchRecord(string file, string? boot = null)
{
    private const string Interrupted = "interrupted";
    private readonly string _boot = boot ?? BootIdentity.Read();
    private Dictionary<string, Interruption?>? _launched;
    private bool _isFileCurrent;

    public bool Contains(string unit) => Launched.ContainsKey(unit);

    public Interruption? InterruptionOf(string unit) => Launched.GetValueOrDefault(unit);

    /// <summary>Records that the unit is launched and not interrupted, or that it is not launched.</summary>
    /// <exception cref="IOException">The file cannot be written. The change is still valid until this process ends.</exception>
    public void Set(string unit, bool isLaunched)
    {
        bool wasLaunched = Launched.Remove(unit, out var interruption);
        if (isLaunched)
        {
            Launched[unit] = null;
        }

        if (wasLaunched == isLaunched && interruption is null)
        {
            return;
        }

        if (!wasLaunched)
        {
            Append([unit]);
            return;
        }

        Write();
    }

    /// <summary>Records the interruptions of launched units in one step.</summary>
    /// <exception cref="IOException">The file cannot be written. The change is still valid until this process ends.</exception>
    public void Set(IReadOnlyDictionary<string, Interruption> interruptions)
    {
        foreach (var (unit, interruption) in interruptions)
        {
            Launched[unit] = interruption;
        }

        if (interruptions.Count > 0)
        {
            Append(interruptions.SelectMany(each => new[] { each.Key, LineOf(each.Key, each.Value) }));
        }
    }

    private Dictionary<string, Interruption?> Launched => _launched ??= Read();

    private static string LineOf(string unit, Interruption interruption) => string.Join(' ', [unit, Interrupted, .. interruption.WaitsFor]);

    /// <summary>ext4 writes a file to the disk when it replaces another one. Starts and stops avoid this wait.</summary>
    private void Append(IEnumerable<string> lines)
    {
        if (!_isFileCurrent || !File.Exists(file))
        {
            Write();
            return;
        }

        _isFileCurrent = false;
        File.AppendAllBytes(file, Encoding.UTF8.GetBytes($"\n{string.Join('\n', lines)}"));
        _isFileCurrent = true;
    }

    private void Write()
    {
        List<string> lines = [_boot];
        foreach (var (unit, interruption) in Launched.OrderBy(launched => launched.Key, StringComparer.Ordinal))
        {
            lines.Add(unit);
            if (interruption is not null)
            {
                lines.Add(LineOf(unit, interruption));
            }
        }

        _isFileCurrent = false;
        AtomicFile.WriteForThisBoot(file, Encoding.UTF8.GetBytes(string.Join('\n', lines)));
        _isFileCurrent = true;
    }

    private Dictionary<string, Interruption?> Read()
    {
        var launched = new Dictionary<string, Interruption?>(StringComparer.Ordinal);
        foreach (string[] words in ReadLines().Select(line => line.Split(' ')))
        {
            if (words is [var name])
            {
                launched.TryAdd(name, null);
            }
            else if (words is [var unit, Interrupted, .. var others] && launched.ContainsKey(unit))
            {
                launched[unit] = new([.. others]);
            }
        }

        return launched;
    }

    private string[] ReadLines()
    {
        try
        {
            return File.ReadAllLines(file) is [var boot, .. var lines] && boot == _boot ? lines : [];
        }
        catch (Exception absent) when (absent is IOException or UnauthorizedAccessException)
        {
            return [];
        }
    }
}
