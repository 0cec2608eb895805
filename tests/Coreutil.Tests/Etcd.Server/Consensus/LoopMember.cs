using System.Collections.Immutable;
using Coreutil.Etcd.Server.Auth;
using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.Metrics;
using Coreutil.Etcd.Server.V2;
using Coreutil.Etcd.Server.Wal;
using Coreutil.Raft;
using Coreutil.Tests.Etcd.Server.Wal;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Etcd.Server.Consensus;

/// <summary>The consensus loop of member 1, with its log in memory, a clock that the test moves, and <see cref="ScriptedPeers"/>.</summary>
internal sealed class LoopMember : IAsyncDisposable
{
    public static readonly NodeId Self = new(1);
    public static readonly NodeId Second = new(2);
    public static readonly NodeId Third = new(3);
    public static readonly LoopTimes Times = new(Tick: TimeSpan.FromMilliseconds(100), Election: TimeSpan.FromSeconds(1));
    private const int SmallSegment = 4096;

    /// <summary>Cancels a test that waits for something that the loop never does.</summary>
    private readonly CancellationTokenSource _stop = new(TimeSpan.FromMinutes(1));

    private readonly SnapshotKeeper _keeper;
    private readonly Task _running;
    private readonly int _members;
    private readonly ulong _snapshotCount;
    private readonly long _quotaBytes;
    private ulong _lastId = 1000;
    private bool _isRestarted;
    private bool _isFailureExpected;

    private LoopMember(int members, MemoryWalDirectory disk, string snapshots, ulong snapshotCount, long quotaBytes)
    {
        (Disk, SnapshotDirectory, _members, _snapshotCount, _quotaBytes) = (disk, snapshots, members, snapshotCount, quotaBytes);
        Time.Advance(TimeSpan.FromHours(1));
        var snapshot = SnapshotFile.ReadNewest(snapshots, SnapshotCodec.Read).Snapshot ?? new StoreSnapshot(default, Founded(members), []);
        var (log, content) = WriteAheadLog.Open(disk, "1/1", snapshot.Position, SmallSegment);
        var node = new RaftNode(
            new RaftConfig(Self) { EntriesKeptBehindSnapshot = 0 }, new Random(1), content.State,
            new SnapshotMetadata(snapshot.Position, ClusterRecords.MemberSetOf(snapshot.View)), content.Entries);
        var machine = new StoreStateMachine(snapshot, EventWindow.Of(1000), Time);
        (Store, Watchers, Clock, Statistics) = (machine.Store, machine.Watchers, machine.Clock, machine.Statistics);
        Peers = new ScriptedPeers(AfterPowerLoss);
        var policy = new SnapshotPolicy(snapshotCount, SnapshotsKept: 2, SegmentsKept: 1);
        _keeper = new SnapshotKeeper(snapshots, policy, snapshot.Position.Index, machine.Memory.Gauge, Metrics, Time, NullLogger.Instance);
        Loop = new ConsensusLoop(
            node, new LogStorage(log, content.State, NullLogger.Instance, _stop.Token), machine, _keeper, Peers, Metrics,
            Times, Clock, NullLogger.Instance);
        Replicated = new ReplicatedStore(Loop, machine, quotaBytes);
        Peers.Post = Loop.TryPost;
        _running = Loop.RunAsync(_stop.Token);
    }

    public SteppedTime Time { get; } = new();

    public ClusterClock Clock { get; }

    public MemoryWalDirectory Disk { get; }

    public string SnapshotDirectory { get; }

    public ScriptedPeers Peers { get; }

    public KeyStore Store { get; }

    public WatcherHub Watchers { get; }

    public StoreStatistics Statistics { get; }

    public MemberMetrics Metrics { get; } = new();

    public ConsensusLoop Loop { get; }

    public ReplicatedStore Replicated { get; }

    public static Task<LoopMember> StartAsync(int members, ulong snapshotCount = 100_000, long quotaBytes = long.MaxValue) =>
        StartAsync(members, new MemoryWalDirectory(), Directory.CreateTempSubdirectory("etcd-loop-").FullName, snapshotCount, quotaBytes);

