using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;
using static Coreutil.Tests.Fleet.SketchedCluster;

namespace Coreutil.Tests.Fleet.Admission;

// docs/reference/admission.md: ports, routes, connections and their secrets.
public sealed class AddressRulesTests
{
    private const string Site = "Port=auto\nRoute=https://a.test";

    private readonly SketchedCluster _cluster = new();

    public AddressRulesTests() => _cluster.ChangeMachines("m3", machine => machine with { Ingress = new(9080, 9443, HasAcme: true) });

    [Theory]
    [InlineData("Port=5432", "Connect=db:5432", Ruling.Refused)]
    [InlineData("Connect=cache:5432", "Connect=db:5432", Ruling.Refused)]
    [InlineData("Connect=db:5432", "Connect=db:5432", Ruling.Accepted)]
    [InlineData(Site, "Port=auto\nRoute=https://b.test\nRouteRedirect=a.test", Ruling.Refused)]
    [InlineData($"{Site}\nRouteRedirect=c.test", "Port=auto\nRoute=https://b.test\nRouteRedirect=c.test", Ruling.Refused)]
    [InlineData($"{Site}\nRouteCertificate=one", $"{Site}/b\nRouteCertificate=two", Ruling.Refused)]
    [InlineData($"{Site}\nRouteCertificate=one", $"{Site}/b\nRouteCertificate=one", Ruling.Accepted)]
    [InlineData(
        $"{Site}/b\nRouteCertificate=one", "Port=auto\nRoute=https://b.test\nRouteRedirect=a.test\nRouteCertificate=two", Ruling.Refused)]
    public void A_place_has_one_use_whichever_unit_comes_first(string one, string other, Ruling expected) =>
        AssertInBothOrders(expected, Text("v", one), Text("v", other));

    [Theory]
    [InlineData("PublishPort=0.0.0.0:5432:80", "", "Port=5432", Ruling.Refused)]
    [InlineData("PublishPort=0.0.0.0:5432:80", "", "Connect=db:5432", Ruling.Refused)]
    [InlineData("Network=host", "Port=5432", "Port=5432", Ruling.Refused)]
    [InlineData("", "Port=5432", "Port=5432", Ruling.Accepted)]
    public void Only_the_outer_ports_of_a_container_collide(string lines, string demands, string other, Ruling expected) =>
        AssertInBothOrders(expected, Container(lines, demands), Text("v", other));

    [Theory]
    [InlineData("PublishPort=0.0.0.0:80:80", "", null, Ruling.Refused)]
    [InlineData("PublishPort=127.0.0.1:80:80", "", null, Ruling.Refused)]
    [InlineData("PublishPort=0.0.0.0:80:80", "", "it is down", Ruling.Accepted)]
    [InlineData("Network=host", "Port=80", null, Ruling.Noted)]
    [InlineData("", "Port=80", null, Ruling.Accepted)]
    public void A_working_ingress_holds_its_ports(string lines, string demands, string? error, Ruling expected)
    {
        _cluster.ChangeMachines("m1 m2 m3", machine => machine with { Ingress = new(80, 443, HasAcme: false, error) });

        Assert.Equal(expected, _cluster.Judge(ProposalKind.Command, Unit("web", Container(lines, demands))).About("with the ingress"));
    }

    [Theory]
    [InlineData(ProposalKind.Deployment, Ruling.Refused)]
    [InlineData(ProposalKind.Command, Ruling.Noted)]
    [InlineData(ProposalKind.SingleUnit, Ruling.Accepted)]
    [InlineData(ProposalKind.FilesOnly, Ruling.Accepted)]
    public void Only_a_deployment_needs_the_port_that_it_connects_to(ProposalKind kind, Ruling expected)
    {
        _cluster.Run("db", Text("db"));

        Assert.Equal(expected, _cluster.Judge(kind, Unit("web", Text("v", "Connect=db:5432"))).About("names no service with Port="));
    }

