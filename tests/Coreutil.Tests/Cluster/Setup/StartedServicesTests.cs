using System.Text.Json;
using Coreutil.Cluster.Setup;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Tests.Etcd.Client;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Cluster.Setup;

public sealed class StartedServicesTests : PreparedMember
{
    private StartedServices Services => new(Member, Files, Place.FleetSocket, TimeProvider.System);

    [Fact]
    public async Task A_member_tells_the_cluster_its_machine_key_and_its_peer_URL()
    {
        await Etcd.StartAsync();

        await Services.RegisterAsync(Cancel);

        var member = Assert.Single(await Etcd.Members.ListAsync(Cancel));
        Assert.Equal(Member.PeerUrl, Assert.Single(member.PeerUrls));
        Assert.Equal(Store.Own with { MemberId = member.IdText }, (await ReadRosterAsync()).Hosts["a"]);
    }

    [Theory]
    [InlineData(null, true)]
    [InlineData(false, false)]
    public async Task A_new_cluster_closes_its_ports_unless_its_owner_opens_them(bool? option, bool isOn)
    {
        await Etcd.StartAsync();
        var services = new StartedServices(Member, Files, Place.FleetSocket, TimeProvider.System) { Ports = new(option, null) };

        await services.RegisterAsync(Cancel);

        Assert.Equal(isOn, (await ReadRosterAsync()).PrivatePorts?.IsOn);
    }

    [Theory]
    [InlineData("a roster")]
    [InlineData("another machine")]
    [InlineData("a unit")]
    public async Task An_existing_cluster_keeps_its_ports(string has)
    {
        await (has == "a roster" ? StartAsync() : Etcd.StartAsync());
        await PublishAsync(new() { Id = has == "another machine" ? "b" : "a" });
        if (has == "a unit")
        {
            using var registry = Store.OpenRegistry();
            await registry.PutUnitAsync("a.service", "inactive", [new("Service", "ExecStart", "/a")], Cancel);
        }

        await Services.RegisterAsync(Cancel);

        Assert.Null((await ReadRosterAsync()).PrivatePorts);
    }

    [Fact]
    public async Task The_look_before_an_upgrade_does_not_keep_setup_from_repairing_the_store()
    {
        await StartAsync();
        Assert.Equal("a", (await LocalCluster.TryReadAsync(Files, Etcd.Url, TimeProvider.System, Cancel))?.OwnId);

        await Etcd.StopAsync();

        Assert.Null(await LocalCluster.TryReadAsync(Files, Etcd.Url, TimeProvider.System, Cancel));
    }

    [Fact]
    public async Task A_removed_worker_is_told_so_at_once()
    {
        await StartAsync();
        await Store.Roster.WriteAsync(await AddWorkerAsync() with { State = HostState.Removed }, Cancel);
        var services = new StartedServices(Member, FilesOf("w"), Place.FleetSocket, Time);

        Assert.Matches("was removed", await RefusalOfAsync(services.RegisterAsync(Cancel)));
    }

    [Fact]
    public async Task Only_the_first_switch_to_v3_counts_as_a_change()
    {
        await StartAsync();

        Assert.True(await Services.EnableV3Async(Cancel));
        Assert.False(await Services.EnableV3Async(Cancel));
    }

    [Fact]
    public async Task Setup_waits_through_an_election_until_its_own_machine_is_listed()
    {
        var answers = new Queue<string?>([null, """{"machines":[{"id":"b"}]}""", """{"machines":[{"id":"b"},{"id":"a"}]}"""]);
        await using var fleet = await StartFleetAsync(answers);

        await new StartedServices(Member, Files, fleet.Url, TimeProvider.System).WaitUntilListedAsync(Cancel);

        Assert.Empty(answers);
    }

    [Theory]
    [InlineData(null)]
    [InlineData("port 80 is in use")]
    public async Task Setup_succeeds_only_if_its_own_ingress_has_started(string? error)
    {
        var other = new IngressRow("b", "10.0.0.2", 80, 443, Error: null);
        var starting = other with { Machine = "a", Error = IngressState.Starting };
        var answers = new Queue<string?>(
            [OverviewOf(other), null, OverviewOf(other, starting), OverviewOf(other, starting with { Error = error })]);
        await using var fleet = await StartFleetAsync(answers);
        var services = new StartedServices(Member, Files, fleet.Url, TimeProvider.System);

        var failure = await Record.ExceptionAsync(() => services.WaitForIngressAsync(Cancel));

        Assert.Empty(answers);
        Assert.Equal(error, failure?.Message.Split('(', ')')[1]);
    }

    private static string OverviewOf(params IngressRow[] ingresses) =>
        JsonSerializer.Serialize(new([], [], []) { Ingresses = ingresses }, OverviewJson.Default.ClusterOverview);

    /// <summary>Gives each answer once. Null stands for the error of a fleetd whose etcd has no leader.</summary>
    private static Task<LoopbackServer> StartFleetAsync(Queue<string?> answers) => LoopbackServer.StartAsync(http =>
    {
        string? answer = answers.Dequeue();
        http.Response.StatusCode = answer is null ? StatusCodes.Status500InternalServerError : StatusCodes.Status200OK;
        return http.Response.WriteAsync(answer ?? """{"error":{"code":500,"message":"no leader"}}""", http.RequestAborted);
    });
}