    /// <summary>Starts member 1 of three as the leader. The second member is connected, and the third one is silent.</summary>
    public static async Task<LoopMember> StartLeaderAsync()
    {
        var member = await StartAsync(members: 3);
        member.Peers.Present = [Second];
        await member.ReceiveAsync(new Message.TimeoutNow(Second, Self, member.Loop.Term));
        Assert.True(member.Loop.Status.IsLeader);
        return member;
    }

    public static StoreCommand Set(string key, string value = "v") => new(StoreAction.Set, key, DateTimeOffset.UnixEpoch) { Value = value };

    /// <summary>Creates a user whose password is the same as the name. The hash uses a lower work factor than the server's.</summary>
    public static StoreCommand User(string name, params ImmutableArray<string> roles) =>
        Set($"/2/users/{name}", new AuthUser(name, BCrypt.Net.BCrypt.HashPassword(name, workFactor: 4), roles).ToRecord()) with { Space = StoreSpace.Auth };

    /// <summary>Encodes a command with its own time, as before any correction of the cluster's time.</summary>
    public static byte[] Encode(RequestOrigin origin, StoreCommand command) =>
        CommandEnvelope.Encode(origin, new ClusterTime(command.Now, default), command);

    /// <summary>Encodes a command as release d8eabb7 did, without the shift of its time.</summary>
    public static byte[] EncodeInFormat2(RequestOrigin origin, StoreCommand command)
    {
        const int ShiftOffset = 1 + RequestOrigin.Size + sizeof(long);
        byte[] today = Encode(origin, command);
        return [2, .. today[1..ShiftOffset], .. today[(ShiftOffset + sizeof(long))..]];
    }

    /// <summary>A message from the leader of a term, with entries of that term.</summary>
    public static Message.Append Append(NodeId leader, ulong term, LogPosition previous, ulong commit, params ImmutableArray<StoreCommand> commands) => new(
        leader, Self, term, previous,
        [.. commands.Select((command, at) => new Entry(previous.Index + 1 + (ulong)at, term, EntryKind.Command, Encode(default, command)))], commit);

    public static Message.Heartbeat Heartbeat(NodeId leader, ulong term) => new(leader, Self, term, default, 0);

    /// <summary>Returns the messages that the loop sent until it was idle.</summary>
    public async Task<ImmutableArray<Message>> ReceiveAsync(params ImmutableArray<Message> messages)
    {
        int before = Peers.SentCount;
        foreach (var message in messages)
        {
            Assert.True(Loop.TryPost(new Input.Received(message)));
        }

        return await SettleAsync(before);
    }

    public async Task<ImmutableArray<Message>> TickAsync(int count)
    {
        int before = Peers.SentCount;
        for (int tick = 0; tick < count; tick++)
        {
            Time.Advance(Times.Tick);
            await SettleAsync(before);
        }

        return await SettleAsync(before);
    }

    public Task<ImmutableArray<Message>> SettleAsync() => SettleAsync(Peers.SentCount);

    /// <summary>Begins a request. The task ends when the loop knows the result.</summary>
    public Task<StoreResult> Propose(StoreCommand command) => Propose(origin => Encode(origin, command));

    /// <summary>Begins a request with any payload.</summary>
    public async Task<StoreResult> Propose(Func<RequestOrigin, byte[]> encode)
    {
        var waiting = new TaskCompletionSource<ProposalResult>(TaskCreationOptions.RunContinuationsAsynchronously);
        ulong id = ++_lastId;
        var proposal = new Proposal(EntryKind.Command, encode(new RequestOrigin(Self.Value, id)));
        Assert.True(Loop.TryPost(new Input.Propose(id, proposal, waiting, Time.GetTimestamp() + Times.Request.Ticks)));
        return StoreResult.Of(await waiting.Task.ConfigureAwait(false));
    }

    /// <summary>Begins a linearizable read.</summary>
    public Task Read()
    {
        var waiting = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        Assert.True(Loop.TryPost(new Input.Read(waiting, Time.GetTimestamp() + Times.Request.Ticks)));
        return waiting.Task;
    }

