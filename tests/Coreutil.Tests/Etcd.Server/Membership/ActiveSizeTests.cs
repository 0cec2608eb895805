using Coreutil.Etcd.Server;
using Coreutil.Etcd.Server.Membership;
using Coreutil.Etcd.Server.V2;
using Coreutil.Raft;
using Coreutil.Tests.Etcd.Server.Consensus;
using Coreutil.Tests.Etcd.Server.Http;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Etcd.Server.Membership;

/// <summary>Member 1 of two applies the settings of etcd 0.4. Member 2 has no open stream, so it counts as lost.</summary>
public sealed class ActiveSizeTests : IAsyncLifetime
{
    private static readonly AdminConfig _config = new(ActiveSize: 9, RemoveDelay: 20, SyncInterval: 5);
    private readonly CancellationTokenSource _stop = new();
    private ClientPort _port = null!;
    private Task _running = Task.CompletedTask;

    public async ValueTask InitializeAsync() => _port = await ClientPort.OpenAsync(members: 2);

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _port.DisposeAsync();
        _stop.Dispose();
    }

    [Fact]
    public async Task A_leader_removes_a_member_that_was_lost_for_the_whole_delay()
    {
        await LeadAsync();
        await _port.Member.Propose(_config.ToCommand(_port.Member.Time.GetUtcNow()));
        _running = new ActiveSize(_port.Local, NullLogger.Instance).RunAsync(_stop.Token);
        await LookAsync(times: 4);

        // Losses that the member saw in its earlier leadership do not count.
        _port.Member.Peers.Present = [];
        await _port.Member.ReceiveAsync(LoopMember.Heartbeat(LoopMember.Second, _port.Member.Loop.Term + 1));
        await LookAsync(times: 1);
        await LeadAsync();

        // A new leader refuses to change the members until it has applied an entry of its own.
        await _port.Member.Propose(_config.ToCommand(_port.Member.Time.GetUtcNow()));
        await LookAsync(times: 4);
        Assert.Equal(2, Members);
        await LookAsync(times: 1);

        // The timeout of the removal looks like the next pause.
        await Eventually.IsTrueAsync(() => Members == 1, "the lost member stays");
    }

    [Fact]
    [SlowTest]
    public async Task Without_settings_no_member_is_removed()
    {
        await LeadAsync();
        _running = new ActiveSize(_port.Local, NullLogger.Instance).RunAsync(_stop.Token);

        await LookAsync(times: (int)(2 * AdminConfig.Default.RemoveDelay / AdminConfig.Default.SyncInterval));

        Assert.Equal(2, Members);
    }

    private int Members => ClusterRecords.Members(_port.Member.Store.View).Length;

    private async Task LeadAsync()
    {
        _port.Member.Peers.Present = [LoopMember.Second];
        await _port.Member.ReceiveAsync(new Message.TimeoutNow(LoopMember.Second, LoopMember.Self, _port.Member.Loop.Term));
        Assert.True(_port.Member.Loop.Status.IsLeader);
    }

    /// <summary>Returns when the given number of checks is complete and the next pause has begun.</summary>
    private async Task LookAsync(int times)
    {
        var interval = TimeSpan.FromSeconds(_config.SyncInterval);
        for (int look = 0; look < times; look++)
        {
            await _port.Member.Time.PassAsync(interval);
            await _port.Member.Time.UntilAwaitedAsync(interval);
        }
    }
}
