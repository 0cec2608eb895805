using Coreutil.Etcd.Server;
using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.Sockets;
using Coreutil.Etcd.Server.V2;
using Coreutil.Etcd.Server.V3;
using static Coreutil.Tests.Etcd.Server.Consensus.LoopMember;

namespace Coreutil.Tests.Etcd.Server;

// "The watchdog" in etcd(1).
public sealed class LivenessTests
{
    private readonly TaskCompletionSource _entered = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _released = new();

    [Fact]
    public async Task A_member_without_a_quorum_is_alive()
    {
        await using var member = await StartAsync(members: 3);
        await using var clients = new SocketLoops(2);
        var liveness = new Liveness(member.Loop, clients.PingAsync);

        for (int round = 0; round < 3; round++)
        {
            await Eventually.IsTrueAsync(liveness.IsAlive, "the idle member counts as hung");
        }

        Assert.False(member.Loop.Status.HasLeader);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(100_000)] // the log must grow first
    public async Task A_member_whose_disk_hangs_is_alive(int bytes)
    {
        await using var member = await StartAsync(members: 1);
        var liveness = new Liveness(member.Loop, () => Task.CompletedTask);
        await member.SettleAsync();
        (member.Disk.OnSync, member.Disk.OnWrite) = (Hang, bytes > 1 ? Hang : null);
        var write = member.Propose(Set("/k", new string('x', bytes)));

        bool[] answers = await AskWhileHungAsync(liveness);

        Assert.Equal([true, true, true], answers);
        await write.Soon();
    }

    [Fact]
    public async Task A_member_is_not_alive_while_its_consensus_loop_hangs()
    {
        await using var member = await StartAsync(members: 3);
        var liveness = new Liveness(member.Loop, () => Task.CompletedTask);
        await member.ReceiveAsync(Heartbeat(Second, term: 5));
        member.Peers.OnSend = Hang;
        member.Loop.TryPost(new Input.Received(Heartbeat(Second, term: 5)));

        bool[] answers = await AskWhileHungAsync(liveness);

        Assert.Equal([true, false, false], answers);
        await Eventually.IsTrueAsync(liveness.IsAlive, "the member still counts as hung");
    }

    [Fact]
    public async Task A_member_is_not_alive_while_a_thread_for_clients_hangs()
    {
        await using var member = await StartAsync(members: 1);
        await using var clients = new SocketLoop();
        var liveness = new Liveness(member.Loop, clients.PingAsync);
        await member.SettleAsync();
        clients.Post(_ => Hang(), null);
        await _entered.Task.Soon();
        liveness.IsAlive();
        await member.SettleAsync();

        bool[] answers = await AskWhileHungAsync(liveness);

        Assert.Equal([false, false, false], answers);
        await Eventually.IsTrueAsync(liveness.IsAlive, "the member still counts as hung");
    }

    [Fact]
    public void One_command_shows_its_progress_with_each_key()
    {
        var store = new KeyStore(StoreView.Empty);
        store.Apply(new V3Command.Compact(0), DateTimeOffset.UnixEpoch);
        Array.ForEach([.. Enumerable.Range(0, 100)], key => store.Apply(Set($"/d/{key}")));
        long before = store.Steps.Count;

        store.Apply(new StoreCommand(StoreAction.Delete, "/d", DateTimeOffset.UnixEpoch) { IsRecursive = true });

        Assert.Equal(100, store.Steps.Count - before);
    }

    [Fact]
    public async Task A_member_is_alive_while_its_present_command_makes_progress()
    {
        await using var member = await StartAsync(members: 3);
        var liveness = new Liveness(member.Loop, () => Task.CompletedTask);
        await member.ReceiveAsync(Heartbeat(Second, term: 5));
        member.Peers.OnSend = Hang;
        member.Loop.TryPost(new Input.Received(Heartbeat(Second, term: 5)));
        await _entered.Task.Soon();
        liveness.IsAlive();

        member.Store.Steps.Step();

        bool[] answers = await AskWhileHungAsync(liveness);
        Assert.Equal([true, false, false], answers);
    }

    [Fact]
    public async Task A_member_repeats_its_heartbeats_only_while_its_present_command_makes_progress()
    {
        await using var member = await StartAsync(members: 3);
        await member.ReceiveAsync(Heartbeat(Second, term: 5));
        member.Peers.OnSend = Hang;
        member.Loop.TryPost(new Input.Received(Heartbeat(Second, term: 5)));
        await _entered.Task.Soon();

        // The first tick is not missed yet.
        int[] repeated = [Tick(hasProgress: true), Tick(hasProgress: true), Tick(hasProgress: false), Tick(hasProgress: true)];
        _released.SetResult();

        Assert.Equal([0, 1, 1, 2], repeated);

        int Tick(bool hasProgress)
        {
            if (hasProgress)
            {
                member.Store.Steps.Step();
            }

            member.Time.Advance(Times.Tick);
            return member.Peers.RepeatedHeartbeats;
        }
    }

    private void Hang()
    {
        _entered.TrySetResult();
        _released.Task.Wait(Eventually.Timeout);
    }

    private async Task<bool[]> AskWhileHungAsync(Liveness liveness)
    {
        await _entered.Task.Soon();
        bool[] answers = [liveness.IsAlive(), liveness.IsAlive(), liveness.IsAlive()];
        _released.SetResult();
        return answers;
    }
}
