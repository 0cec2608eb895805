using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Apps;

// fleetctl(1): commands for a whole application.
public sealed class AppCommandTests : IDisposable
{
    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Fact]
    public void Destroy_removes_a_protected_prefix_after_the_route_around_it()
    {
        _fleet.Type($"secret set team {_fleet.Write("users", "ann:horse")}");
        _fleet.Release(
            ("admin", Text("v", "Port=auto\nRoute=http://a.test/admin\nRoutePassword=team")),
            ("web", Text("v", "Port=auto\nRoute=http://a.test\nRoutePassword=none")));
        var left = new List<string>();
        _fleet.Store.Happened += _ => left.Add(string.Join(' ', _fleet.Registry.Jobs.Keys));

        _fleet.Type("destroy --app a");

        Assert.Equal(["a-admin.service a-web.service", "a-admin.service", ""], left.Distinct());
    }

    [Theory]
    [InlineData("a", "")]
    [InlineData("b", "b-db=v2 b-web=v")]
    public void Destroy_aborts_only_a_deployment_of_its_own_application(string deploying, string programs)
    {
        _fleet.Release(("db", Text("v1")));
        string folder = _fleet.Folder(("db", Text("v2")), ("web", Text("v", settings: "[Unit]\nAfter=db.service\n")));
        var (exit, _) = _fleet.Begin($"deploy --app {deploying} {folder}", TestContext.Current.CancellationToken);
        _fleet.Until(() => !_fleet.Progress.IsOver);

        _fleet.Type("destroy --app a");
        _fleet.Until(() => exit.IsCompleted);
        _fleet.Pass(10);

        Assert.Equal(programs, _fleet.Programs());
    }

    [Theory]
    [InlineData("web", "a-web.service")]
    [InlineData("", "a-mail.service a-web.service")]
    public void Restart_stops_the_named_services_and_no_timer(string word, string stopped)
    {
        _fleet.Release(("web", Text("v")), ("mail", Text("v")), ("x", Text("v")), ("x.timer", "[Timer]\nOnCalendar=2040-01-01\n"));

        _fleet.Type($"restart --block-attempts 10 --app a {word}");

        Assert.Equal(stopped, string.Join(' ', _fleet.Stops.Select(stop => stop.Split('/')[0])));
    }

    [Fact]
    public void Run_gives_a_local_file_the_values_and_the_name_of_the_application()
    {
        _fleet.Release(("web", Text("v")));

        _fleet.Type($"run --app a {_fleet.Write("dump.service", Text("dump", settings: "StateDirectory=@APP@-dump\n"))}");

        Assert.StartsWith("a-dump-run-", Assert.Single(_fleet.Data.Uses).Unit, StringComparison.Ordinal);
    }
}
