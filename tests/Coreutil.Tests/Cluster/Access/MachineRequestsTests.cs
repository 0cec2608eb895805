using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using Coreutil.Cluster.Access;
using Coreutil.Cluster.Join;
using Coreutil.Fleet;
using Coreutil.Fleet.Hosts;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Cluster.Access;

public sealed class MachineRequestsTests : PreparedMember
{
    private readonly List<Host> _removed = [];

    [Fact]
    public async Task A_replaced_or_revoked_machine_key_cannot_make_a_machine_leave()
    {
        await StartAsync();
        var worker = await AddWorkerAsync();

        Assert.Equal(409, await AskAsync(worker with { Key = MachineKey.Make().Public }, MemberCalls.Leave));
        await Store.Roster.WriteAsync(worker with { State = HostState.Removed }, Cancel);
        Assert.Equal(409, await AskAsync(worker, MemberCalls.Leave));

        Assert.Empty(_removed);
    }

    [Fact]
    public async Task A_machine_moves_only_to_a_port_that_the_member_reaches()
    {
        await StartAsync();
        var (worker, moved) = (await AddWorkerAsync(), MachineNamed("w"));
        Assert.Equal(409, await AskAsync(worker, MemberCalls.Move, $"?to=127.0.0.1:{moved.Port}"));
        Assert.Equal(worker, (await ReadRosterAsync()).Hosts["w"]);

        using var ports = new TrialPorts(moved, daemonsRun: false);

        Assert.Equal(200, await AskAsync(worker, MemberCalls.Move, $"?to=127.0.0.1:{moved.Port}"));
        Assert.Equal(moved.Port, (await ReadRosterAsync()).Hosts["w"].Port);
    }

    [Fact]
    public async Task A_move_does_not_undo_a_removal_that_has_come_meanwhile()
    {
        await StartAsync();
        var worker = await AddWorkerAsync();
        await Store.Roster.WriteAsync(worker with { State = HostState.Removed }, Cancel);

        Assert.False(await Store.Roster.TryReplaceAsync(worker, worker with { Address = "127.0.0.2" }, Cancel));

        Assert.True((await ReadRosterAsync()).Hosts["w"].IsRemoved);
    }

    [Fact]
    public async Task A_member_without_its_store_lets_the_machine_ask_another_one() =>
        Assert.Equal(503, await AskAsync(Store.Own, MemberCalls.Leave));

    [Fact]
    public async Task The_address_of_a_running_machine_is_free_only_for_itself_until_it_is_removed()
    {
        await StartAsync();
        var (owner, other) = (await AddWorkerAsync(), await AddWorkerAsync("other"));
        await PublishAsync(new() { Id = owner.Id });
        using var ports = new TrialPorts(ClusterMember.Of(owner, Etcd.Url), daemonsRun: false);
        string query = $"?to=127.0.0.1:{owner.Port}";

        Assert.Equal(200, await AskAsync(owner, MemberCalls.Move, query));
        Assert.Equal(409, await AskAsync(other, MemberCalls.Move, query));

        await Store.Roster.WriteAsync(owner with { State = HostState.Removed }, Cancel);
        Assert.Equal(200, await AskAsync(other, MemberCalls.Move, query));
    }

    [Theory]
    [InlineData("127.0.0.1", true)]
    [InlineData("127.0.0.2", false)]
    public async Task A_machine_that_is_not_at_an_address_does_not_hold_it(string address, bool hasLostIt)
    {
        await StartAsync();
        var worker = await AddWorkerAsync();
        await PublishAsync(new() { Id = "a", HasLostAddress = hasLostIt });
        using var ports = new TrialPorts(Member with { Address = IPAddress.Parse(address) }, daemonsRun: false);

        Assert.Equal(200, await AskAsync(worker, MemberCalls.Move, $"?to={address}:{Member.Port}"));
    }

    [Fact]
    public async Task A_member_moves_only_with_its_peer_port_and_etcd_learns_of_it()
    {
        await StartAsync();
        var moved = MachineNamed("a");
        using TcpListener api = new(moved.Address, moved.ApiPort), peer = new(moved.Address, moved.PeerPort);

        api.Start();
        Assert.Equal(409, await AskAsync(Store.Own, MemberCalls.Move, $"?to=127.0.0.1:{moved.Port}"));

        peer.Start();
        Assert.Equal(200, await AskAsync(Store.Own, MemberCalls.Move, $"?to=127.0.0.1:{moved.Port}"));
        Assert.Equal(moved.PeerUrl, Assert.Single(await Etcd.Members.ListAsync(Cancel)).PeerUrls[0]);
    }

    [Fact]
    public async Task A_malformed_or_unknown_request_is_no_success()
    {
        await StartAsync();

        Assert.Equal(409, await AskAsync(Store.Own, MemberCalls.Move, "?to=127.0.0.1:65535"));
        Assert.Equal(404, await AskAsync(Store.Own, "later"));
    }

    [Fact]
    public async Task A_member_shows_its_protection_and_tries_both_ports_of_another_member()
    {
        await StartAsync();
        Files.Protection = new(["/config"], null);
        using var body = new MemoryStream();
        var http = new DefaultHttpContext { Request = { Path = FleetDaemon.MachinePath + MemberCalls.View }, Response = { Body = body } };

        await new MachineRequests(Place, RemoveAsync, Time).AnswerAsync(http, Store.Own).Soon();

        var view = JsonSerializer.Deserialize(body.ToArray(), JoinJson.Default.MemberView);
        Assert.True(view is { Protection.Keys: ["/config"], ClosedPorts.Length: 2 });
    }

    private async Task<int> AskAsync(Host caller, string request, string query = "")
    {
        var http = new DefaultHttpContext
        {
            Request = { Path = FleetDaemon.MachinePath + request, QueryString = new(query) },
            Connection = { RemoteIpAddress = IPAddress.Loopback },
        };
        await new MachineRequests(Place, RemoveAsync, Time).AnswerAsync(http, caller).Soon();
        return http.Response.StatusCode;
    }

    private Task RemoveAsync(Host host, bool isForced, HttpResponse response)
    {
        _removed.Add(host);
        return Task.CompletedTask;
    }
}
