namespace Coreutil.Supervisor.Journal;

/// <summary>
/// Gives all readers and writers of a unit the same journal. Each run of a job has a new name, so the table lets go of the journals that
/// were not used lately, unless somebody still holds them.
/// </summary>
internal sealed class JournalTable(string directory)
{
    private const int MostRecent = 1024;

    private readonly Lock _gate = new();
    private readonly Dictionary<string, WeakReference<UnitJournal>> _all = new(StringComparer.Ordinal);
    private readonly HashSet<UnitJournal> _recent = [];

    public UnitJournal Of(string unit)
    {
        lock (_gate)
        {
            if (!_all.TryGetValue(unit, out var known) || !known.TryGetTarget(out var journal))
            {
                ForgetUnused();
                journal = new(Path.Combine(directory, unit));
                _all[unit] = new(journal);
            }

            _recent.Add(journal);
            return journal;
        }
    }

    private void ForgetUnused()
    {
        if (_recent.Count < MostRecent)
        {
            return;
        }

        _recent.Clear();
        foreach (var (unit, _) in _all.Where(entry => !entry.Value.TryGetTarget(out _)).ToArray())
        {
            _all.Remove(unit);
        }
    }
}
