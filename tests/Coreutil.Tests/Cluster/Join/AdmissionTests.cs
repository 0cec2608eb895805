using System.Net;
using Coreutil.Cluster.Join;
using Coreutil.Fleet.Hosts;

namespace Coreutil.Tests.Cluster.Join;

public sealed class AdmissionTests : PreparedMember
{
    private static readonly Offer _forWorker = new(IsWorker: true);

    [Fact]
    public async Task A_worker_returns_at_another_address_only_if_its_original_has_lost_the_old_one()
    {
        await StartAsync();
        await AddWorkerAsync();
        var request = RequestOf(MachineNamed("w"));
        var signed = request with { Proof = FilesOf("w").Key.Sign(request.TextToSign()) };
        await PublishAsync(new() { Id = "w" });
        Assert.Matches("same machine ID", await RefusalOfAsync(AdmitAsync(signed, _forWorker)));

        await PublishAsync(new() { Id = "w", HasLostAddress = true });

        Assert.Matches("same machine ID", await RefusalOfAsync(AdmitAsync(request, _forWorker)));
        Assert.Equal(request.Host.Port, (await AdmitAsync(signed, _forWorker)).Roster.Own.Port);
    }

    [Fact]
    public async Task A_copy_of_a_member_is_refused_by_its_name()
    {
        await StartAsync();
        var copy = MachineNamed(Etcd.Config.Name);
        using var ports = new TrialPorts(copy, daemonsRun: false);

        Assert.Matches("same machine ID", await RefusalOfAsync(AdmitAsync(RequestOf(copy), new())));
    }

    [Theory]
    [InlineData("0.8.0", "0.9.1", null)]
    [InlineData("0.8.0", null, null)]
    [InlineData("0.8.0", "0.10.0", "first bring all machines to 0.9")]
    [InlineData("0.9.0", null, "install 0.9 here")]
    public async Task A_machine_joins_only_beside_an_adjacent_release(string running, string? asking, string? refusal)
    {
        await StartAsync();
        await PublishAsync(new() { Id = "a" }, running);

        var failure = await Record.ExceptionAsync(() => AdmitAsync(RequestOf(MachineNamed("w")) with { Version = asking }, _forWorker));

        Assert.Matches(refusal ?? "^$", failure?.Message ?? "");
        Assert.Equal(refusal is null, (await ReadRosterAsync()).Hosts.ContainsKey("w"));
    }

    [Theory]
    [InlineData("", "cannot listen on its port for members")]
    [InlineData("http://127.0.0.1:PORT", "is not an https URL")]
    [InlineData("nonsense", "is not an https URL")]
    public async Task A_member_needs_a_peer_port_with_TLS(string url, string reason)
    {
        await StartAsync();
        var request = RequestOf(Member) with { PeerUrl = url.Replace("PORT", $"{Member.PeerPort}", StringComparison.Ordinal) };

        Assert.Matches(reason, await RefusalOfAsync(AdmitAsync(request, new())));
    }

    [Fact]
    public async Task A_trial_tells_what_protects_the_cluster_and_gives_no_authority()
    {
        await StartAsync();
        await Store.Roster.WriteAsync(new PrivatePorts(IsOn: true, ""), Cancel);
        Files.Protection = new([], TimeSpan.FromSeconds(7));
        var machine = MachineNamed("b");
        using var ports = new TrialPorts(machine, daemonsRun: false);

        var reply = await AdmitAsync(RequestOf(machine) with { IsTrial = true }, new());

        Assert.True(reply is { HasPrivatePorts: true, Authority: "", Inviter.Protection.FenceMargin.Seconds: 7 });
        Assert.Single(await Etcd.Members.ListAsync(Cancel));
    }

    [Fact]
    public async Task A_machine_of_an_external_etcd_gets_its_credentials_and_no_member()
    {
        await StartAsync();
        var external = new ExternalEtcd($"{Etcd.Url}", User: "fleet");

        var reply = await AdmitAsync(RequestOf(MachineNamed("b")), new(IsWorker: false, external));

        Assert.Equal((external, ""), (reply.Etcd, reply.InitialCluster));
        Assert.True(reply.Roster is { Members: [], Own.MemberId: null });
    }

    [Theory]
    [InlineData(null, "", null)]
    [InlineData("198.51.100.0/24", "", null)]
    [InlineData("0.0.0.0/0", "", "203.0.113.2")]
    [InlineData(null, "203.0.113.0/24", "203.0.113.0/24")]
    public async Task A_join_over_a_public_address_needs_its_network(string? given, string named, string? stored)
    {
        await StartAsync();
        await Store.Roster.WriteAsync(new PublicNetworks(named), Cancel);

        // The member tries no port of a worker outside a trial, so nothing is sent to this address.
        var request = RequestOf(MachineNamed("w") with { Address = IPAddress.Parse("203.0.113.2") }) with { Networks = given };
        var failure = await Record.ExceptionAsync(() => AdmitAsync(request, _forWorker));

        var roster = await ReadRosterAsync();
        Assert.Matches(stored is null ? "plain text.* --network 203.0.113.2/32 if you mean it" : "^$", failure?.Message ?? "");
        Assert.Equal((stored is not null, stored ?? ""), (roster.Hosts.ContainsKey("w"), roster.Networks.Named));
    }

    private static JoinRequest RequestOf(ClusterMember machine) =>
        new("secret", "claim", machine.Name, machine.PeerUrl, machine.AsHost(machine.Name, MachineKey.Make()));

    private Task<JoinReply> AdmitAsync(JoinRequest request, Offer offer) =>
        Admission.AdmitAsync(request, offer, IPAddress.Loopback, Cancel);
}
