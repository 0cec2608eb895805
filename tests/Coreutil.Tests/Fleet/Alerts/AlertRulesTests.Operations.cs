using Coreutil.Fleet.Alerts;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Tests.Fleet.Alerts;

// Which outages an operation excuses, and what a halted one leaves to a user.
public sealed partial class AlertRulesTests
{
    private const int UsualDelay = 20;
    private const int PlannedDelay = 75;

    private double RouteDelay
    {
        get
        {
            Find();
            return Assert.Single(_faults, fault => fault.Alert.Name == AlertKind.RouteDown.Name).Delay.TotalSeconds;
        }
    }

    [Theory]
    [InlineData("db.service", PlannedDelay)]
    [InlineData("other.service", UsualDelay)]
    public void A_deployment_excuses_the_gap_of_a_route_that_needs_its_unit(string deployed, int delay)
    {
        Put(Web("[Unit]\nRequires=db.service"), _running);

        Deploy(OperationPhase.Running, StepOf(deployed));

        Assert.Equal(delay, RouteDelay);
    }

    [Theory]
    [InlineData("m9", true)]
    [InlineData("m1", false)]
    public void A_deployment_excuses_no_loss_of_a_machine_or_of_the_last_ingress(string home, bool hasIngress)
    {
        _snapshot = _snapshot with { Absent = _snapshot.Absent.Add("m9", new(IsGone: false, HasNotes: true)) };
        Put(hasIngress ? _machine : _machine with { Ingress = null });
        Put(Web() with { TargetMachine = home }, _running);

        Deploy(OperationPhase.Running, StepOf("web.service"));

        Assert.Equal(UsualDelay, RouteDelay);
    }

    [Theory]
    [InlineData(null, 600)]
    [InlineData("it failed", PlannedDelay)]
    public void A_move_has_the_timeout_of_its_file_until_it_fails(string? failure, int delay)
    {
        Put(Web("DeployTimeoutSec=600"), _running);

        _snapshot = _snapshot with { Move = new(["web.service"], [], "m2", "m1", IsDrain: true, Failure: failure) };

        Assert.Equal(delay, RouteDelay);
    }

    [Theory]
    [InlineData(DataRunKind.Restore, PlannedDelay)]
    [InlineData(DataRunKind.Backup, UsualDelay)]
    public void A_restore_excuses_a_gap_and_a_backup_does_not(DataRunKind kind, int delay)
    {
        var web = Web();
        Put(web, _running);
        var run = new DataRun(new("1", kind, web.Name), _now, [web.Name], "m1", [new("1", default, web.Name, "m1", [])]);

        _snapshot = _snapshot with { Backups = _snapshot.Backups.Add(web.Name, new(web.Name) { Run = run }) };

        Assert.Equal(delay, RouteDelay);
    }

    [Theory]
    [InlineData(null, "")]
    [InlineData("port 80 is in use", "RouteIsDown a.test")]
    public void A_route_suffers_from_a_failed_ingress_and_not_from_a_closed_neighbour(string? error, string expected)
    {
        var report = IngressReport.Empty with { Closed = [new("b.test", "no users")] };
        Put(_machine with { Ingress = new(80, 443, HasAcme: true, error) { Report = report } });
        Put(Web(), _running, "m1:80");

        Assert.Equal(expected, Find());
    }

    [Theory]
    [InlineData(OperationPhase.Done, "FleetUnitFailed b.service")]
    [InlineData(OperationPhase.Restored, "FleetDeploymentHalted 1, FleetUnitFailed b.service")]
    public void A_halted_deployment_answers_for_a_dependent_until_a_later_one_takes_over(OperationPhase later, string expected)
    {
        Put(Fleets.Job("a.service", "m1"), _running);
        Put(Fleets.Job("b.service", "m1"), new("loaded", "failed", "failed"));
        Deploy(OperationPhase.Halted, StepOf("a.service") with { Healthy = ["b.service"] });

        Deploy(later, StepOf("a.service"));

        Assert.Equal(expected, Find());
    }

    [Fact]
    public void A_new_migration_beside_old_services_is_no_mix_of_versions()
    {
        Put(Fleets.Job("a.service", "m1"), _running);
        Put(Fleets.Job("b.service", "m1"), _running);
        var migration = StepOf("a.service") with { RunsOnce = true };

        Deploy(OperationPhase.Halted, migration, StepOf("b.service") with { From = "00", To = "01" });

        Assert.Equal("", Find());
    }

    [Theory]
    [InlineData(OperationKind.Restart, "a.service", 0)]
    [InlineData(OperationKind.Restart, "b.service", 1)]
    [InlineData(OperationKind.Rebalance, "a.service", 1)]
    public void A_halted_operation_with_more_to_do_counts_until_its_unit_is_stopped(OperationKind kind, string pending, int alerts)
    {
        var reason = new OperationReason(ReasonCode.UnitFailed, "it failed", "a.service");
        Put(new Operation("1", new(kind), OperationPhase.Halted, [], [new(StepAction.Start, [pending])], _now, Reason: reason));

        Put(Fleets.Job("a.service", "m1"), _running);
        Find();
        Assert.Equal(alerts, _known.Length);

        Put(Fleets.Job("a.service", "m1", TargetState.Loaded) with { StopId = "1" }, new("loaded", "inactive", "dead"));
        Assert.Equal("", Find());
    }

    [Fact]
    public void An_aborted_drain_is_no_alert()
    {
        Put(Fleets.Job("a.service", "m1"), _running);
        var drain = new Drain(StopLimits.Default, "aborted") { Code = ReasonCode.Aborted };

        _snapshot = _snapshot with { Drains = _snapshot.Drains.Add("m1", drain) };

        Assert.Equal("", Find());
    }

    private static Job Web(string lines = "") =>
        Fleets.Job("web.service", "m1").With(new("00", $"[X-Fleet]\nPort=80\nRoute=http://a.test\n{lines}\n"));

    private static DeployStep StepOf(string unit) => new(unit, To: "00", [], TargetState.Launched, RunsOnce: false, From: "01");

    private void Deploy(OperationPhase phase, params DeployStep[] steps)
    {
        int number = _snapshot.Deployments.Count + 1;
        var plan = new DeployPlan(_now, new(1, 1, default, default), [.. steps]);
        _snapshot = _snapshot with { Deployments = _snapshot.Deployments.Add(number, new(number, plan, new(phase, 1, 0))) };
    }
}
