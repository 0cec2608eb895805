using System.Threading.Channels;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Metrics;
using Coreutil.Etcd.Server.Threads;
using Coreutil.Etcd.Server.Wal;
using Coreutil.Raft;
using Microsoft.Extensions.Logging;

namespace Coreutil.Etcd.Server.Consensus;

/// <summary>
/// The loop that owns the consensus state and the state machine. Its steps have a fixed order: tick, step, send the messages that a leader
/// may send early, persist, send the other messages, apply. The order makes it safe (README.md of Coreutil.Raft): a peer or client gets an
/// answer only after the data is on the disk. All waiting inputs form one batch and share one sync.
/// </summary>
#pragma warning disable CA1001 // A source without a timer holds nothing to dispose.
internal sealed partial class ConsensusLoop(
    RaftNode node, LogStorage storage, IStateMachine machine, SnapshotKeeper snapshots, IPeerTransport peers, MemberMetrics metrics,
    LoopTimes times, ClusterClock time, ILogger logger)
#pragma warning restore CA1001
{
    private const int MaximumBatch = 1024;
    private static readonly TimeSpan _sweepInterval = TimeSpan.FromSeconds(1);

    /// <summary>Watches end after this many election timeouts without a leader, because they would receive no events.</summary>
    private const int ElectionsUntilWatchesEnd = 3;

    /// <summary>The queue is full when the disk is too slow. Requests then wait in their own tasks. Messages of peers are dropped.</summary>
    private readonly Channel<Input> _inputs = Channel.CreateBounded<Input>(new BoundedChannelOptions(4 * MaximumBatch) { SingleReader = true });

    private readonly WakeSignal _wake = new();
    private readonly SideThread _disk = new();
    private readonly PendingProposals _pending = new();
    private readonly Queue<Input.Propose> _held = [];
    private readonly PendingReads _reads = new((ulong)Random.Shared.NextInt64());
    private readonly TaskCompletionSource _recovered = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _removed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly CancellationTokenSource _diverged = new();
    private ConsensusStatus _status = new(RaftRole.Follower, null, 0, time.GetUtcNow());
    private Input.SnapshotReceived? _arrivedSnapshot;
    private TaskCompletionSource? _ping;
    private ulong _nextId = (ulong)time.GetUtcNow().UtcTicks;
    private LogPosition _applied = node.Snapshot.Position;
    private ulong _appliedIndex = node.Snapshot.Index;
    private ulong _committedIndex;
    private ulong _awaitedIndex;
    private ulong _committedAtSweep = ulong.MaxValue;
    private ulong _coveredBefore = node.Snapshot.Index;
    private long _nextSweep;
    private long _watchesEndAt = long.MaxValue;
    private long _persistingSince;
    private long _stepsAtLastTick;
    private volatile bool _appliesLongCommand;
    private bool _haveMembersChanged;
    private int _isTickDue;
    private int _pendingCount;
    private int _batchBytes;
    private ulong _handedOverIn;

    /// <summary>Completes when all committed entries of the log are applied. Cancelled if the loop ends before that.</summary>
    public Task Recovered => _recovered.Task;

    /// <summary>Completes when this member has been removed from its cluster.</summary>
    public Task Removed => _removed.Task;

    /// <summary>Cancelled when the leader turns out to lack entries that this member has committed. The loop then only idles.</summary>
    public CancellationToken Diverged => _diverged.Token;

    /// <summary>Grows with each applied entry, and within a long one.</summary>
    public long WorkDone => (long)AppliedIndex + machine.Steps;

    /// <summary>The clock of the cluster.</summary>
    public TimeProvider Time => time;

    public LoopTimes Times => times;

    public ConsensusStatus Status => Volatile.Read(ref _status);

    public int PendingCount => Volatile.Read(ref _pendingCount);

    public ulong AppliedIndex => Volatile.Read(ref _appliedIndex);

    public ulong CommittedIndex => Volatile.Read(ref _committedIndex);

    /// <inheritdoc cref="PendingReads.AwaitedIndex"/>
    public ulong AwaitedIndex => Volatile.Read(ref _awaitedIndex);

    public ulong Term => Status.Term;

    /// <inheritdoc cref="LogStorage.IsFull"/>
    public bool IsDiskFull => storage.IsFull;

    /// <inheritdoc cref="LogStorage.LacksDescriptor"/>
    public bool LacksDescriptor => storage.LacksDescriptor;

    /// <summary>How long the present write of the log has lasted. Zero between writes.</summary>
    public TimeSpan DiskWait => Interlocked.Read(ref _persistingSince) is > 0 and var since ? time.GetElapsedTime(since) : TimeSpan.Zero;

    /// <summary>Called when the member has the entries again that it had lost.</summary>
    public Action? OnLossMended { get; init; }

    /// <summary>True while the loop writes the log, installs a snapshot, waits for room, or removes old segments.</summary>
    public bool WaitsForDisk => Interlocked.Read(ref _persistingSince) > 0 || storage.IsBusy;

    /// <summary>The leader's knowledge about the other members at the last sweep. Empty on all other members.</summary>
    public IReadOnlyList<MemberProgress> Progress { get; private set; } = [];

    /// <summary>The members that had caught up at the last sweep. Only a leader knows any.</summary>
    public IReadOnlyList<NodeId> CaughtUp { get; private set; } = [];

    /// <summary>Returns when this member has applied the command, or with a failure when the time limit has passed.</summary>
    public Task<ProposalResult> ProposeAsync(ICommand command, CancellationToken cancel)
    {
        ulong id = Interlocked.Increment(ref _nextId);
        byte[] payload = CommandEnvelope.Encode(new RequestOrigin(node.Id.Value, id), time.Now, command);
        return ProposeAsync(id, new Proposal(EntryKind.Command, payload), cancel);
    }

    /// <summary>Changes the members. A refusal is in <see cref="ProposalResult.MembershipRefusal"/>. A timeout is reported as for any other command.</summary>
    public Task<ProposalResult> ProposeAsync(MembershipChangeKind kind, Member member, CancellationToken cancel)
    {
        ulong id = Interlocked.Increment(ref _nextId);
        var record = new MembershipRecord(new RequestOrigin(node.Id.Value, id), kind, member.Id, member.PeerUrls);
        return ProposeAsync(id, new Proposal(EntryKind.MembershipChange, record.ToChange().Encode()), cancel);
    }

    /// <summary>
    /// Returns null when this member has applied every write that was acknowledged before the call. Returns a failure after a timeout.
    /// </summary>
    public async Task<RequestFailure?> ReadIndexAsync(CancellationToken cancel)
    {
        long started = time.GetTimestamp();
        var waiting = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        using var limit = new WaitLimit<bool>(waiting, times.Request, time, cancel);
        try
        {
            await PostInTimeAsync(new Input.Read(waiting, Deadline(started)), cancel);
            await waiting.Task;
            return null;
        }
        catch (TimeoutException)
        {
            return TimedOut(started);
        }
        catch (ChannelClosedException)
        {
            throw new OperationCanceledException("the server is stopping");
        }
    }

    /// <summary>Completes at the loop's next turn, which needs no leader. A later call replaces an open one.</summary>
    public Task PingAsync()
    {
        var ping = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        Volatile.Write(ref _ping, ping);
        _wake.Set();
        return ping.Task;
    }

    /// <summary>Passes a peer's message to the loop. False if the queue is full and the message is dropped.</summary>
    public bool TryPost(Input input)
    {
        if (input is Input.Received(Message.Heartbeat heartbeat))
        {
            AnswerWhileHeldUp(heartbeat);
        }

        return TryWrite(input);
    }

    /// <inheritdoc cref="IStateMachine.HasRoomBeside"/>
    public bool HasRoomForSnapshot(long fileBytes) => machine.HasRoomBeside(fileBytes);

    /// <summary>Reads a snapshot file for <see cref="InstallSnapshotAsync"/>. Null if it is damaged.</summary>
    public ISnapshot? ReadSnapshot(string path) => SnapshotFile.Read(path, machine.ReadSnapshot);

    /// <summary>Returns when the loop no longer needs the staged file. The loop may still install it after the sender has disconnected.</summary>
    /// <param name="content">Null if the file is verified, but not read.</param>
    public async Task<bool> InstallSnapshotAsync(
        Message.InstallSnapshot message, string stagedPath, ISnapshot? content, CancellationToken cancel)
    {
        var waiting = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        await PostAsync(new Input.SnapshotReceived(message, stagedPath, content, waiting), cancel);
        return await waiting.Task;
    }

    /// <summary>
    /// Transfers leadership to <paramref name="heir"/>, or to the most complete member if it is null. Returns when there is a new leader, or after an election
    /// timeout. Does nothing if this member is not the leader.
    /// </summary>
    public async Task HandOverAsync(NodeId? heir = null)
    {
        long started = time.GetTimestamp();
        var begun = new TaskCompletionSource<bool>();
        if (!Status.IsLeader || !TryPost(new Input.HandOver(begun, heir)))
        {
            return;
        }

        while ((Status.IsLeader || !Status.HasLeader) && begun.Task is not { IsCompleted: true, Result: false } && time.GetElapsedTime(started) < times.Election)
        {
            await Task.Delay(TimeSpan.FromMilliseconds(10), time);
        }
    }

    /// <summary>
    /// Runs until cancelled. Only a disk error or a broken invariant ends it earlier. The loop has its own thread: it never waits for a thread of the pool, and
    /// its disk syncs block none.
    /// </summary>
    public Task RunAsync(CancellationToken cancel) => Task.Factory.StartNew(() => Run(cancel), cancel, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    private void Run(CancellationToken cancel)
    {
        var ending = new OperationCanceledException("the server is stopping");
        try
        {
            // All ticks during one disk write count as one. Otherwise a slow disk on this member would look like a silent leader.
            using var ticks = time.CreateTimer(_ => OnTimer(), null, times.Tick, times.Tick);
            using var stop = cancel.Register(_wake.Set);
            storage.ReserveAtStart();

            // Apply the committed entries first, because a membership change among them decides who votes. A lone voter then campaigns without a timeout.
            Turn();
            if (node.Members.Voters.Length == 1)
            {
                node.Campaign();
                Turn();
            }

            time.OnRecovered();
            _recovered.TrySetResult();
            for (; ; )
            {
                _wake.Wait();
                bool isBusy;
                do
                {
                    cancel.ThrowIfCancellationRequested();
                    Interlocked.Exchange(ref _ping, null)?.SetResult();
                    TakeInputs();
                    isBusy = TakeStep();
                }
                while (isBusy || _inputs.Reader.TryPeek(out _));
            }
        }
        finally
        {
            _disk.End();
            _recovered.TrySetCanceled(cancel);
            _inputs.Writer.TryComplete(ending);
            _pending.FailAll(ending);
            _reads.FailAll(ending);
            foreach (var held in _held)
            {
                Fail(held, ending);
            }

            while (_inputs.Reader.TryRead(out var left))
            {
                Fail(left, ending);
            }
        }
    }

    private static void Fail(Input input, Exception cause)
    {
        switch (input)
        {
            case Input.Propose proposal:
                proposal.Waiting.TrySetException(cause);
                break;
            case Input.Read read:
                read.Waiting.TrySetException(cause);
                break;
            case Input.SnapshotReceived snapshot:
                snapshot.Waiting.TrySetException(cause);
                break;
            case Input.HandOver handOver:
                handOver.Begun.TrySetResult(false);
                break;
        }
    }

    private async Task<ProposalResult> ProposeAsync(ulong id, Proposal proposal, CancellationToken cancel)
    {
        long started = time.GetTimestamp();
        var waiting = new TaskCompletionSource<ProposalResult>(TaskCreationOptions.RunContinuationsAsynchronously);
        using var limit = new WaitLimit<ProposalResult>(waiting, times.Request, time, cancel);
        try
        {
            await PostInTimeAsync(new Input.Propose(id, proposal, waiting, Deadline(started)), cancel);
            return await waiting.Task;
        }
        catch (TimeoutException)
        {
            metrics.CountFailedProposal();
            return ProposalResult.Failed(TimedOut(started));
        }
        catch (ChannelClosedException)
        {
            throw new OperationCanceledException("the server is stopping");
        }
        finally
        {
            // A client that disconnected may repeat its request on another member. This member must not propose it again.
            waiting.TrySetCanceled(cancel);
            metrics.Proposals.Observe(time.GetElapsedTime(started));
        }
    }

    private bool TryWrite(Input input)
    {
        bool isTaken = _inputs.Writer.TryWrite(input);
        _wake.Set();
        return isTaken;
    }

    private Task PostInTimeAsync(Input input, CancellationToken cancel) =>
        TryWrite(input) ? Task.CompletedTask : PostAsync(input, cancel).WaitAsync(times.Request, time, cancel);

    /// <summary>Waits while the queue is full.</summary>
    private async Task PostAsync(Input input, CancellationToken cancel)
    {
        await _inputs.Writer.WriteAsync(input, cancel);
        _wake.Set();
    }

    private long Deadline(long started) => started + (long)(times.Request.TotalSeconds * time.TimestampFrequency);

    /// <summary>Finds the most likely cause of the delay.</summary>
    private RequestFailure TimedOut(long started)
    {
        var status = Status;
        if (status.Leader is not { } leader)
        {
            return RequestFailure.TimedOut;
        }

        var asked = time.GetUtcNow() - time.GetElapsedTime(started);
        bool wasDuringElection = asked > status.LeaderSince - (2 * times.Election) && asked < status.LeaderSince;
        if (wasDuringElection)
        {
            return RequestFailure.TimedOutAfterLeaderFailure;
        }

        return peers.IsConnectedSince(leader, asked) ? RequestFailure.TimedOut : RequestFailure.TimedOutAfterConnectionLoss;
    }

    /// <summary>True if a disk write has lasted longer than a heartbeat, but not so long that another member should take over.</summary>
    private bool DoesDiskHoldUp => DiskWait is var stuck && stuck > times.Tick && stuck < times.LongestDiskWait;

    private bool IsHeldUp => DoesDiskHoldUp || _appliesLongCommand;

    /// <summary>
    /// Answers the leader's heartbeat while the disk or a long command blocks the loop. Otherwise slow followers would cost the leader its
    /// quorum. The answer confirms only which leader this member follows, and that needs no disk write. A vote for another member that is
    /// still being written has not been sent yet.
    /// </summary>
    private void AnswerWhileHeldUp(Message.Heartbeat heartbeat)
    {
        if (IsHeldUp && Status is { } status && status.Leader == heartbeat.From && status.Term == heartbeat.Term)
        {
            peers.Send([new Message.AnswerHeartbeat(node.Id, heartbeat.From, heartbeat.Term, heartbeat.ReadRound)]);
        }
    }

    /// <summary>Runs on a timer thread. While a leader's loop is held up, the followers still receive heartbeats.</summary>
    private void OnTimer()
    {
        bool hasMissedTick = Volatile.Read(ref _isTickDue) == 1;
        long steps = machine.Steps;
        _appliesLongCommand = Interlocked.Exchange(ref _stepsAtLastTick, steps) != steps && hasMissedTick;
        if (IsHeldUp)
        {
            peers.RepeatHeartbeats();
        }

        if (Interlocked.Exchange(ref _isTickDue, 1) == 0)
        {
            TryWrite(Input.Tick.Instance);
        }
    }
}
