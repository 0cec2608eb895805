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
        var plan = PlanOf() with { Removals = [new(pruned, "00", CanReturn: true)] };

        Assert.Equal(waits, WaitsDuring(plan, DeployProgress.Start with { IsCommitted = isCommitted }));
    }

    [Theory]
    [InlineData(OperationPhase.Restoring, Web, null, true)]
    [InlineData(OperationPhase.Restoring, Web, "00", false)]
    [InlineData(OperationPhase.Restoring, Other, null, false)]
    [InlineData(OperationPhase.Running, Web, null, false)]
    public void A_destroyed_unit_waits_if_a_restore_takes_its_creation_back(OperationPhase phase, string unit, string? from, bool waits)
    {
        var plan = PlanOf(new DeployStep(unit, "01", [], TargetState.Launched, RunsOnce: false, from));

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

    private static DeployPlan PlanOf(params DeployStep[] steps) => new(_now, new(1, 1, default, default), [.. steps]);

    private static bool WaitsDuring(DeployPlan plan, DeployProgress progress) =>
        Waits(new() { Deployments = _empty.Deployments.Add(1, new(1, plan, progress)) });

    private static bool Waits(RegistrySnapshot snapshot) => DrainRules.IsVoluntary(snapshot, Web, "m1", isExtra: false, _now);
}
