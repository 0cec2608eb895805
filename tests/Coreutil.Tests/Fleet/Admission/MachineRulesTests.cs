using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;
using static Coreutil.Tests.Fleet.SketchedCluster;

namespace Coreutil.Tests.Fleet.Admission;

// docs/reference/admission.md: what a unit needs of its machine and of its neighbours.
public sealed class MachineRulesTests
{
    private readonly SketchedCluster _cluster = new();

    [Theory]
    [InlineData(ProposalKind.Deployment, "m1", Ruling.Refused)]
    [InlineData(ProposalKind.Command, "m1", Ruling.Noted)]
    [InlineData(ProposalKind.Deployment, "m2", Ruling.Accepted)]
    public void Only_a_start_may_wait_for_the_upgrade_of_the_machines_that_it_selects(ProposalKind kind, string name, Ruling expected)
    {
        _cluster.ChangeMachines("m1", machine => machine with { IsNative = false });

        Assert.Equal(expected, _cluster.Judge(kind, Unit("web", Text("v", $"Port=auto\nMachineMetadata=name={name}"))).About("too old"));
    }

    [Theory]
    [InlineData(ProposalKind.Deployment)]
    [InlineData(ProposalKind.Command)]
    public void A_new_port_that_no_machine_can_keep_private_is_refused(ProposalKind kind)
    {
        _cluster.ChangeMachines("m1 m2 m3", machine => machine with { HasPrivatePorts = true, PortFilter = new("nft is missing") });

        Assert.Equal(Ruling.Refused, _cluster.Judge(kind, Unit("web", Text("v", "Port=auto"))).About("nft is missing"));
    }

    [Theory]
    [InlineData("ExecStop=-/usr/bin/etcdctl rm /a", "m1", Ruling.Noted)]
    [InlineData("ExecStart=/bin/sh -c 'true;\\\n /usr/bin/etcdctl ls'", "m1", Ruling.Noted)]
    [InlineData("ExecStop=/usr/bin/etcdctl rm /a", "m2", Ruling.Accepted)]
    [InlineData("ExecStop=etcdctl rm /a", "m1", Ruling.Accepted)]
    [InlineData("ExecStop=/usr/bin/etcdctl3 del /a", "m1", Ruling.Accepted)]
    [InlineData("ExecStop=/srv/usr/bin/etcdctl rm /a", "m1", Ruling.Accepted)]
    [InlineData("SyslogIdentifier=/usr/bin/etcdctl", "m1", Ruling.Accepted)]
    public void A_call_of_our_program_at_a_path_that_its_machine_lacks_is_named(string line, string name, Ruling expected)
    {
        _cluster.ChangeMachines("m1", machine => machine with { LackingPaths = ["/usr/bin/etcdctl"] });
        var unit = Unit("a", $"[Service]\nExecStartPre=/bin/true\n{line}\n[X-Fleet]\nMachineMetadata=name={name}\n");

        Assert.Equal(expected, _cluster.Judge(ProposalKind.Command, unit).About("which is missing or another program"));
    }

    [Fact]
    public void A_container_may_wait_for_the_first_engine_of_the_cluster()
    {
        _cluster.ChangeMachines("m1 m2 m3", machine => machine with { ContainerEngine = null });

        Assert.Null(Deploy(Unit("web", Container(""))).Refusal);
    }

    [Theory]
    [InlineData("m1", "db", TargetState.Launched, Ruling.Refused)]
    [InlineData("m1", "db", TargetState.Loaded, Ruling.Noted)]
    [InlineData("m2", "db", TargetState.Launched, Ruling.Accepted)]
    [InlineData("m1", "absent", TargetState.Launched, Ruling.Noted)]
    public void A_published_port_is_judged_on_the_machine_of_the_peer(string ingress, string peer, TargetState target, Ruling expected)
    {
        _cluster.ChangeMachines(ingress, machine => machine with { Ingress = new(80, 443, HasAcme: false) });
        _cluster.Run("db", Text("db"), on: "m1");

        var web = Unit("web", Container("PublishPort=0.0.0.0:443:80", $"MachineOf={peer}.service"));

        var verdict = Deploy(web with { TargetState = target });

        Assert.Equal(expected, verdict.About("collides with the ingress"));
    }

    [Theory]
    [InlineData("db", "", Ruling.Refused)]
    [InlineData("db", "Global=true", Ruling.Accepted)]
    [InlineData("db", "Conflicts=web@*", Ruling.Accepted)]
    [InlineData("web@2", "", Ruling.Accepted)]
    public void A_common_network_needs_a_tie_only_between_services_that_meet_by_chance(string other, string demands, Ruling expected)
    {
        var verdict = Deploy(Unit("web@1", Container("Network=back")), Unit(other, Container("Network=back", demands)));

        Assert.Equal(expected, verdict.About("shares Network=back"));
    }

    [Fact]
    public void A_run_that_reads_a_volume_holds_no_deployment_back()
    {
        _cluster.Run("dump-run-0123abcd", Container("Volume=a-data:/d:ro", "Once=true"));

        Assert.Null(Deploy(Unit("a-db", Container("Volume=a-data:/d"), "a")).Refusal);
    }

    [Fact]
    public void An_application_may_connect_to_a_service_outside_all_applications()
    {
        _cluster.Run("db", Text("db", "Port=auto"));

        Assert.Equal(Ruling.Accepted, Deploy(Unit("a-web", Text("v", "Connect=db:5432"), "a")).About("Connect="));
    }

