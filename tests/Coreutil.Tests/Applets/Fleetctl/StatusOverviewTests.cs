using System.Collections.Immutable;
using System.Text.Json;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleetctl.Commands;
using Coreutil.Fleetctl.Selection;
using Coreutil.Tests.Fleet;

namespace Coreutil.Tests.Applets.Fleetctl;

// fleetctl(1) describes status without a unit.
public sealed class StatusOverviewTests
{
    private readonly Screen _screen = new();

    [Fact]
    public async Task Only_units_that_need_attention_are_listed_and_their_text_cannot_control_the_terminal()
    {
        var api = new FakeFleetApi { Overview = new([], [new("a.service", "m1", true, "running", 0, ""), new("b.service", "m1", true, "running", 3, "\e[2J\n")], []) };

        Assert.Equal(0, await StatusOverview.PrintAsync(api, _screen.Context, isJson: false, TestContext.Current.CancellationToken));
        Assert.Contains("2 wanted, 2 running, 0 pending, 0 restarting\n", _screen.Output, StringComparison.Ordinal);
        Assert.Matches(@"\n\nUNIT.*\nb.service\t+m1\t+running\t+3\t+\?\[2J\?\n$", _screen.Output);
    }

    [Fact]
    public async Task Members_that_need_attention_and_machines_that_are_away_are_named()
    {
        var etcd = EtcdHealth.Of([new("a1", "n1", "10.0.0.1", "", "healthy", ""), new("b2", "n2", "10.0.0.2", "m2", "unhealthy", "full")]);
        var api = new FakeFleetApi { Overview = Survey.Of(RegistrySnapshot.Empty, etcd) };

        Assert.Equal(0, await StatusOverview.PrintAsync(api, _screen.Context, isJson: false, TestContext.Current.CancellationToken));
        Assert.StartsWith("Machines: 0 up, 0 lost, 1 away\n", _screen.Output, StringComparison.Ordinal);
        Assert.Matches(@"\netcd: 1 of 2 members healthy\n\nMEMBER.*\nb2\t+n2\t+10.0.0.2\t+unhealthy\t+full\n\n", _screen.Output);
        Assert.Matches(@"\nm2\t+10.0.0.2\t+away\t+0/0\t+-\n", _screen.Output);
    }

    [Fact]
    public async Task A_halted_drain_is_named_with_its_reason()
    {
        var drains = ImmutableSortedDictionary<string, Drain>.Empty.Add("m1", new(StopLimits.Default))
            .Add("m2", new(StopLimits.Default, "a.service did not start"));
        var api = new FakeFleetApi { Overview = Survey.Of(RegistrySnapshot.Empty with { Drains = drains }) };

        Assert.Equal(0, await StatusOverview.PrintAsync(api, _screen.Context, isJson: false, TestContext.Current.CancellationToken));
        Assert.Contains(" restarting\nHalted drain of m2: a.service did not start\netcd: ", _screen.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_health_of_etcd_is_unknown_if_the_answer_lacks_it()
    {
        var api = new FakeFleetApi { Overview = new([], [], []) };

        Assert.Equal(0, await StatusOverview.PrintAsync(api, _screen.Context, isJson: false, TestContext.Current.CancellationToken));
        Assert.Contains("\netcd: health unknown: this fleetd has not reported it", _screen.Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_upstream_fleetd_is_a_failure_with_a_next_step()
    {
        Assert.Equal(1, await StatusOverview.PrintAsync(new FakeFleetApi(), _screen.Context, isJson: true, TestContext.Current.CancellationToken));
        Assert.Contains("--driver=etcd", _screen.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_application_shows_neither_the_events_nor_the_deployment_of_another_one()
    {
        var cluster = new SketchedCluster();
        var own = cluster.AddDeployment(OperationPhase.Done);
        cluster.Set(own with { Plan = own.Plan with { App = "a" } });
        cluster.AddDeployment(OperationPhase.Halted);
        ClusterEvent[] events = [new(default, "a-web.service", "m1", "running"), new(default, "b-web.service", "m1", "failed")];
        var api = new FakeFleetApi { Operations = cluster.Operations, Overview = new([], [], [.. events]) };
        var app = new AppUnits("a", ["a-web.service"]);

        await StatusOverview.PrintAsync(api, _screen.Context, isJson: true, TestContext.Current.CancellationToken, app);

        var shown = JsonSerializer.Deserialize(_screen.Output, OverviewJson.Default.ClusterOverview)!;
        Assert.Equal(("1 done", events[0]), (shown.Deployment, Assert.Single(shown.Events)));
    }
}
