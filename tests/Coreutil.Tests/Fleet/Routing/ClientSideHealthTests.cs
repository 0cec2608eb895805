using Coreutil.Fleet.Ingress.Proxies;
using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Tests.Fleet.Routing;

// docs/reference/ingress.md, "Readiness" and "The last choice". Each machine has an ingress, and the database runs on m2.
public sealed class ClientSideHealthTests
{
    private const string Web = "Route=http://a.test\nConnect=db:15432";
    private readonly SketchedCluster _cluster = new();
    private string[] _unreachable = [];

    public ClientSideHealthTests()
    {
        _cluster.ChangeMachines("m1 m2 m3", machine => machine with { Ingress = new(80, 443, HasAcme: false) });
        _cluster.Serve("db", on: "m2", 5432);
        _cluster.Serve("web@1", on: "m1", 80, Web);
        _cluster.Serve("web@2", on: "m2", 80, Web);
    }

    private RoutingTable Table => new(_cluster.Registry) { Unreachable = _unreachable };

    private string Served => string.Join(' ', Table.EndpointsOf(Table.UnitsOf("web")));

    private IngressReadiness Readiness => new(Table, "m1");

    [Fact]
    public void An_instance_that_cannot_reach_its_service_is_the_last_choice()
    {
        CutFromDatabase("m1");
        Assert.Equal("m2:80", Served);

        _unreachable = ["m2:80"];
        Assert.Equal("m1:80", Served);

        _unreachable = [];
        CutFromDatabase("m2");
        Assert.Equal("m1:80 m2:80", Served);
    }

    [Fact]
    public void An_instance_stays_a_good_choice_while_it_reaches_one_instance_of_its_service()
    {
        _cluster.Serve("db@2", on: "m3", 5432);

        CutFromDatabase("m1");

        Assert.Equal("m1:80 m2:80", Served);
    }

    [Fact]
    public void A_container_behind_a_firewall_is_the_last_choice_too()
    {
        var vitals = MachineVitals.None with { BlockedConnections = [new("web@1.service", "")] };

        _cluster.ChangeMachines("m1", machine => machine with { Vitals = vitals });

        Assert.Equal("m2:80", Served);
    }

    [Fact]
    public void An_unreachable_instance_gets_clients_only_if_all_are_unreachable()
    {
        _unreachable = ["m2:80"];
        Assert.Equal("m1:80", Served);

        _unreachable = ["m1:80", "m2:80"];
        Assert.Equal("m1:80 m2:80", Served);
    }

    [Theory]
    [InlineData(true, true, false, true)] // The others work on, and answer on the public network.
    [InlineData(true, false, true, true)] // Nothing is known of the others, but no visit can succeed here.
    [InlineData(true, false, false, false)] // A last survivor that still serves.
    [InlineData(false, false, true, false)] // A mere loss of the quorum.
    [InlineData(false, true, true, false)] // The same, before the others have noticed it.
    public void Without_the_registry_an_ingress_gives_way_only_if_it_is_cut_off(bool isSilent, bool isReady, bool fails, bool givesWay)
    {
        _unreachable = ["m2:80"];
        if (fails)
        {
            CutFromDatabase("m1");
        }

        string? obstacle = Readiness.FindObstacle(hasRegistry: false, [Answer("m2", isSilent, isReady), Answer("m3", isSilent, false)]);

        Assert.Equal(givesWay ? IngressReadiness.CutOff : null, obstacle);
    }

    [Fact]
    public void A_last_survivor_stays_ready_for_one_working_route()
    {
        _cluster.Serve("blog", on: "m1", 81, "Route=http://b.test");
        _unreachable = ["m2:80"];
        CutFromDatabase("m1");

        Assert.Null(Readiness.FindObstacle(hasRegistry: false, [Answer("m2", isSilent: true, isReady: false)]));
    }

    [Theory]
    [InlineData(true, "", IngressReadiness.Outdone)]
    [InlineData(false, "", null)]
    [InlineData(true, "m2:80", null)]
    public void With_the_registry_an_ingress_gives_way_only_to_a_ready_one_that_serves_more(bool isReady, string lacks, string? expected)
    {
        _unreachable = ["m2:80"];
        CutFromDatabase("m1");
        _cluster.ChangeMachines("m3", machine => machine with { Ingress = machine.Ingress! with { Report = new([], [], [lacks], []) } });

        Assert.Equal(expected, Readiness.FindObstacle(hasRegistry: true, [Answer("m3", isSilent: false, isReady)]));
    }

    [Fact]
    public void An_ingress_asks_nobody_without_a_doubt_gives_way_after_eight_seconds_and_returns_at_once()
    {
        var (time, asked) = (new SteppedTime(), 0);
        var watch = new ReadinessWatch((machine, _) => Ask(machine.Id), time);
        Assert.Null(Follow(seconds: 60, hasRegistry: true));
        Assert.Equal(0, asked);

        Assert.Null(Follow(seconds: 9, hasRegistry: false));
        Assert.Equal(IngressReadiness.CutOff, Follow(seconds: 1, hasRegistry: false));

        Assert.Null(Follow(seconds: 1, hasRegistry: true));
        Assert.Null(Follow(seconds: 9, hasRegistry: false));

        Task<IngressAnswer> Ask(string id)
        {
            asked++;
            return Task.FromResult(Answer(id, isSilent: true, isReady: true));
        }

        string? Follow(int seconds, bool hasRegistry) => Enumerable.Range(0, seconds).Select(_ =>
        {
            time.Advance(TimeSpan.FromSeconds(1));
            return watch.Follow(Readiness, hasRegistry, TestContext.Current.CancellationToken);
        }).ToList()[^1];
    }

    private IngressAnswer Answer(string id, bool isSilent, bool isReady) => new(_cluster.Registry.Machines[id], isSilent, isReady);

    private void CutFromDatabase(string id) =>
        _cluster.ChangeMachines(id, machine => machine with { Vitals = MachineVitals.None with { UnreachableEndpoints = ["m2:5432"] } });
}
