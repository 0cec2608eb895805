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
        Put(Web("[Unit]\nRequires=db.service cache.service"), _running);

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
    [InlineData("port 80 is in use", "IngressIsDown m1, RouteIsDown a.test")]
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
    [InlineData(OperationPhase.Halted, "FleetUnitFailed b.service")]
    [InlineData(OperationPhase.Running, "FleetDeploymentHalted 1, FleetUnitFailed b.service")]
    public void A_halted_deployment_answers_for_a_dependent_until_a_later_one_takes_over(OperationPhase later, string expected)
    {
        Put(Fleets.Job("a.service", "m1"), _running);
        Put(Fleets.Job("b.service", "m1"), new("loaded", "failed", "failed"));
        Deploy(OperationPhase.Halted, StepOf("a.service") with { Healthy = ["a.service", "b.service"] });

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

    [Fact]
    public void One_failed_unit_keeps_a_halted_deployment_open_whatever_came_before()
    {
        Put(Fleets.Job("a.service", "m1"), _running);
        Put(Fleets.Job("b.service", "m1"), new("loaded", "failed", "failed"));
        Deploy(OperationPhase.Done, StepOf("b.service"));

        Deploy(OperationPhase.Halted, StepOf("a.service"), StepOf("b.service"));

        Assert.Equal("FleetDeploymentHalted 2, FleetUnitFailed b.service", Find());
    }

    [Theory]
    [InlineData(null, "00", false, null)]
    [InlineData("00", "00", true, null)]
    [InlineData("01", "00", false, "stop")]
    [InlineData("00", "01", false, null)]
    public void A_new_unchanged_stopped_or_restored_unit_is_no_second_version(string? from, string to, bool isCheck, string? stopId)
    {
        Put(Fleets.Job("a.service", "m1", TargetState.Loaded) with { StopId = stopId }, _running);
        Put(Fleets.Job("b.service", "m1"), _running);
        var restored = StepOf("b.service") with { From = "00", To = "01" };

        Deploy(OperationPhase.Halted, StepOf("a.service") with { From = from, To = to, IsCheck = isCheck }, restored);

        Assert.Equal("", Find());
    }

    [Theory]
    [InlineData(ReasonCode.NotHealthy, "a.service", "")]
    [InlineData(ReasonCode.NotHealthy, "b.service", "FleetOperationHalted restart")]
    [InlineData(ReasonCode.Incomplete, "a.service", "FleetOperationHalted restart")]
    public void A_healthy_unit_settles_only_an_operation_that_lacked_nothing_else(string code, string last, string expected)
    {
        Put(Fleets.Job("a.service", "m1"), _running);
        OperationStep[] steps = [new(StepAction.Start, ["a.service"]), new(StepAction.Start, [last])];

        Put(new Operation("1", new(OperationKind.Restart), OperationPhase.Running, [], [.. steps], _now).Halt(new(code, "", "a.service")));

        Assert.Equal(expected, Find());
    }

    [Theory]
    [InlineData(OperationKind.Restart, "b.service")]
    [InlineData(OperationKind.Scale, "a.service")]
    public void Another_operation_neither_ends_an_alert_nor_raises_one_by_its_restore(OperationKind kind, string unit)
    {
        var reason = new OperationReason(ReasonCode.UnitFailed, "it failed");
        Put(new Operation("1", new(OperationKind.Restart) { Units = ["a.service"] }, OperationPhase.Halted, [], [], _now, Reason: reason));

        Put(new Operation("2", new(kind) { Units = [unit] }, OperationPhase.Restored, [], [], _now.AddHours(1), Reason: reason));

        Assert.Equal("FleetOperationHalted restart a.service", Find());
    }

    [Fact]
    public void The_units_of_another_machine_keep_no_halted_drain_open()
    {
        Put(Fleets.Job("a.service", "m1"), _running);

        _snapshot = _snapshot with { Drains = _snapshot.Drains.Add("m2", new(StopLimits.Default, "it failed")) };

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
