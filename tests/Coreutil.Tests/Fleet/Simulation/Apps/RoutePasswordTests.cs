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

    private string Deploy(string program, string setting, string option = "")
    {
        string text = Text(program, $"Instances=2\nPort=auto\nCheck=/\nRoute=http://a.test\n{setting}");
        return $"deploy --wait 0s {option} {_fleet.Files(("w@", text))}";
    }
}
