using Coreutil.Core.Tasks;
using Coreutil.Fleet.Health;
using Coreutil.Fleet.Ingress.Proxies;
using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Tests.Fleet.Routing;

// docs/reference/failover.md, "Primary and standbys", and faults.md. The primary is on m1 at first.
public sealed class DirectChecksTests : IAsyncDisposable
{
    private const string Replica = "Check=http://:8008/health\nCheckPrimary=http://:8008/primary\nSticky=true";
    private static readonly TimeSpan _second = TimeSpan.FromSeconds(1);
    private readonly SketchedCluster _cluster = new();
    private readonly SteppedTime _time = new();
    private readonly CancellationTokenSource _stop = new();
    private readonly HashSet<string> _passing = ["m1/health", "m2/health", "m3/health", "m1/primary"];
    private readonly HashSet<string> _asked = [];
    private readonly DirectChecks _direct;
    private readonly Task _checking;
    private string[] _unreachable = [];
    private RoutingTable _table = new(RegistrySnapshot.Empty);

    public DirectChecksTests()
    {
        var checks = new HttpChecks(_time, simulated: Answer);
        checks.Follow("keeps the loop ticking", new(new("http://idle/"), default, Port: null, Restarts: 0), onResult: _ => { });
        (_direct, _checking) = (new(checks), checks.RunAsync(_stop.Token));
        _cluster.Set(_cluster.Serve("db@1", on: "m1", 5432, Replica) with { PrimaryClaim = 100 });
        AddStandby("db@2", "m2");
        AddStandby("db@3", "m3");
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _checking.EndAsync();
        _stop.Dispose();
    }

    [Fact]
    public async Task Nobody_is_asked_while_the_primary_is_sure()
    {
        Assert.Equal("m1:5432", await FindServedAsync());
        Assert.Empty(_asked);
    }

    [Theory]
    [InlineData("stepped down")]
    [InlineData("unreachable")]
    [InlineData("lost")]
    [InlineData("stalled")]
    public async Task Clients_find_a_new_primary_whose_fleetd_says_nothing(string fate)
    {
        Promote("m2");
        switch (fate)
        {
            case "stepped down":
                AddStandby("db@1", "m1");
                break;
            case "unreachable":
                _unreachable = ["m1:5432"];
                break;
            case "lost":
                _cluster.Lose("m1");
                break;
            default:
                _cluster.Stall("m1");
                break;
        }

        Assert.Equal("m2:5432", await FindServedAsync());
        Assert.Contains("m3:5432", _table.FindDemoted());
        Assert.DoesNotContain("m2:5432", _table.FindDemoted());
    }

    [Fact]
    public async Task A_found_primary_outlasts_the_loss_of_its_machine_and_the_removal_of_its_state_until_it_steps_down()
    {
        AddStandby("db@1", "m1");
        Promote("m2");
        await FindServedAsync();

        _cluster.Lose("m2");
        _cluster.Registry = _cluster.Registry with { StatesByUnit = _cluster.Registry.StatesByUnit.Remove("db@2.service") };
        Assert.Equal("m2:5432", await FindServedAsync());

        Promote("m3");
        Assert.Equal("m3:5432", await FindServedAsync());
    }

    [Fact]
    public async Task A_later_claim_of_a_fleetd_wins_over_a_found_primary_that_has_missed_its_demotion()
    {
        _unreachable = ["m1:5432"];
        Promote("m2");
        await FindServedAsync();

        _cluster.Set(_cluster.Serve("db@3", on: "m3", 5432, Replica) with { PrimaryClaim = 200 });

        Assert.Equal("m3:5432", await FindServedAsync());
    }

    [Fact]
    public async Task An_outranked_primary_does_not_overtake_an_unreachable_successor()
    {
        _cluster.Set(AddStandby("db@2", "m2") with { PrimaryClaim = 50 });
        _passing.Add("m2/primary");
        _unreachable = ["m1:5432"];

        Assert.Equal("m1:5432", await FindServedAsync());
    }

    [Fact]
    public async Task A_standby_that_fails_its_check_is_not_taken_for_the_primary()
    {
        AddStandby("db@1", "m1");
        Promote("m2");
        _passing.Remove("m2/health");

        Assert.Equal("", await FindServedAsync());
    }

    [Fact]
    public async Task An_unknown_instance_keeps_its_clients_while_it_answers_and_is_the_last_choice_otherwise()
    {
        _cluster.Serve("web@1", on: "m2", 80, "Check=/health");
        var other = _cluster.Serve("web@2", on: "m3", 80, "Check=/health");
        _cluster.Stall("m2");
        Assert.Equal("m2:80 m3:80", await FindServedAsync("web"));

        _passing.Remove("m2/health");
        Assert.Equal("m3:80", await FindServedAsync("web"));

        _cluster.Set(other with { Endpoint = null });
        Assert.Equal("m2:80", await FindServedAsync("web"));
    }

    [Fact]
    public async Task A_check_of_the_loopback_address_is_not_asked_from_another_machine()
    {
        _cluster.Serve("web", on: "m2", 80, "Check=http://127.0.0.1:81/health");
        _cluster.Stall("m2");

        Assert.Equal("m2:80", await FindServedAsync("web"));
        Assert.Empty(_asked);
    }

    [Fact]
    public async Task The_check_of_the_role_alone_finds_a_primary_whose_other_check_asks_the_loopback_address()
    {
        const string Private = "Check=http://127.0.0.1:8008/health\nCheckPrimary=http://:8008/primary\nSticky=true";
        AddStandby("db@2", "m2", Private);
        AddStandby("db@3", "m3", Private);
        Promote("m2");
        _cluster.Lose("m1");

        Assert.Equal("m2:5432", await FindServedAsync());
    }

    private string? Answer(Uri url)
    {
        string asked = $"{url.Host}{url.AbsolutePath}";
        _asked.UnionWith(url.Host == "idle" ? [] : [asked]);
        return _passing.Contains(asked) ? null : "status 503";
    }

    private PublishedState AddStandby(string name, string on, string settings = Replica)
    {
        var withdrawal = new Withdrawal($"{on}:5432", WithdrawalReason.Standby, TimeSpan.Zero);
        return _cluster.Set(_cluster.Serve(name, on, 5432, settings) with { Endpoint = null, Withdrawal = withdrawal });
    }

    private void Promote(string id)
    {
        _passing.RemoveWhere(url => url.EndsWith("/primary", StringComparison.Ordinal));
        _passing.Add($"{id}/primary");
    }

    /// <summary>Makes the passes of a proxy's loop for some seconds.</summary>
    private async Task<string> FindServedAsync(string service = "db")
    {
        var units = new RoutingTable(_cluster.Registry).UnitsOf(service);
        _direct.Follow(_cluster.Registry, units);
        for (int pass = 0; pass < 4; pass++)
        {
            await _time.UntilAwaitedAsync(_second);
            var sight = new LocalSight(Declining: [], _direct.Correct(_unreachable), _unreachable, UnreachableServices: []);
            _table = sight.ApplyTo(_cluster.Registry, "m3", isRecovering: false);
            await _time.PassAsync(_second);
        }

        await _time.UntilAwaitedAsync(_second);
        return string.Join(' ', _table.EndpointsOf(units));
    }
}
