using System.Collections.Immutable;

namespace Coreutil.Raft;

// TakeReady gives the due work to the shell, and Advance marks it as done. README.md explains the order.
public sealed partial class RaftNode
{
    private readonly List<Message> _messagesBeforePersist = [];
    private readonly List<Message> _messagesAfterPersist = [];
    private Ready? _underWay;

    /// <summary>
    /// Returns all due work. Unless it is empty, the shell must call <see cref="Advance"/> before the next call. Other methods may be called in between.
    /// </summary>
    public Ready TakeReady()
    {
        if (_underWay is not null)
        {
            throw new InvalidOperationException("Advance was not called for the previous ready");
        }

        SendForwards();
        StartReadRound();
        SendAppends();
        var ready = Gather();
        if (!ready.IsEmpty)
        {
            _messagesBeforePersist.Clear();
            _messagesAfterPersist.Clear();
            _readStates.Clear();
            _underWay = ready;
        }

        return ready;
    }

    /// <summary>The shell has done everything in <paramref name="done"/>. Only now, after its sync, does a leader count itself for the commit.</summary>
    public void Advance(Ready done)
    {
        if (done != _underWay)
        {
            throw new InvalidOperationException("this is not the ready that TakeReady returned");
        }

        _underWay = null;
        _persistedState = done.HardState ?? _persistedState;
        if (done.Snapshot is { } installed)
        {
            _unpersistedSnapshot = _unpersistedSnapshot == installed ? null : _unpersistedSnapshot;
            _snapshot = installed;
            _applied = installed.Position;
            Members = installed.Members;
        }

        // Entries that were replaced during the sync no longer belong to the log.
        if (!done.Entries.IsEmpty && _log.Has(done.Entries[^1].Position))
        {
            _persistedIndex = Math.Max(_persistedIndex, done.Entries[^1].Index);
        }

        if (!done.Committed.IsEmpty)
        {
            _applied = done.Committed[^1].Position;
        }

        if (Loss is { } loss && HasRegained(loss))
        {
            Loss = null;
        }

        if (Role == RaftRole.Leader)
        {
            CommitByCounting();
        }
        else
        {
            StandAsAsked();
        }
    }

    /// <summary>
    /// A later leader has all lost entries, and they come before its own. If the term of the loss is unknown, only a committed entry of
    /// the present term shows that.
    /// </summary>
    private bool HasRegained(LogLoss loss)
    {
        if (_unpersistedSnapshot is not null)
        {
            return false;
        }

        return loss.Term > 0 ? _log.TermAt(_persistedIndex) > loss.Term : _log.TermAt(Math.Min(CommitIndex, _persistedIndex)) == Term;
    }

    private Ready Gather()
    {
        var entries = _log.Slice(_persistedIndex, _log.Last.Index);
        var committed = _unpersistedSnapshot is null ? _log.Slice(AppliedIndex, CommitIndex) : [];
        bool isStateNew = Term != _persistedState.Term || _votedFor != _persistedState.VotedFor;

        // A new commit index alone needs no sync, because it can be found again after a crash. A vote or a term cannot. The commit index must be written
        // together with entries, and before a membership change is applied (README.md).
        bool mustPersist = isStateNew || !entries.IsEmpty || _unpersistedSnapshot is not null || HasChangeUnknownToDisk(committed);
        bool isChanged = isStateNew || CommitIndex != _persistedState.Commit;

        // Send nothing in a term that is not on the disk yet, because a crash could revert it.
        ImmutableArray<Message> early = isStateNew ? [] : [.. _messagesBeforePersist];
        return new Ready
        {
            MessagesBeforePersist = early,
            Snapshot = _unpersistedSnapshot,
            HardState = mustPersist && isChanged ? new HardState(Term, _votedFor, CommitIndex) : null,
            Entries = entries,
            MessagesAfterPersist = isStateNew ? [.. _messagesBeforePersist, .. _messagesAfterPersist] : [.. _messagesAfterPersist],
            Committed = committed,
            CommittedOnDisk = CountOnDisk(committed),
            Reads = [.. _readStates],
        };
    }

    private int CountOnDisk(ImmutableArray<Entry> committed)
    {
        int count = 0;
        while (count < committed.Length && committed[count].Index <= _persistedIndex && committed[count].Kind != EntryKind.MembershipChange)
        {
            count++;
        }

        return count;
    }

    /// <summary>
    /// Whether a membership change is about to be applied that the disk does not know to be committed. After a crash it must be certain that an applied change
    /// is committed.
    /// </summary>
    private bool HasChangeUnknownToDisk(ImmutableArray<Entry> committed)
    {
        foreach (var entry in committed)
        {
            if (entry.Kind == EntryKind.MembershipChange && entry.Index > _persistedState.Commit)
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Sends a message after the sync, because its content may depend on data that must be on the disk.</summary>
    private void Send(Message message) => _messagesAfterPersist.Add(message);

    private void SendEarly(Message message) => _messagesBeforePersist.Add(message);
}
