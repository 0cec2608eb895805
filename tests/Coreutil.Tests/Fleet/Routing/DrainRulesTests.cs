using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Tests.Fleet.Routing;

// docs/reference/ingress.md, "Stops".
public sealed class DrainRulesTests
{
    private const string Web = "web@1.service";
    private const string Other = "web@2.service";
    private static readonly DateTimeOffset _now = DateTimeOffset.UnixEpoch;
    private static readonly RegistrySnapshot _empty = RegistrySnapshot.Empty;

    [Theory]
    [InlineData("Global=false", null, true)]
    [InlineData("Global=false", "m1", true)]
    [InlineData("Global=false", "m2", false)]
    [InlineData("Global=true", "m2", true)]
    public void A_copy_does_not_wait_for_requests_beside_its_replacement(string demand, string? launchedOn, bool waits)
    {
        var job = Fleets.Job(Web, demands: [demand]) with { LaunchedOn = launchedOn };

        Assert.Equal(waits, Waits(new() { Jobs = _empty.Jobs.Add(Web, job) }));
    }

    [Theory]
    [InlineData(Web, true, true)]
    [InlineData(Web, false, false)]
    [InlineData(Other, true, false)]
    public void A_destroyed_unit_waits_if_a_deployment_has_pruned_it(string pruned, bool isCommitted, bool waits)
    {
        var plan = PlanOf() with { Removals = [new("db.service", "00", CanReturn: true), new(pruned, "00", CanReturn: true)] };

        Assert.Equal(waits, WaitsDuring(plan, DeployProgress.Start with { IsCommitted = isCommitted }));
    }

    [Theory]
    [InlineData(OperationPhase.Restoring, Web, null, true)]
    [InlineData(OperationPhase.Restoring, Web, "00", false)]
    [InlineData(OperationPhase.Restoring, Other, null, false)]
    [InlineData(OperationPhase.Running, Web, null, false)]
    public void A_destroyed_unit_waits_if_a_restore_takes_its_creation_back(OperationPhase phase, string unit, string? from, bool waits)
    {
        var step = new DeployStep(unit, "01", [], TargetState.Launched, RunsOnce: false, from);
        var plan = PlanOf(step with { Unit = "db.service" }, step);

        Assert.Equal(waits, WaitsDuring(plan, new(phase, 1, 0)));
    }

    [Theory]
    [InlineData(Web, 59, true)]
    [InlineData(Web, 60, false)]
    [InlineData(Other, 0, false)]
    public void A_destroyed_unit_waits_if_a_scale_has_just_removed_it(string removed, int secondsAgo, bool waits)
    {
        var step = new OperationStep(StepAction.Destroy, [removed]);
        var scale = new Operation("1", new(OperationKind.Scale), OperationPhase.Done, [step], [], _now.AddSeconds(-secondsAgo));

        Assert.Equal(waits, Waits(new() { Operations = _empty.Operations.Add("1", scale) }));
    }

    [Fact]
    public void A_finished_deployment_explains_no_later_stop()
    {
        var plan = PlanOf() with { Removals = [new(Web, "00", CanReturn: true)] };

        Assert.False(WaitsDuring(plan, new(OperationPhase.Done, 0, 0) { IsCommitted = true }));
    }

    [Theory]
    [InlineData(StepAction.Start, StepAction.Destroy, true)]
    [InlineData(StepAction.Destroy, StepAction.Start, false)]
    public void The_latest_step_of_an_open_scale_decides_however_old_it_is(string earlier, string later, bool waits)
    {
        var first = new Operation("b", new(OperationKind.Scale), OperationPhase.Running, [], [new(earlier, [Web])], _now.AddHours(-2));
        var second = first with { Id = "a", Pending = [new(later, [Web])], Time = _now.AddHours(-1) };

        Assert.Equal(waits, Waits(new() { Operations = _empty.Operations.Add("b", first).Add("a", second) }));
    }

    [Theory]
    [InlineData("m1:1", "m1:2", "Draining", 1)]
    [InlineData("m1:2", "m1:2", "Unknown", 1)]
    [InlineData("m1:2", "m1:1", "Drained", 0)]
    public void An_instance_drains_until_the_last_ingress_is_done_or_its_machine_lost(string busy, string done, string state, int units)
    {
        var cluster = new SketchedCluster();
        var published = cluster.Publish(cluster.Run(Web, FakeMachine.Text), "active", "running");
        cluster.Set(published with { TroubleCode = TroubleCode.Stopping, Withdrawal = new("m1:1", WithdrawalReason.Stopping, default) });
        cluster.Set(Fleets.Machine("m2") with { Ingress = new(80, 443, HasAcme: false) { Report = new([], ["m1:1"], [], []) } });
        cluster.Set(Fleets.Machine("m3") with { Ingress = new(80, 443, HasAcme: false) { Report = new([busy], [done], [], []) } });

        Assert.Equal((state, units), ($"{DrainRules.StateOf(cluster.Registry, "m1:1")}", DrainRules.FindDraining(cluster.Registry).Length));
        cluster.Lose("m1");
        Assert.Empty(DrainRules.FindDraining(cluster.Registry));
    }

    private static DeployPlan PlanOf(params DeployStep[] steps) => new(_now, new(1, 1, default, default), [.. steps]);

    private static bool WaitsDuring(DeployPlan plan, DeployProgress progress) =>
        Waits(new() { Deployments = _empty.Deployments.Add(1, new(1, plan, progress)) });

    private static bool Waits(RegistrySnapshot snapshot) => DrainRules.IsVoluntary(snapshot, Web, "m1", isExtra: false, _now);
}
