using System.Text;
using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;
using Coreutil.Tests.Fleet.Admission;

namespace Coreutil.Tests.Fleet.Routing;

// docs/reference/sites.md, "Passwords".
public sealed class ProtectedRequestTests
{
    private const string Hash = "$2y$05$abcdefghijklmnopqrstuuHht.eX4c4.6L4U2yZy2dnIc7O6f3QYO";
    private const string Open = "RoutePassword=none";
    private const string Team = "RoutePassword=team";

    private readonly SketchedCluster _cluster = new();

    public ProtectedRequestTests()
    {
        _cluster.SetSecret("team", "1");
        _cluster.Run("app", Site("a.test", Open));
        _cluster.Run("staff", Site("a.test/admin", Team));
        _cluster.Run("inner", Site("s.test *.w.test", Team));
    }

    [Theory]
    [InlineData("api", "s.test/api", "")]
    [InlineData("api", "a.test/admin/api", "")]
    [InlineData("api", "pr1.w.test", "")]
    [InlineData("inner", "other.test", "")]
    [InlineData("new", "n.test", "RoutePasword=team")]
    [InlineData("new", "n.test", "routepassword=team")]
    [InlineData("new", "n.test", "[Install]\nRoutePassword=team")]
    [InlineData("new", "n.test", "RouteHeader=X-A: b \\\nRoutePassword=team")]
    public void Only_none_opens_a_request(string unit, string routes, string line)
    {
        Assert.Equal(ErrorCode.PasswordLost, Judge(unit, routes, line).Code);
        Assert.Null(Judge(unit, routes, $"{Open}\n{line}").Refusal);
    }

    [Theory]
    [InlineData("s.test/api", "")]
    [InlineData("n.test", "RoutePasword=team")]
    public void What_is_open_already_can_still_be_deployed(string routes, string line)
    {
        _cluster.Run("old", Site(routes, line));

        Assert.Null(Judge("old", routes, $"{line}\nCheck=/").Refusal);
    }

    [Theory]
    [InlineData("app", "a.test 192.0.2.1", Open, "http://192.0.2.1/admin", "reaches app.service without the password")]
    [InlineData("app", "moved.test", Open, "http://moved.test/admin", "reaches app.service without the password")]
    [InlineData("staff", "a.test/manage", Team, "http://a.test/admin", "would lose its password")]
    public void Another_way_around_is_refused_until_a_file_with_none_names_it(
        string unit, string routes, string line, string address, string harm)
    {
        var changed = SketchedCluster.Unit(unit, Site(routes, line));
        var meant = SketchedCluster.Unit("app", Site(unit == "app" ? routes : "a.test", $"Route={address}\n{Open}"));

        var verdict = _cluster.Judge(ProposalKind.Deployment, changed);

        Assert.StartsWith($"{address} {harm}", verdict.Refusal, StringComparison.Ordinal);
        Assert.Contains($"Route={address}", verdict.Refusal, StringComparison.Ordinal);
        Assert.Null(_cluster.Judge(ProposalKind.Deployment, unit == "app" ? [meant] : [changed, meant]).Refusal);
    }

    [Fact]
    public void A_path_that_only_begins_like_a_protected_one_is_no_way_around() =>
        Assert.Equal(Ruling.Accepted, Judge("blog", "a.test/administration", "").About("password"));

    [Fact]
    public void A_rollback_may_drop_a_protected_route()
    {
        var old = SketchedCluster.Unit("staff", Site("a.test/manage", Team));

        var verdict = AdmissionRules.Judge(new(_cluster.Registry, [old]) { Kind = ProposalKind.Deployment, IsRollback = true });

        Assert.Equal(Ruling.Noted, verdict.About("http://a.test/admin would lose its password"));
    }

    [Theory]
    [InlineData("staff.service", Team, Ruling.Refused)]
    [InlineData("staff.service", Open, Ruling.Accepted)]
    [InlineData("staff.service app.service", Team, Ruling.Accepted)]
    public void A_destroyed_unit_leaves_no_protected_path_to_an_open_one(string units, string line, Ruling expected)
    {
        _cluster.Run("staff", Site("a.test/admin", line));

        var verdict = AdmissionRules.Judge(new(_cluster.Registry, []) { Removed = units.Split(' ') });

        Assert.Equal(expected, verdict.About("first deploy staff.service with RoutePassword=none"));
    }

    [Theory]
    [InlineData("shop", "b.c.test", Ruling.Refused)]
    [InlineData("staging", "b.c.test", Ruling.Accepted)]
    [InlineData("staging", "c.test/admin", Ruling.Refused)]
    public void Only_another_application_may_leave_its_host_to_a_wildcard(string app, string route, Ruling expected)
    {
        _cluster.Set(SketchedCluster.Unit("wide", Site("c.test *.c.test", Open), "shop"));
        _cluster.Set(SketchedCluster.Unit("closed", Site(route, Team), app));

        var verdict = AdmissionRules.Judge(new(_cluster.Registry, []) { Removed = ["closed.service"] });

        Assert.Equal(expected, verdict.About("would lose its password"));
    }