    [Theory]
    [InlineData("DynamicUser=yes\n", Ruling.Accepted)]
    [InlineData("DynamicUser=yes\nStateDirectory=web\n", Ruling.Refused)]
    public void A_nameless_dynamic_user_may_run_twice_unless_it_owns_directories(string settings, Ruling expected)
    {
        _cluster.ChangeMachines("m1", machine => machine with { Ingress = new(80, 443, HasAcme: false) });

        var verdict = Deploy(Unit("no.user.name", Text("v", "Surge=true\nPort=auto\nRoute=http://a.test", settings)));

        Assert.Equal(expected, verdict.About("dynamic user"));
    }

    [Fact]
    public void A_prefix_that_lacks_its_protection_holds_no_other_site_back()
    {
        _cluster.Run("site", Text("v", "Port=auto\nRoute=http://a.test"));
        _cluster.Run("admin", Text("v", "Port=auto\nRoute=http://a.test/admin\nRoutePassword=users"));

        Assert.Equal(Ruling.Accepted, Deploy(Unit("blog", Text("v", "Port=auto\nRoute=http://b.test"))).About("password"));
    }

    [Theory]
    [InlineData("MachineID=m1", false, Ruling.Refused)]
    [InlineData("", false, Ruling.Accepted)]
    [InlineData("", true, Ruling.Refused)]
    public void Machines_of_coreutil_help_only_if_they_may_run_the_unit_and_lead(string demands, bool isDisabled, Ruling expected)
    {
        _cluster.ChangeMachines("m1", machine => machine with { IsNative = false });
        _cluster.ChangeMachines("m2 m3", machine => machine with { IsEngineDisabled = isDisabled });

        Assert.Equal(expected, Deploy(Unit("web", Text("v", $"Port=auto\n{demands}"))).About("too old"));
    }

    [Theory]
    [InlineData("", Ruling.Accepted)]
    [InlineData("MachineID=m1", Ruling.Refused)]
    [InlineData("MachineMetadata=name=m1", Ruling.Refused)]
    public void One_allowed_machine_that_can_filter_is_enough(string demands, Ruling expected)
    {
        _cluster.ChangeMachines("m1", machine => machine with { HasPrivatePorts = true, PortFilter = new("nft is missing") });

        Assert.Equal(expected, Deploy(Unit("web", Text("v", $"Port=auto\n{demands}"))).About("nft is missing"));
    }

    [Theory]
    [InlineData("MachineID=m1", "MachineID=m1")]
    [InlineData("MachineOf=hub.service", "MachineOf=hub.service")]
    [InlineData("", "MachineOf=web.service")]
    [InlineData("MachineID=m1", "MachineID=m2")]
    public void Containers_that_always_or_never_meet_may_share_a_network(string web, string db) =>
        Assert.Null(Deploy(Unit("web", Container("Network=back", web)), Unit("db", Container("Network=back", db))).Refusal);

    [Theory]
    [InlineData("Port=8000", "", Ruling.Refused)]
    [InlineData("Check=http://:8000/", "", Ruling.Refused)]
    [InlineData("Port=auto\nCheck=http://:8000/", "", Ruling.Refused)]
    [InlineData("Port=8000\nCheck=http://:900%i/\nAnnounce=/web/%i\nAnnouncePort=900%i", "", Ruling.Refused)]
    [InlineData("Port=auto\nAnnounce=/web/%i\nAnnouncePort=8000", "", Ruling.Refused)]
    [InlineData("Port=800%i", "", Ruling.Accepted)]
    [InlineData("Port=8000\nConflicts=web@*", "", Ruling.Accepted)]
    [InlineData("", "PIDFile=/run/web.pid\n", Ruling.Refused)]
    [InlineData("", "PIDFile=/run/%n.pid\n", Ruling.Accepted)]
    [InlineData("", "RuntimeDirectory=web\n", Ruling.Refused)]
    [InlineData("", "RuntimeDirectory=web-%i\n", Ruling.Accepted)]
    [InlineData("", "RuntimeDirectory=web\nRuntimeDirectoryPreserve=yes\n", Ruling.Accepted)]
    [InlineData("", "RuntimeDirectory=web\nRuntimeDirectoryPreserve=y\n", Ruling.Accepted)]
    public void A_running_instance_may_surge_only_if_its_sibling_takes_nothing_from_it(string demands, string settings, Ruling expected) =>
        Assert.Equal(expected, Deploy(_cluster.Run("web@1", Text("v", $"Surge=true\n{demands}", settings))).About("cannot share"));

    [Theory]
    [InlineData("PublishPort=0.0.0.0:8080:80", Ruling.Refused)]
    [InlineData("PublishPort=127.0.0.1:8080:80", Ruling.Refused)]
    [InlineData("PublishPort=127.0.0.1::80", Ruling.Accepted)]
    [InlineData("ContainerName=web", Ruling.Refused)]
    public void A_container_may_surge_only_without_a_fixed_port_or_name(string line, Ruling expected) =>
        Assert.Equal(expected, Deploy(Unit("web@1", Container(line, "Surge=true\nPort=80"))).About("cannot share"));

    private Verdict Deploy(params Job[] units) => _cluster.Judge(ProposalKind.Deployment, units);
}
