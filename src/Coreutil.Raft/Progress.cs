namespace Coreutil.Raft;

/// <summary>How a leader sends to a member.</summary>
public enum ReplicationMode
{
    /// <summary>The leader does not know where the logs agree. It sends one message at a time.</summary>
    Probe,

    /// <summary>The logs agree. The leader sends messages without waiting for answers, up to the size of the window.</summary>
    Replicate,

    /// <summary>The leader no longer has the entries that the member needs. It sends a snapshot, and nothing else until that has arrived or failed.</summary>
    Snapshot,
}

/// <summary>A leader's knowledge about another member (Raft figure 2, nextIndex and matchIndex; thesis §10.2.1 for the window).</summary>
internal sealed class Progress(NodeId id, ulong next)
{
    private readonly Queue<(ulong LastIndex, long Bytes)> _inflight = [];
    private long _inflightBytes;

    /// <summary>The rest of the pause after a snapshot. While one is on its way, the time until the leader asks for it again.</summary>
    private int _ticksUntilSnapshot;

    /// <summary>Doubles with each snapshot that does not bring the member forward.</summary>
    private int _snapshotPause;

    public NodeId Id => id;

    /// <summary>The member has the leader's log up to this index on its disk.</summary>
    public ulong Match { get; private set; }

    public ulong Next { get; private set; } = next;

    public ReplicationMode Mode { get; private set; } = ReplicationMode.Probe;

    /// <summary>The member has answered since the last check of the quorum.</summary>
    public bool IsActive { get; set; }

    /// <summary>A probe was sent and is not answered yet.</summary>
    public bool IsProbeSent { get; private set; }

    /// <summary>An Append must be sent even without entries, because only its answer shows whether a message was lost.</summary>
    public bool IsAppendDue { get; set; }

    /// <summary>The commit index in the last Append.</summary>
    public ulong SentCommit { get; private set; }

    public ulong PendingSnapshot { get; private set; }

    /// <summary>The newest round of reads that the member has confirmed.</summary>
    public ulong ReadRound { get; set; }

    /// <summary>A member that does not answer gets none, because it would be lost.</summary>
    public bool MayGetSnapshot => IsActive && _ticksUntilSnapshot == 0;

    public void Tick() => _ticksUntilSnapshot = Math.Max(0, _ticksUntilSnapshot - 1);

    public bool IsPaused(RaftConfig config) => Mode switch
    {
        ReplicationMode.Probe => IsProbeSent,
        ReplicationMode.Replicate => _inflight.Count >= config.MaximumInflightMessages || _inflightBytes >= config.MaximumInflightBytes,
        _ => _ticksUntilSnapshot > 0,
    };

    public void OnSent(ulong lastIndex, long bytes, bool hasEntries, ulong commit)
    {
        IsAppendDue = false;
        SentCommit = commit;
        if (Mode == ReplicationMode.Probe)
        {
            IsProbeSent = true;
        }
        else if (hasEntries)
        {
            Next = lastIndex + 1;
            _inflight.Enqueue((lastIndex, bytes));
            _inflightBytes += bytes;
        }
    }

    public void OnSnapshotSent(ulong index, RaftConfig config)
    {
        _ticksUntilSnapshot = config.LongestSnapshotWaitTicks;

        // After a repeated request the first snapshot may still arrive, so the entries after that one must stay.
        if (Mode != ReplicationMode.Snapshot)
        {
            Reset(ReplicationMode.Snapshot);
            PendingSnapshot = index;
        }
    }

    /// <summary>The member has acknowledged the log up to <paramref name="index"/>. False if the leader knew that already.</summary>
    public bool OnAccepted(ulong index, ulong firstHeld)
    {
        bool isNews = index > Match;
        if (isNews)
        {
            (Match, _ticksUntilSnapshot, _snapshotPause) = (index, 0, 0);
        }

        Next = Math.Max(Next, index + 1);
        while (_inflight.TryPeek(out var oldest) && oldest.LastIndex <= index)
        {
            _inflightBytes -= _inflight.Dequeue().Bytes;
        }

        if (Mode == ReplicationMode.Probe ? index >= Match : Mode == ReplicationMode.Snapshot && Match + 1 >= firstHeld && isNews)
        {
            Reset(ReplicationMode.Replicate);
            Next = Match + 1;
        }

        return isNews;
    }

    /// <summary>The member has rejected an Append after <paramref name="rejected"/>. False if the rejection is outdated.</summary>
    public bool OnRejected(ulong rejected, ulong lastPossibleMatch)
    {
        if (Mode == ReplicationMode.Replicate)
        {
            if (rejected <= Match)
            {
                return false;
            }

            Reset(ReplicationMode.Probe);
            Next = Match + 1;
            return true;
        }

        if (Mode == ReplicationMode.Snapshot || Next - 1 != rejected)
        {
            return false;
        }

        Next = Math.Max(Math.Min(rejected, lastPossibleMatch + 1), Match + 1);
        IsProbeSent = false;
        return true;
    }

    /// <summary>The member answers, so earlier messages have arrived or are lost. The next Append shows which.</summary>
    public void OnHeartbeatAnswered(ulong lastIndex, RaftConfig config)
    {
        IsProbeSent = false;
        if (Mode == ReplicationMode.Replicate && IsPaused(config) && _inflight.TryDequeue(out var oldest))
        {
            _inflightBytes -= oldest.Bytes;
        }

        IsAppendDue |= Match < lastIndex || Mode == ReplicationMode.Probe;
    }

    public void OnUnreachable()
    {
        if (Mode == ReplicationMode.Replicate)
        {
            Reset(ReplicationMode.Probe);
            Next = Match + 1;
        }
    }

    public void OnSnapshotReported(bool isInstalled, RaftConfig config)
    {
        if (Mode == ReplicationMode.Snapshot)
        {
            ulong pending = isInstalled ? PendingSnapshot : 0;
            Reset(ReplicationMode.Probe);
            Next = Math.Max(Match, pending) + 1;
            _snapshotPause = Math.Min(Math.Max(2 * _snapshotPause, config.ElectionTicks), config.LongestSnapshotWaitTicks);
            _ticksUntilSnapshot = _snapshotPause;

            // The member's own answer is probably on its way, so the next probe waits for a heartbeat.
            IsProbeSent = true;
        }
    }

    private void Reset(ReplicationMode mode)
    {
        Mode = mode;
        IsProbeSent = false;
        PendingSnapshot = 0;
        _inflight.Clear();
        _inflightBytes = 0;
    }
}