    [Theory]
    [InlineData("", Ruling.Refused)]
    [InlineData(Open, Ruling.Accepted)]
    public void A_new_password_covers_each_path_below_it_that_is_not_open_on_purpose(string line, Ruling expected)
    {
        _cluster.Run("api", Site("n.test/api", line));

        Assert.Equal(expected, Judge("site", "n.test", Team).About("add RoutePassword=team to api.service, or RoutePassword=none"));
    }

    [Fact]
    public void A_new_unit_is_not_refused_for_a_way_around_that_two_others_have()
    {
        _cluster.Run("app", Site("a.test b.test", Open));

        Assert.Equal(Ruling.Noted, Judge("blog", "a.test/blog", "").About("http://b.test/admin reaches app.service"));
    }

    [Theory]
    [InlineData("0.0.0.0:8080:80", true)]
    [InlineData("0.0.0.0:8079-8081:79-81/tcp", true)]
    [InlineData("127.0.0.1:8080:80", false)]
    [InlineData("0.0.0.0:2222:22", false)]
    public void A_published_port_that_passes_the_password_is_named(string port, bool isNamed)
    {
        var box = SketchedCluster.Unit("box", SketchedCluster.Container($"PublishPort={port}", $"Port=80\nRoute=http://b.test\n{Team}"));

        Assert.Equal(isNamed ? Ruling.Noted : Ruling.Accepted, _cluster.Judge(ProposalKind.Deployment, box).About(port));
    }

    [Theory]
    [InlineData(OperationPhase.Running, true)]
    [InlineData(OperationPhase.Running, false)]
    [InlineData(OperationPhase.Restoring, true)]
    [InlineData(OperationPhase.Restoring, false)]
    public void A_host_that_both_units_gain_or_lose_never_opens_the_prefix(OperationPhase phase, bool gains)
    {
        string wide = _cluster.Run("staff", Site("a.test/admin www.test/admin", Team)).Unit.Hash;
        string narrow = _cluster.Run("staff", Site("a.test/admin", Team)).Unit.Hash;
        _cluster.Run("app", Site("a.test www.test", Open));
        _cluster.AddDeployment(phase, Step("staff.service", gains ? narrow : wide, gains ? wide : narrow));

        Assert.Equal(("team", null), (AccessOf("www.test/admin").Secret, AccessOf("www.test").Secret));
    }

    [Fact]
    public void A_new_password_counts_before_the_step_of_its_unit()
    {
        string guarded = _cluster.Run("app", Site("a.test", Team)).Unit.Hash;
        _cluster.AddDeployment(OperationPhase.Running, Step("app.service", _cluster.Run("app", Site("a.test", Open)).Unit.Hash, guarded));

        Assert.Equal("team", AccessOf("a.test").Secret);
    }

    [Fact]
    public void A_stand_in_has_the_version_of_its_source()
    {
        var next = _cluster.Run("web", Site("v.test", "Surge=true"));
        var old = _cluster.Run("web", Site("v.test", ""));
        var standIn = _cluster.Set(StandIn.Of(next, deployment: 1) with { TargetMachine = "m1" });
        _cluster.Set(_cluster.Publish(old, "active", "running") with { Endpoint = "m1:1" });
        _cluster.Set(_cluster.Publish(standIn, "active", "running") with { Endpoint = "m1:2" });
        _cluster.AddDeployment(OperationPhase.Running, Step(old.Name, old.Unit.Hash, next.Unit.Hash));

        Assert.Equal(["m1:2"], AccessOf("v.test").Updated);
    }

    [Theory]
    [InlineData(Hash, false, false)]
    [InlineData("correct horse", false, false)]
    [InlineData("$7$up", false, false)]
    [InlineData("rqXexS6ZhobKA", true, false)]
    [InlineData("horse # Ann", true, false)]
    [InlineData($" {Hash}", true, true)]
    [InlineData("JDJ5JDA1JGFiY2RlZmdoaWprbG1ub3BxcnN0dXVIaHQuZVg0YzQuNkw0VTJ5WnkyZG5JYzdPNmYzUVlP", true, true)]
    public void A_stored_list_keeps_its_meaning_and_a_new_one_has_no_foreign_hash(string password, bool warns, bool isRefused)
    {
        byte[] list = Encoding.UTF8.GetBytes($"ann:{password}\r\n");

        Assert.Equal(warns, RoutePasswords.Check(list) is not null);
        Assert.Equal(isRefused, Record.Exception(() => RoutePasswords.CheckNew(list)) is InvalidDataException);
    }

    private static string Site(string routes, string line) =>
        $"[X-Fleet]\nPort=auto\n{string.Concat(routes.Split(' ').Select(route => $"Route=http://{route}\n"))}{line}\n";

    private static DeployStep Step(string unit, string from, string to) => new(unit, to, [], TargetState.Launched, false, From: from);

    private Verdict Judge(string unit, string routes, string line) =>
        _cluster.Judge(ProposalKind.Deployment, SketchedCluster.Unit(unit, Site(routes, line)));

    private RouteAccess AccessOf(string address)
    {
        var table = new RoutingTable(_cluster.Registry);
        return RouteAccess.Of(table.Addresses.Single(one => one.Route.Address == address), table);
    }
}