    [Theory]
    [InlineData(true, "Route=https://a.test", null, Ruling.Accepted)]
    [InlineData(true, "Route=https://192.0.2.1", null, Ruling.Refused)]
    [InlineData(false, "Route=https://a.test", null, Ruling.Refused)]
    [InlineData(false, "Route=http://a.test", null, Ruling.Accepted)]
    [InlineData(false, "Route=https://a.test\nRouteCertificate=own", null, Ruling.Accepted)]
    [InlineData(false, "Route=https://a.test/b", "https://a.test", Ruling.Accepted)]
    [InlineData(false, "Route=https://b.test", "https://a.test", Ruling.Refused)]
    public void An_https_route_needs_a_source_of_its_certificate(bool hasAcme, string lines, string? certified, Ruling expected)
    {
        _cluster.ChangeMachines("m3", machine => machine with { Ingress = new(80, 443, hasAcme) });
        _cluster.Run("other", Text("v", certified is null ? "" : $"Port=auto\nRoute={certified}\nRouteCertificate=own"));

        var verdict = _cluster.Judge(ProposalKind.Command, Unit("web", Text("v", $"Port=auto\n{lines}")));

        Assert.Equal(expected, verdict.About("nothing can provide a certificate"));
    }

    [Theory]
    [InlineData("a", Ruling.Accepted)]
    [InlineData(null, Ruling.Accepted)]
    [InlineData("b", Ruling.Refused)]
    public void An_adopted_service_is_closed_only_to_other_applications(string? app, Ruling expected)
    {
        _cluster.Run("db", Text("db", "Port=auto"), app: "a");

        Assert.Equal(expected, _cluster.Judge(ProposalKind.Deployment, Unit("web", Text("v", "Connect=db:5432"), app)).About("reach"));
    }

    [Theory]
    [InlineData("db@1.service", TargetState.Launched, Ruling.Accepted)]
    [InlineData("db@1.service db@2.service", TargetState.Launched, Ruling.Noted)]
    [InlineData("db@1.service db@2.service", TargetState.Loaded, Ruling.Noted)]
    [InlineData("db@1.service db@2.service", TargetState.Inactive, Ruling.Accepted)]
    public void A_loaded_client_is_named_when_its_last_instance_goes(string removed, TargetState client, Ruling expected)
    {
        Array.ForEach(["db@", "db@1", "db@2"], unit => _cluster.Submit(unit, Text("db", "Port=auto")));
        _cluster.Add("web", Text("v", "Connect=db:5432"), target: client);

        var verdict = AdmissionRules.Judge(new(_cluster.Registry, []) { Removed = removed.Split(' ') });

        Assert.Equal(expected, verdict.About("reaches nothing"));
    }

    [Theory]
    [InlineData("RoutePassword=lost", ProposalKind.Deployment, Ruling.Refused)]
    [InlineData("RouteCertificate=lost", ProposalKind.Deployment, Ruling.Refused)]
    [InlineData("RoutePassword=lost", ProposalKind.FilesOnly, Ruling.Accepted)]
    [InlineData("RoutePassword=lost", ProposalKind.Command, Ruling.Accepted)]
    public void Each_deployment_needs_the_secrets_of_its_routes(string line, ProposalKind kind, Ruling expected) =>
        Assert.Equal(expected, _cluster.Judge(kind, _cluster.Run("web", Text("v", $"{Site}\n{line}"))).About("secret set lost"));

    [Fact]
    public void A_protected_prefix_fits_an_open_site_whichever_comes_first() =>
        AssertInBothOrders(Ruling.Accepted, Text("v", Site), Text("v", $"{Site}/admin\nRoutePassword=users"), "password");

    private void AssertInBothOrders(Ruling expected, string one, string other, string words = "collides")
    {
        _cluster.Run("present", one);
        Assert.Equal(expected, _cluster.Judge(ProposalKind.Command, Unit("new", other)).About(words));

        _cluster.Run("present", other);
        Assert.Equal(expected, _cluster.Judge(ProposalKind.Command, Unit("new", one)).About(words));
    }
}
