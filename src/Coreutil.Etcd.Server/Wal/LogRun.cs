using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Wal;

/// <summary>The records between two damaged places of a log. An intact log is one run.</summary>
/// <param name="damage">Describes the place before the run. Null for the first run.</param>
/// <param name="before">The last hard state that could be read before the run.</param>
internal sealed class LogRun(string? damage, HardState before)
{
    private readonly List<Entry> _entries = [];

    /// <summary>From this index on, no record before the run has an effect on the entries.</summary>
    private ulong _decidesFrom = ulong.MaxValue;

    public string? Damage => damage;

    public IReadOnlyList<Entry> Entries => _entries;

    /// <summary>The last hard state of the run. Each one is complete, so it replaces all earlier ones.</summary>
    public HardState? State { get; set; }

    public HardState LatestState => State ?? before;

    /// <param name="covered">The index of the snapshot. Earlier entries are not kept, because the log may have any number.</param>
    public void Add(Entry entry, ulong covered)
    {
        // A conflicting entry is removed together with all entries after it (Raft §5.3).
        while (_entries.Count > 0 && _entries[^1].Index >= entry.Index)
        {
            _entries.RemoveAt(_entries.Count - 1);
        }

        if (entry.Index >= covered)
        {
            // The payload is a slice, which would keep its whole segment in memory.
            _entries.Add(entry with { Payload = entry.Payload.ToArray() });
        }

        _decidesFrom = Math.Min(_decidesFrom, entry.Index);
    }

    /// <param name="lastIndex">The index at which the log ended when the segment began.</param>
    public void OnHeader(ulong lastIndex) => _decidesFrom = Math.Min(_decidesFrom, lastIndex + 1);

    public void OnSnapshotInstalled()
    {
        _entries.Clear();
        _decidesFrom = 0;
    }

    /// <summary>True if the entries after the snapshot do not depend on any record before this run.</summary>
    public bool Continues(LogPosition snapshot)
    {
        // Term and commit index never go back, so such a run comes from an older copy of the log.
        if (LatestState.Term < before.Term || LatestState.Commit < before.Commit)
        {
            return false;
        }

        // Without the entry at the snapshot's index, only the commit index shows that the snapshot has not replaced this log.
        bool followsDirectly = _decidesFrom == snapshot.Index + 1 && LatestState.Commit >= snapshot.Index;
        return _decidesFrom <= snapshot.Index || followsDirectly;
    }
}
