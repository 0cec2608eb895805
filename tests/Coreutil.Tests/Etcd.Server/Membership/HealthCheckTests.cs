using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Peers;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Raft;
using Coreutil.Tests.Etcd.Client;
using Coreutil.Tests.Etcd.Server.Consensus;
using Coreutil.Tests.Etcd.Server.Http;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Etcd.Server.Membership;

// docs/reference/metrics.md describes the answers of /health.
public sealed class HealthCheckTests
{
    private const string NoSpace = "no space left";
    private static readonly EtcdConfig _patient = new() { ElectionTimeout = TimeSpan.FromMinutes(1) };
    private static readonly EtcdConfig _impatient = new() { ElectionTimeout = TimeSpan.FromMilliseconds(20) };

    [Fact]
    public async Task A_member_is_unhealthy_while_its_disk_is_full_even_if_nobody_writes()
    {
        await using var port = await ClientPort.OpenAsync(_patient);
        for (int round = 0; round < 2; round++)
        {
            port.Member.Disk.FreeBytes = 0;
            await AssertUnhealthyAsync(port, NoSpace);
            Assert.Contains("\netcd_server_disk_full 1\n", (await port.SendAsync("GET", "/metrics")).Body, StringComparison.Ordinal);

            port.Member.Disk.FreeBytes = long.MaxValue;
            Assert.Equal(200, (await port.SendAsync("GET", "/health")).Status);
            Assert.Contains("\netcd_server_disk_full 0\n", (await port.SendAsync("GET", "/metrics")).Body, StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task A_refused_write_counts_as_a_full_disk_until_it_would_fit()
    {
        await using var port = await ClientPort.OpenAsync(_patient);
        port.Member.Disk.FreeBytes = 50_000;
        Assert.Equal(200, (await port.SendAsync("GET", "/health")).Status);

        Assert.NotNull((await port.Member.Propose(LoopMember.Set("/k", new string('x', 100_000))).Soon()).Outcome.Refusal);
        port.Member.Disk.FreeBytes = 10_000;
        await AssertUnhealthyAsync(port, NoSpace);

        port.Member.Disk.FreeBytes = long.MaxValue;
        await port.Member.TickAsync(11);
        Assert.Equal(200, (await port.SendAsync("GET", "/health")).Status);
    }

    [Fact]
    public async Task A_member_without_a_file_descriptor_for_its_log_refuses_writes_and_continues_by_itself()
    {
        const string Cause = "too many open files";
        await using var port = await ClientPort.OpenAsync(_patient);
        var large = LoopMember.Set("/k", new string('x', 100_000));
        for (int round = 0; round < 2; round++)
        {
            Assert.Null((await port.Member.Propose(large).Soon()).Outcome.Refusal);
            port.Member.Disk.HasDescriptors = false;
            Assert.Contains(Cause, (await port.Member.Propose(large).Soon()).Outcome.Refusal?.Cause, StringComparison.Ordinal);
            await AssertUnhealthyAsync(port, Cause);

            port.Member.Disk.HasDescriptors = true;
            await port.Member.TickAsync(11);
            Assert.Equal(200, (await port.SendAsync("GET", "/health")).Status);
        }
    }

    [Fact]
    public async Task A_hanging_disk_is_named_instead_of_the_leader()
    {
        using var released = new ManualResetEventSlim();
        var hanging = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var port = await ClientPort.OpenAsync(_impatient);
        port.Member.Disk.OnSync = () =>
        {
            hanging.TrySetResult();
            released.Wait();
        };
        var write = port.Member.Propose(LoopMember.Set("/k"));
        try
        {
            await hanging.Task.Soon();
            port.Member.Time.Advance(TimeSpan.FromSeconds(2));

            await AssertUnhealthyAsync(port, "has not completed a write for 2.0 s");
        }
        finally
        {
            released.Set();
        }

        await write.Soon();
    }

    [Fact]
    public async Task A_member_that_lacks_committed_entries_does_not_blame_the_leader()
    {
        await using var port = await ClientPort.OpenAsync(_impatient, members: 3);
        await port.Member.ReceiveAsync(LoopMember.Heartbeat(LoopMember.Second, 1));
        int before = port.Member.Peers.SentCount;
        var read = port.Member.Read();
        await port.Member.SettleAsync();
        var asked = Assert.Single(port.Member.Peers.SentSince(before).OfType<Message.RequestReadIndex>());

        await port.Member.ReceiveAsync(new Message.AnswerReadIndex(LoopMember.Second, LoopMember.Self, 500, asked.Requests));

        await AssertUnhealthyAsync(port, "does not keep up with the leader: it has 0 of 500 entries");
        Assert.False(read.IsCompleted);
    }

    [Theory]
    [InlineData(true, """{"health": "true", "alarm": "its own"}""", 200, "its own")]
    [InlineData(false, """{"health": "false", "reason": "its own"}""", 503, "its own")]
    public async Task Another_member_judges_itself(bool isOwnDiskFull, string peerBody, int status, string part)
    {
        await using var peer = await LoopbackServer.StartAsync(async context =>
        {
            if (context.Request.Path == PeerHeaders.HealthPath)
            {
                await context.Response.WriteAsync(peerBody);
                return;
            }

            while (!context.RequestAborted.IsCancellationRequested)
            {
                await context.Response.Body.WriteAsync(new byte[MessageCodec.LengthSize]);
                await Task.Delay(100);
            }
        });
        await using var port = await ClientPort.OpenAsync(_patient);
        port.Member.Disk.FreeBytes = isOwnDiskFull ? 0 : long.MaxValue;
        port.Local.Transport.Follow([port.Local.Self, new Member(2, "m2", [peer.Url.GetLeftPart(UriPartial.Authority)], [])]);

        // On a busy machine the stream may fall silent, and the pause before the next one passes only on the member's clock.
        var answer = await port.SendAsync("GET", "/health?member=2");
        for (int round = 0; round < 3000 && !answer.Body.Contains(part, StringComparison.Ordinal); round++)
        {
            await port.Member.TickAsync(1);
            await Task.Delay(20, TestContext.Current.CancellationToken);
            answer = await port.SendAsync("GET", "/health?member=2");
        }

        Assert.Contains(part, answer.Body, StringComparison.Ordinal);
        Assert.Equal(status, answer.Status);
    }

    private static async Task AssertUnhealthyAsync(ClientPort port, string reason)
    {
        var answer = await port.SendAsync("GET", "/health");
        Assert.Equal(503, answer.Status);
        Assert.Contains(reason, answer.Body, StringComparison.Ordinal);
    }
}
