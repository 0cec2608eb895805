using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Tests.Fleet.Alerts;

// Routes with several instances or ingresses.
public sealed partial class AlertRulesTests
{
    [Theory]
    [InlineData(null, false, "")]
    [InlineData(null, true, "RouteIsDown a.test")]
    [InlineData("01", false, "RouteIsDown a.test")]
    public void A_route_has_no_visitors_only_while_all_its_instances_are_new(string? from, bool isRenamed, string expected)
    {
        Put(Instance(1), _running);
        Put(Instance(2), _running);
        var first = StepOf("web@1.service") with { From = from, Renames = isRenamed ? new("old.service", TargetState.Launched) : null };

        Deploy(OperationPhase.Running, first, StepOf("web@2.service") with { From = null });

        Assert.Equal(expected, Find());
    }

    [Theory]
    [InlineData(OperationPhase.Running, 600)]
    [InlineData(OperationPhase.Restoring, PlannedDelay)]
    [InlineData(OperationPhase.Done, UsualDelay)]
    public void The_deployment_of_one_instance_has_the_longest_timeout_while_it_runs(OperationPhase phase, int delay)
    {
        Put(Instance(1, "DeployTimeoutSec=100"), _running);
        Put(Instance(2, "DeployTimeoutSec=600"), _running);
        Deploy(OperationPhase.Done, StepOf("other.service"));

        Deploy(phase, StepOf("web@2.service"));

        Assert.Equal(delay, RouteDelay);
    }

    [Fact]
    public void One_lost_instance_ends_the_excuse_of_all()
    {
        _snapshot = _snapshot with { Absent = _snapshot.Absent.Add("m9", new(IsGone: false, HasNotes: true)) };
        Put(Instance(1), _running);
        Put(Instance(2) with { TargetMachine = "m9" }, _running);

        Deploy(OperationPhase.Running, StepOf("web@1.service"));

        Assert.Equal(UsualDelay, RouteDelay);
    }

    [Theory]
    [InlineData("web.service", "db.service", RestartStage.Stopping, PlannedDelay)]
    [InlineData("db.service", "web.service", RestartStage.Starting, PlannedDelay)]
    [InlineData("web.service", "db.service", RestartStage.Halted, UsualDelay)]
    public void A_restart_excuses_all_its_units_until_it_ends(string unit, string dependent, RestartStage stage, int delay)
    {
        Put(Web("DeployTimeoutSec=5"), _running);
        var restart = new Restart("1", unit, "m1", StopLimits.Default, stage, [dependent], []);

        _snapshot = _snapshot with { Restarts = _snapshot.Restarts.Add(restart.Name, restart) };

        Assert.Equal(delay, RouteDelay);
    }

    [Theory]
    [InlineData("m1", "fleetctl logs web@2.service")]
    [InlineData(null, "fleetctl why web@2.service")]
    public void A_stopped_instance_hides_no_outage_of_a_wanted_one(string? home, string next)
    {
        Put(Instance(1) with { TargetState = TargetState.Loaded }, new("loaded", "inactive", "dead"));
        Put(Instance(2) with { TargetMachine = home }, _running);

        Find();

        Assert.Equal(next, Assert.Single(_known, alert => alert.Name == "RouteIsDown").Next);
    }

    [Fact]
    public void One_ingress_that_reaches_one_instance_keeps_the_route_up_but_hides_no_fault()
    {
        Put(Instance(1), _running, "m1:1");
        Put(Instance(2), _running, "m1:2");
        Put(_machine with { Ingress = new(80, 443, HasAcme: true, "port 80 is in use") });
        Put(_machine with { Id = "m2", Ingress = _machine.Ingress! with { Report = IngressReport.Empty with { Unreachable = ["m1:1"] } } });

        Assert.Equal("IngressIsDown m1, InstanceUnreachable web@1.service", Find());
    }

    [Theory]
    [InlineData("a.test", "b.test", "RouteIsDown a.test")]
    [InlineData("b.test", "a.test", "RouteFails a.test")]
    [InlineData("b.test", "b.test", "")]
    public void A_route_that_is_closed_or_fails_at_one_of_two_ingresses_is_reported(string closed, string failing, string expected)
    {
        var ingress = _machine.Ingress! with { Report = IngressReport.Empty with { Closed = [new(closed, "no users")] } };
        Put(_machine with { Id = "m2", Ingress = ingress, Vitals = new([], [failing], []) });
        Put(Web(), _running, "m1:80");

        Assert.Equal(expected, Find());
    }

    private static Job Instance(int number, string lines = "") => Web(lines) with { Name = $"web@{number}.service" };
}
