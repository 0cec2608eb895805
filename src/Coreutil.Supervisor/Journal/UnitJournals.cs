using Coreutil.Supervisor.Machine;
using Coreutil.Units.Files;

namespace Coreutil.Supervisor.Journal;

/// <summary>The journals of all units in one directory. Any thread may write.</summary>
/// <param name="directory">The directory, which has no other files.</param>
/// <param name="boot">The boot ID that is written with each line.</param>
/// <param name="time">The clock.</param>
/// <param name="most">The most bytes for all journals together. Null means a tenth of the file system, but no more than 4 GiB, as in journald.</param>
public sealed class UnitJournals(string directory, string boot, TimeProvider time, long? most = null)
{
    /// <summary>The suffix of the units' named pipes, which are in the same directory.</summary>
    public const string PipeSuffix = ".output";

    private const string OlderSuffix = ".1";
    private const long MostOfAll = 4L << 30;

    /// <summary>The most bytes that a single unit may write.</summary>
    public const long LeastOfAll = 2 * UnitJournal.LargestFile;

    /// <summary>The journals may exceed their limit by this much, so that not every line causes a listing of all files.</summary>
    private const int SlackPercent = 3;

    private readonly JournalTable _journals = new(directory);
    private readonly Lock _gate = new();

    /// <summary>The number of bytes that can be written before the size of all files must be checked again.</summary>
    private long _room;

    public UnitJournal Of(string unit) => _journals.Of(unit);

    /// <summary>True if lines of the unit are stored. The name may be any text, so it is checked before it becomes a path.</summary>
    public bool Has(string unit) =>
        !unit.Contains('/', StringComparison.Ordinal) && UnitName.AgentTypes.Contains(UnitName.Suffix(unit))
        && File.Exists(Path.Combine(directory, unit));

    /// <summary>Deletes the journal of a unit. Does nothing if there is none.</summary>
    public void Delete(string unit) => Of(unit).Delete();

    /// <summary>Writes lines that a process of the unit printed.</summary>
    public void Append(string unit, int process, string identifier, IEnumerable<(int Priority, string Text)> lines)
    {
        var now = time.GetUtcNow();
        long bytes = Of(unit).Append([.. lines.Select(line => new JournalLine(now, boot, line.Priority, process, identifier, line.Text))]);
        if (bytes > 0 && Interlocked.Add(ref _room, -bytes) < 0)
        {
            MakeRoom();
        }
    }

    /// <summary>Writes a line of unitd about the unit.</summary>
    public void Report(string unit, string text, int priority = Priorities.Information) => Append(unit, Environment.ProcessId, JournalLine.Own, [(priority, text)]);

    /// <summary>Deletes the journals with the oldest last line until all journals fit. Units may come and go under new names all the time.</summary>
    private void MakeRoom()
    {
        lock (_gate)
        {
            var files = new DirectoryInfo(directory).EnumerateFiles().Where(file => !file.Name.EndsWith(PipeSuffix, StringComparison.Ordinal))
                .Select(file => (file.Name, Length: UnitJournal.OnDisk(file.Length), file.LastWriteTimeUtc))
                .OrderBy(file => file.LastWriteTimeUtc).ToArray();
            long limit = most ?? Math.Clamp(new DriveInfo(directory).TotalSize / 10, LeastOfAll, MostOfAll);
            long excess = files.Sum(file => file.Length) - limit;
            Interlocked.Exchange(ref _room, Math.Max(-excess, limit / 100 * SlackPercent));
            foreach (var (name, length, _) in files.SkipLast(1).TakeWhile(_ => excess > 0))
            {
                excess -= length;
                Of(name.EndsWith(OlderSuffix, StringComparison.Ordinal) ? name[..^OlderSuffix.Length] : name).Shorten();
            }
        }
    }
}
