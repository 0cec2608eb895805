namespace Coreutil.Raft;

public enum RaftRole
{
    Follower,

    /// <summary>Asks the voters whether it could win an election, without entering a new term (thesis §9.6).</summary>
    PreCandidate,

    Candidate,
    Leader,
}

/// <summary>
/// One member as a pure state machine. It takes ticks, messages and proposals, and returns a <see cref="Ready"/>. It has no clock, no thread and no I/O. Random
/// numbers come from the generator that the caller passes in. Only one caller may use it at a time. README.md has the state chart, the order of a turn and the
/// invariants.
/// </summary>
public sealed partial class RaftNode
{
    private readonly RaftConfig _config;
    private readonly Random _random;
    private readonly RaftLog _log;
    private NodeId? _votedFor;
    private HardState _persistedState;
    private ulong _persistedIndex;
    private LogPosition _applied;
    private SnapshotMetadata _snapshot;
    private SnapshotMetadata? _unpersistedSnapshot;

    /// <summary>Restores a member from its persisted state. The committed entries after the snapshot are returned again to be applied.</summary>
    /// <param name="snapshot">The position of the state machine at the start, and the members at that position.</param>
    /// <param name="entries">The entries after the snapshot.</param>
    /// <param name="loss">That of an earlier <see cref="RaftException"/>, until <see cref="Loss"/> has become null.</param>
    /// <param name="terms">The last persisted <see cref="CommittedTerms"/>.</param>
    /// <param name="hasDiverged">An earlier run has ended with <see cref="HasDiverged"/>.</param>
    public RaftNode(
        RaftConfig config, Random random, HardState state, SnapshotMetadata snapshot, IEnumerable<Entry> entries, LogLoss? loss = null,
        TermHistory? terms = null, bool hasDiverged = false)
    {
        _config = config;
        _random = random;
        _log = new RaftLog(snapshot.Position, terms ?? TermHistory.Empty);
        foreach (var entry in entries)
        {
            _log.Append(entry);
        }

        if (state.Commit > _log.Last.Index || state.Term < _log.Last.Term)
        {
            throw new RaftException(
                $"the log ends with entry {_log.Last.Index} of term {_log.Last.Term}, but {state.Commit} was committed in term {state.Term}: this member lost a part of its log; remove it from the cluster and add it again");
        }

        Term = state.Term;
        _votedFor = state.VotedFor;
        Loss = loss;
        HasDiverged = hasDiverged;
        if (loss?.Term >= Term)
        {
            // The leader of that term believes that this member has the entries. A later term ends its leadership, and that belief.
            (Term, _votedFor) = (loss.Term + 1, Id);
        }

        CommitIndex = Math.Max(state.Commit, snapshot.Index);
        _persistedState = state;
        _persistedIndex = _log.Last.Index;
        _applied = snapshot.Position;
        _snapshot = snapshot;
        Members = snapshot.Members;
        _electionTimeout = NextElectionTimeout();
    }

    public NodeId Id => _config.Id;

    public RaftRole Role { get; private set; }

    public NodeId? Leader { get; private set; }

    public ulong Term { get; private set; }

    public ulong CommitIndex { get; private set; }

    /// <summary>While this is not null, the member does not stand, and votes only for a candidate that has the lost entries.</summary>
    public LogLoss? Loss { get; private set; }

    /// <summary>The last entry that the shell has reported as applied.</summary>
    public ulong AppliedIndex => _applied.Index;

    public LogPosition LastEntry => _log.Last;

    /// <summary>The position and members of a snapshot that is taken now. Valid from <see cref="Advance"/> until the next entry is applied.</summary>
    public SnapshotMetadata Applied => new(_applied, Members);

    /// <summary>The members after the last applied change.</summary>
    public MemberSet Members { get; private set; }

    /// <summary>The newest snapshot. A member that is far behind gets it.</summary>
    public SnapshotMetadata Snapshot => _snapshot;

    /// <summary>A member waits for entries that are neither in memory nor in the newest snapshot, so the shell must save one.</summary>
    public bool NeedsSnapshot => IsSnapshotOutdated && _peers.Count > 0 && _peers.Exists(WaitsForSnapshot);

    /// <summary>The last entry that is no longer in memory, for tests.</summary>
    internal ulong CompactedIndex => _log.Start.Index;

    /// <summary>The time of the shell, in its own unit. Each heartbeat carries the leader's time to the other shells. The core does not use it.</summary>
    public ulong ShellTime { get; set; }

    /// <summary>The shell calls this method once per tick of its clock.</summary>
    public void Tick()
    {
        TickForwards();
        if (Role == RaftRole.Leader)
        {
            TickLeader();
        }
        else if (++_ticksSinceLeader >= _electionTimeout)
        {
            // A member that may not stand gives the silent leader up too.
            Leader = null;
            Campaign();
        }
    }

