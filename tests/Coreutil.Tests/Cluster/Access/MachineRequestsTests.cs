using System.Net;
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
