using System.Text;
using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Apps;

// docs/reference/sites.md, "Passwords".
public sealed class RoutePasswordTests : IDisposable
{
    private readonly ScriptedFleet _fleet = new();

    public RoutePasswordTests()
    {
        _fleet.SetSecret("one", "ann:1");
        _fleet.SetSecret("two", "bob:2");
    }

    private RouteAccess Access
    {
        get
        {
            var table = new RoutingTable(_fleet.Registry);
            return RouteAccess.Of(table.Routes.Single(), table);
        }
    }

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [SlowTest]
    [InlineData("none", "one", "")]
    [InlineData("one", "none", "")]
    [InlineData("one", "none", "--surge")]
    [InlineData("one", "two", "")]
    [InlineData("two", "one", "--surge")]
    public void In_a_deployment_each_instance_is_reached_only_with_its_own_password(string before, string after, string option)
    {
        _fleet.Type(Deploy(before, $"RoutePassword={before}"));

        // Each program has the name of its secret.
        var (exit, screen) = _fleet.Begin(Deploy(after, $"RoutePassword={after}", option));
        _fleet.Until(() =>
        {
            var reached = SimulatedRoutes.Follow(_fleet.Registry, _fleet.Machines, "a.test");
            string[] programs = [.. reached.Select(end => end.Unit!.Text.Split("/bin/")[1].Split('\n')[0])];
            Assert.NotEmpty(programs);
            Assert.All(programs.Except(["none"]), program => Assert.Equal(program, Access.Secret));
            return exit.IsCompleted;
        });

        Assert.True(exit is { Result: 0 }, screen.Error);
        Assert.Equal((after, 2), (Access.Secret ?? "none", Access.Endpoints.Length));
    }

    [Theory]
    [SlowTest]
    [InlineData("")]
    [InlineData("RoutePassword=none")]
    public void No_rollback_opens_a_route(string first)
    {
        _fleet.Type(Deploy("v1", first));
        _fleet.Type(Deploy("v2", "RoutePassword=one"));

        _fleet.Expect(1, "rollback").Says("http://a.test would lose its password");

        _fleet.Type(Deploy("v3", "RoutePassword=none"));
        _fleet.Type("rollback");
        Assert.Equal("one", Access.Secret);
    }

    [Theory]
    [SlowTest]
    [InlineData("", "would lose its password")]
    [InlineData("RoutePassword=", "is neither none nor")]
    [InlineData("RoutePassword=one\nRoutePassword=", "is neither none nor")]
    [InlineData("RoutePassword=false", "the secret false")]
    public void Only_none_switches_it_off(string setting, string error)
    {
        _fleet.Type(Deploy("v1", "RoutePassword=one"));

        _fleet.Expect(1, Deploy("v2", setting)).Says(error);
        Assert.Equal("one", Access.Secret);

        _fleet.Type(Deploy("v2", "RoutePassword=@USERS@", "--set USERS=none"));
        Assert.Null(Access.Secret);
    }

    [Fact]
    public void A_new_value_is_checked_and_restarts_nothing()
    {
        _fleet.Type(Deploy("v1", "RoutePassword=one"));
        var first = _fleet.Registry.CurrentSecret("one");

        _fleet.SetSecret("one", "ann:1\nforgotten", code: 1).Says("line 2 is not USER:PASSWORD");
        _fleet.Expect(1, "secret rm one").Says("uses the secret one");
        _fleet.SetSecret("one", "ann:2");

        Assert.NotEqual(first, _fleet.Registry.CurrentSecret("one"));
        Assert.Empty(_fleet.Stops);
    }

    [Theory]
    [InlineData("a.test", "a.test/x/admin", true)]
    [InlineData("*.a.test", "admin.a.test", true)]
    [InlineData("a.test/ad", "a.test/admin", false)]
    public void An_unloaded_unit_leaves_its_protected_address_to_no_other_route(string wide, string address, bool isKept)
    {
        _fleet.Type($"deploy {Site("web", wide, "none")} {Site("admin", address, "one")}");

        _fleet.Type("unload admin");

        var table = new RoutingTable(_fleet.Registry);
        var kept = table.Addresses.SingleOrDefault(one => one.Route.Address == address);
        Assert.Equal(isKept ? "one" : null, kept is null ? null : RouteAccess.Of(kept, table).Secret);

        if (isKept)
        {
            _fleet.Expect(1, "destroy admin").Says("first deploy admin.service with RoutePassword=none");
            _fleet.Type($"deploy {Site("admin", address, "none")}");
        }

        _fleet.Type("destroy admin");
        Assert.Equal(wide, Assert.Single(new RoutingTable(_fleet.Registry).Addresses).Route.Address);
    }

    [Fact]
    public void An_open_site_may_have_a_prefix_with_a_password()
    {
        _fleet.Type($"deploy {Site("web", "a.test")} {Site("admin", "a.test/admin", "one")}");

        var table = new RoutingTable(_fleet.Registry);
        var guarded = table.Routes.Where(routed => routed.Units[0].Application.Site.Password is not null);
        Assert.Equal(["a.test/admin"], guarded.Select(routed => routed.Route.Address));
        Assert.Equal(2, table.Routes.Count(routed => table.FindHealthy(routed.Units).Length == 1));
    }

    [Theory]
    [InlineData("none", "web", "a.test", true)]
    [InlineData("none", "admin", "a.test/admin", true)]
    [InlineData("none", "other", "b.test", false)]
    [InlineData("two", "web", "a.test", false)]
    public void A_failed_deployment_names_the_route_that_stays_open(string before, string unit, string address, bool isOpen)
    {
        _fleet.Type($"deploy {Site("web", "a.test", before)}");

        string output = _fleet.Expect(1, $"deploy {Site(unit, address, "one", program: "false")}");

        output.Says("The old version is restored");
        Assert.Equal(isOpen, output.Contains($"\nhttp://{address} is open", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("utf-16", "ann:é\r\nbob:2\r\n", null)]
    [InlineData("utf-8", "# team\nann:é", null)]
    [InlineData("latin1", "ann:é", "line 1 is not UTF-8")]
    [InlineData("utf-8", "ann:1\rann:2", "line 2 repeats a user")]
    [InlineData("utf-8", "ann:$$2y$$05$$hash", "line 1 has a hash with $$")]
    public void A_list_is_read_as_it_was_meant_or_refused(string encodingName, string text, string? error)
    {
        _fleet.Type(Deploy("v1", "RoutePassword=one"));
        string path = _fleet.Write("users", "");
        File.WriteAllText(path, text, Encoding.GetEncoding(encodingName));

        _fleet.Expect(error is null ? 0 : 1, $"secret set one {path}").Says(error ?? "is set");
    }

    private string Site(string unit, string address, string? password = null, string program = "v1")
    {
        string setting = password is null ? "" : $"RoutePassword={password}";
        return _fleet.Files((unit, Text(program, $"Port=auto\nRoute=http://{address}\n{setting}")));
    }

    private string Deploy(string program, string setting, string option = "")
    {
        string text = Text(program, $"Instances=2\nPort=auto\nCheck=/\nRoute=http://a.test\n{setting}");
        return $"deploy --wait 0s {option} {_fleet.Files(("w@", text))}";
    }
}