    /// <summary>Receives a snapshot from the second member, as the leader of the snapshot's term.</summary>
    public async Task ReceiveSnapshotAsync(LogPosition position, StoreView view)
    {
        var content = new StoreSnapshot(position, view, []);
        SnapshotFile.Write(SnapshotDirectory, content);
        string staged = Path.Combine(SnapshotDirectory, "received");
        File.Move(Path.Combine(SnapshotDirectory, SnapshotFile.NameOf(position)), staged);
        await Loop.InstallSnapshotAsync(
            new Message.InstallSnapshot(Second, Self, position.Term, new SnapshotMetadata(position, MemberSet.Of([Self, Second, Third]))), staged, content, CancellationToken.None);
    }

    /// <summary>Waits until an active write of a snapshot has ended and the loop has processed the result.</summary>
    public async Task FinishSnapshotAsync()
    {
        await SettleAsync();
        await _keeper.StopAsync();
        await SettleAsync();
    }

    /// <summary>Ends with the error that stops the loop.</summary>
    public Task UntilFailure()
    {
        _isFailureExpected = true;
        return _running.Soon();
    }

    public Watcher Watch(string key) => Watchers.Register(key, isRecursive: true, isStream: true, sinceIndex: 0, () => Store.View).Watcher!;

    /// <summary>Simulates a power failure. The member starts again with the synced content of its disk.</summary>
    public async Task<LoopMember> RestartAsync()
    {
        var survived = Disk.AfterCrash();
        _isRestarted = true;
        await DisposeAsync();
        return await StartAsync(_members, survived, SnapshotDirectory, _snapshotCount, _quotaBytes);
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _keeper.StopAsync();
        _stop.Dispose();
        if (!_isRestarted)
        {
            Directory.Delete(SnapshotDirectory, recursive: true);
        }

        Assert.True(_running.IsCanceled || _isFailureExpected, _running.Exception?.ToString());
        Assert.Empty(Peers.BrokenPromises);
    }

    private static async Task<LoopMember> StartAsync(int members, MemoryWalDirectory disk, string snapshots, ulong snapshotCount, long quotaBytes)
    {
        var member = new LoopMember(members, disk, snapshots, snapshotCount, quotaBytes);
        await member.Loop.Recovered.Soon();
        return member;
    }

    private static StoreView Founded(int members)
    {
        var store = new KeyStore(StoreView.Empty);
        for (ulong id = 1; id <= (ulong)members; id++)
        {
            var added = new MembershipRecord(default, MembershipChangeKind.AddVoter, id, [$"http://m{id}:2380"]);
            foreach (var command in ClusterRecords.Commands(store.View, added, DateTimeOffset.UnixEpoch).ToImmutableArray())
            {
                store.Apply(command);
            }
        }

        return store.View;
    }

    /// <summary>
    /// Returns when the loop is idle. A vote request from an unknown member in an old term changes nothing, and the loop answers it in the same turn. After the
    /// second answer the previous turn is complete. The loop is idle if such a round caused no other message.
    /// </summary>
    private async Task<ImmutableArray<Message>> SettleAsync(int before)
    {
        for (int seen = -1, round = 0; seen != Peers.SentCount; round++)
        {
            Assert.True(round < 1000, "the loop does not become idle");
            seen = Peers.SentCount;
            await AskAsync(new NodeId(++_lastId));
            await AskAsync(new NodeId(++_lastId));
        }

        return Peers.SentSince(before);
    }

    private async Task AskAsync(NodeId stranger)
    {
        var answered = Peers.UntilSentTo(stranger);
        Loop.TryPost(new Input.Received(new Message.RequestVote(stranger, Self, 0, default, IsPreVote: true, IsTransfer: true)));
        if (await Task.WhenAny(answered, _running).Soon() == _running)
        {
            await _running;
        }
    }

    private (WalContent Log, LogPosition Snapshot) AfterPowerLoss()
    {
        var snapshot = SnapshotFile.Files(SnapshotDirectory).Select(file => SnapshotFile.Read(file, SnapshotCodec.Read)?.Position).FirstOrDefault() ?? default;
        return (WriteAheadLog.Open(Disk.AfterCrash(), "1/1", snapshot, SmallSegment).Content, snapshot);
    }
}