    public void Step(Message message)
    {
        if (HasDiverged)
        {
            return;
        }

        switch (message)
        {
            case Message.Propose propose:
                OnPropose(propose);
                return;
            case Message.RequestReadIndex request:
                OnRequestReadIndex(request);
                return;
            case Message.AnswerReadIndex answer:
                OnAnswerReadIndex(answer);
                return;
            case Message.AnswerVote answer:
                LearnCommit(answer.Commit);
                break;
            case Message.RequestVote { IsTransfer: false } when message.Term > Term && HearsLeader:
                // A member that hears a leader does not help to replace it, and does not even enter the new term (thesis §4.2.3 and §6.2).
                return;
        }

        if (message.Term < Term)
        {
            AnswerOldTerm(message);
            return;
        }

        // A pre-vote and the answer that grants it name a term that no member has entered yet.
        if (message.Term > Term && message is not (Message.RequestVote { IsPreVote: true } or Message.AnswerVote { IsPreVote: true, IsGranted: true }))
        {
            BecomeFollower(message.Term, leader: null);
        }

        StepInTerm(message);
    }

    /// <summary>The term of an entry, for tests. Null if the entry is not in memory.</summary>
    internal ulong? TermAt(ulong index) => _log.TermAt(index);

    /// <summary>
    /// The shell calls this method after it has written a newer snapshot to its disk. The covered entries are removed from memory, except some that slightly
    /// slower members may need (<see cref="RaftConfig.EntriesKeptBehindSnapshot"/>).
    /// </summary>
    /// <param name="snapshot">The last entry of the snapshot, and the members.</param>
    /// <param name="bytesForPeers">
    /// The maximum size of the entries that a leader keeps for slower members that answer. Without them a member would need the next snapshot as soon as it has
    /// installed the first.
    /// </param>
    public void Compact(SnapshotMetadata snapshot, long bytesForPeers = 0)
    {
        if (snapshot.Index > AppliedIndex)
        {
            throw new ArgumentException($"a snapshot at {snapshot.Index} covers more than was applied ({AppliedIndex})", nameof(snapshot));
        }

        if (snapshot.Index > _snapshot.Index)
        {
            _snapshot = snapshot;
            ulong byCount = snapshot.Index - Math.Min(snapshot.Index, _config.EntriesKeptBehindSnapshot);
            ulong forAll = _log.KeepingBytes(snapshot.Index, byCount, _config.BytesKeptBehindSnapshot);
            ulong forPeers = _log.KeepingBytes(snapshot.Index, Math.Min(NeededByPeers, snapshot.Index), bytesForPeers);
            _log.CompactThrough(Math.Min(forAll, forPeers));
        }
    }

    /// <summary>
    /// Removes applied entries from memory before a snapshot covers them. The newest ones stay for members that are a little behind, and
    /// so do all that a reachable member lacks. A shell that calls this method must follow <see cref="NeedsSnapshot"/>.
    /// </summary>
    public void Trim()
    {
        bool isAlone = Members.Voters.Length + Members.Learners.Length == 1;
        ulong done = Math.Min(AppliedIndex, _persistedIndex);
        ulong forAll = _log.KeepingBytes(done, wanted: 0, isAlone ? 0 : _config.BytesKeptBehindSnapshot);
        _log.CompactThrough(Math.Min(forAll, NeededByPeers));
    }

    private void StepInTerm(Message message)
    {
        switch (message)
        {
            case Message.RequestVote request:
                OnRequestVote(request);
                break;
            case Message.AnswerVote answer:
                OnAnswerVote(answer);
                break;
            case Message.Append append:
                FollowLeader(append);
                OnAppend(append);
                break;
            case Message.Heartbeat heartbeat:
                FollowLeader(heartbeat);
                OnHeartbeat(heartbeat);
                break;
            case Message.InstallSnapshot install:
                FollowLeader(install);
                OnInstallSnapshot(install);
                break;
            case Message.AnswerAppend answer when Role == RaftRole.Leader:
                OnAnswerAppend(answer);
                break;
            case Message.AnswerHeartbeat answer when Role == RaftRole.Leader:
                OnAnswerHeartbeat(answer);
                break;
            case Message.TimeoutNow:
                OnTimeoutNow();
                break;
            case Message.AnswerAppend or Message.AnswerHeartbeat:
                // This member is no longer the leader, so ignore the answer.
                break;
            default:
                throw new InvalidOperationException($"unknown message {message.GetType().Name}");
        }
    }

    /// <summary>Answers a message of an old term, so that the sender learns the newer term (Raft §5.1).</summary>
    private void AnswerOldTerm(Message message)
    {
        switch (message)
        {
            case Message.Append or Message.Heartbeat or Message.InstallSnapshot:
                Send(new Message.AnswerAppend(Id, message.From, Term, 0, IsRejected: false, default));
                break;
            case Message.RequestVote request:
                AnswerVote(request, isGranted: false);
                break;
        }
    }
}
