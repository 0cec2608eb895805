using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Tests.Fleet.Routing;

// Which instances get clients, and what status says about that: docs/reference/ingress.md.
public sealed class RoutingTableTests
{
    private const string Endpoint = "m1:80";
    private Job _web = Fleets.Job("web.service", "m1", demands: ["Port=80", "Route=http://a.test"]);
    private PublishedState _state = new("web.service", "m1", new("loaded", "active", "running"), "00") { Endpoint = Endpoint };
    private IngressState _ingress = new(80, 443, HasAcme: false);

    private RegistrySnapshot Snapshot => new()
    {
        Machines = RegistrySnapshot.Empty.Machines.Add("m1", Machine),
        Jobs = RegistrySnapshot.Empty.Jobs.Add(_web.Name, _web),
        StatesByUnit = RegistrySnapshot.Empty.StatesByUnit
            .Add(_web.Name, RegistrySnapshot.Sorted<PublishedState>().Add(_state.MachineId, Filtered)),
    };

    private PublishedState Filtered => StaleStates.Filter(_state, _state.MachineId == "m1" ? Machine : null);

    private MachineState Machine => new() { Id = "m1", Instance = "this boot", Ingress = _ingress };

    [Theory]
    [InlineData("this boot", Endpoint, 1)]
    [InlineData("last boot", Endpoint, 0)]
    [InlineData("this boot", "m1:http", 0)]
    [InlineData("this boot", "m1:80/path", 0)]
    [InlineData("this boot", "m1", 0)]
    public void Only_a_valid_address_of_the_present_boot_reaches_a_proxy(string boot, string endpoint, int count)
    {
        _state = _state with { Instance = boot, Endpoint = endpoint };
        Assert.Equal(count, new RoutingTable(Snapshot).EndpointsOf([_web]).Length);

        _state = _state with { Endpoint = null, Withdrawal = new(endpoint, WithdrawalReason.Frozen, TimeSpan.Zero) };
        Assert.Equal(count, new RoutingTable(Snapshot).FindWithdrawn(WithdrawalReason.Frozen).Count());
    }

    [Theory]
    [InlineData(false, 1)]
    [InlineData(true, 0)]
    public void A_global_unit_on_a_vanished_machine_is_the_last_hope_until_that_is_forgotten(bool isForgotten, int count)
    {
        _web = Fleets.Job(_web.Name, demands: ["Port=80", "Global=true"]);
        _state = _state with { MachineId = "m9" };

        var table = new RoutingTable(Snapshot with { Absent = Snapshot.Absent.Add("m9", new(isForgotten, HasNotes: true)) });

        Assert.Equal((count, 0), (table.EndpointsOf([_web]).Length, table.FindHealthy([_web]).Length));
    }

    [Theory]
    [InlineData(TargetState.Launched, "m1", true)]
    [InlineData(TargetState.Launched, "m9", false)]
    [InlineData(TargetState.Loaded, "m1", false)]
    public void Clients_expect_a_successor_only_of_a_wanted_unit_on_a_live_machine(TargetState target, string machine, bool expects)
    {
        _web = _web with { TargetState = target };
        _state = _state with { MachineId = machine, Withdrawal = new(Endpoint, WithdrawalReason.Stopping, TimeSpan.Zero) };

        Assert.Equal(expects, new RoutingTable(Snapshot).IsDraining([_web]));
    }

    [Theory]
    [InlineData("shop", "next.service")]
    [InlineData("test", "web.service")]
    public void A_stopped_service_gives_its_address_only_to_its_own_application(string app, string owner)
    {
        var next = _web with { Name = "next.service", App = app, CreatedIndex = 2 };
        _web = _web with { App = "shop", TargetState = TargetState.Loaded, StopId = "1" };

        var table = new RoutingTable(Snapshot with { Jobs = Snapshot.Jobs.Add(next.Name, next) });

        Assert.Equal(owner, Assert.Single(Assert.Single(table.Routes).Units).Name);
    }

    [Theory]
    [InlineData(null, "other", 1)]
    [InlineData(null, Endpoint, 0)]
    [InlineData("port 80 is in use", "other", 0)]
    public void A_route_counts_as_served_when_a_sound_ingress_has_reached_it(string? error, string pending, int ingresses)
    {
        var report = IngressReport.Empty with { Pending = [pending], Closed = [new("b.test", "no users")] };
        _ingress = _ingress with { Error = error, Report = report };

        Assert.Equal(ingresses, Assert.Single(RouteRows.Of(Snapshot)).ServedBy!.Count);
    }

    [Fact]
    public void A_route_with_its_own_certificate_needs_no_CA()
    {
        _web = Fleets.Job(_web.Name, "m1", demands: ["Port=80", "Route=https://a.test", "RouteCertificate=own"]);

        Assert.Null(Assert.Single(RouteRows.Of(Snapshot)).Error);
    }

    [Fact]
    public void A_check_that_proves_little_is_a_warning_of_its_route()
    {
        _state = _state with { CheckWarning = "answers with a redirect" };

        Assert.Equal(["web.service answers with a redirect"], Assert.Single(RouteRows.Of(Snapshot)).Warnings);
    }
}
