using System.Net;
using System.Net.Sockets;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Node;
using Coreutil.Fleet.Hosts;
using Coreutil.Units.Files;
using Microsoft.Extensions.Logging.Abstractions;
using static Coreutil.Tests.Cluster.TestNodes;

namespace Coreutil.Tests.Cluster.Entry;

// setup(8): a command that is refused changes nothing, and one that has failed can be repeated.
public sealed class FailedJoinTests : IAsyncDisposable
{
    private readonly TestNodes _nodes = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _nodes.DisposeAsync();

    [Fact]
    [SlowTest]
    public async Task A_forced_join_that_is_refused_leaves_the_member_in_its_cluster()
    {
        var first = await _nodes.StartAsync(_nodes.Request("a"));
        var second = await _nodes.JoinAsync(first, "b");
        var third = await _nodes.JoinAsync(first, "c");
        var target = await InviteAsync(first, isWorker: true);
        await _nodes.StopAsync(third);
        var forced = third with { IsForced = true };

        await RefuseStartAsync(forced with { Join = target with { Port = second.Member.JoinPort } }, "cannot join at");
        await RefuseStartAsync(forced with { Join = target with { Token = target.Token with { Secret = new('0', 32) } } }, "has expired");
        await RefuseStartAsync(
            forced with { Join = target }, $"still a member of the cluster: first run 'coreutil node remove {IdOf(third)}'");

        await _nodes.StartAsync(third);
    }

    [Fact]
    public async Task A_trial_that_fails_leaves_the_roster_alone_and_the_token_usable()
    {
        var first = await _nodes.StartAsync(_nodes.Request("a"));
        var worker = _nodes.Request("w") with { Join = await InviteAsync(first, isWorker: true) };
        using var store = StoreOf(first);

        await RefuseStartAsync(worker with { EnablesV3 = true }, "--enable-v3 is for the built-in etcd");
        using (var other = new TcpListener(IPAddress.Loopback, worker.Member.ApiPort))
        {
            other.Start();
            await RefuseStartAsync(worker, $"cannot listen on port {worker.Member.ApiPort}");
        }

        // Nothing listens for this request, as behind a firewall.
        string claim = new ClusterDirectory(worker.DataDirectory).Claim();
        var trial =
            new JoinRequest(worker.Join.Token.Secret, claim, "w", "", worker.Member.AsHost("w", MachineKey.Make())) { IsTrial = true };
        var closed = await Assert.ThrowsAsync<JoinException>(() => JoinClient.AskAsync(worker.Join, trial, Cancel));

        Assert.Contains($"cannot connect to {worker.Member.ApiUrl.Authority} (refused)", closed.Message, StringComparison.Ordinal);
        Assert.Equal([IdOf(first)], (await store.Roster.ReadAsync(Cancel)).Hosts.Keys);
        await _nodes.StartAsync(worker);
    }

    [Fact]
    [SlowTest]
    public async Task A_member_that_never_answers_is_named_and_may_be_asked_again()
    {
        using var silent = new TcpListener(IPAddress.Loopback, 0);
        silent.Start();
        var target = new JoinTarget("127.0.0.1", ((IPEndPoint)silent.LocalEndpoint).Port, new("fingerprint", "secret"));
        var request = new JoinRequest("secret", "claim", "w", "", _nodes.Request("w").Member.AsHost("w", MachineKey.Make()));

        var failure = await Assert.ThrowsAsync<JoinException>(() => JoinClient.AskAsync(target, request, Cancel));

        Assert.StartsWith($"cannot join at {target}: no answer", failure.Message, StringComparison.Ordinal);
        Assert.True(failure.MayPass);
    }

    [Fact]
    public async Task A_join_names_the_ports_of_the_member_that_it_does_not_reach()
    {
        // A node that has never invited has its ports closed, so only the port for joins is open here.
        var first = await _nodes.StartAsync(_nodes.Request("a"));
        var place = NodeRequest.PlaceIn(first.DataDirectory);
        using var store = StoreOf(first);
        var time = TimeProvider.System;
        await using var port = new JoinPort(first.Member, place.Files, new(place, store, time), NullLogger.Instance, time);
        var target = new JoinTarget("127.0.0.1", first.Member.JoinPort, await port.InviteAsync(new(IsWorker: true), Cancel));

        await RefuseStartAsync(
            _nodes.Request("w") with { Join = target },
            $"cannot connect to 127.0.0.1:{first.Member.PeerPort} (refused) and 127.0.0.1:{first.Member.ApiPort} (refused)");
    }

    [Theory]
    [SlowTest]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_join_can_be_repeated_after_a_failure_of_each_write(bool isWorker)
    {
        var first = await _nodes.StartAsync(_nodes.Request("a"));
        var node = await _nodes.StartAsync(_nodes.Request("b"));
        await _nodes.StopAsync(node);
        var joining = node with { Join = await InviteAsync(first, isWorker), IsForced = true };
        string[] early = ["candidate.pem", "claim", "stage"];
        string[] late = ["joined", "address", "member.pem", "trusted.pem", "authority.pem", "roster.json", "protection.json", "token"];

        foreach (string name in early.Concat(late))
        {
            string path = $"{node.DataDirectory}/cluster/{name}";
            File.Delete(path);
            Directory.CreateDirectory(path);
            Assert.True(await Record.ExceptionAsync(() => PrepareAsync(joining)) is IOException or UnauthorizedAccessException, name);
            Directory.Delete(path);
            await (late.Contains(name) ? RefuseStartAsync(node, "a join of this machine was interrupted") : Task.CompletedTask);
        }

        await _nodes.StartAsync(joining);
        await StartUnitAsync(first, "a.service", new UnitOption("X-Fleet", "MachineID", IdOf(node)));
        await _nodes.UntilActiveAsync(node, "a.service");
        Assert.True(Directory.Exists($"{node.DataDirectory}/etcd/member.old-1"));
    }

    [Fact]
    public async Task The_first_node_begins_no_second_cluster_and_a_restart_keeps_its_certificate()
    {
        var first = await _nodes.StartAsync(_nodes.Request("a"));
        await InviteAsync(first);
        await _nodes.StopAsync(first);
        string file = $"{first.DataDirectory}/cluster/member.pem";
        string certificate = await File.ReadAllTextAsync(file, Cancel);
        await PrepareAsync(first);
        Assert.Equal(certificate, await File.ReadAllTextAsync(file, Cancel));

        Directory.Move($"{first.DataDirectory}/etcd/member", $"{first.DataDirectory}/etcd/member.old-1");

        await RefuseStartAsync(first, $"has no data (a join has moved earlier data to {first.DataDirectory}/etcd/member.old-1)");
    }
}
