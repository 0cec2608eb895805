using Coreutil.Fleet.Applications.Planning;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Units.Files;
using static Coreutil.Tests.Fleet.SketchedCluster;

namespace Coreutil.Tests.Fleet.Deployments;

// docs/reference/operations.md, "Rollbacks". The deployment has changed web, pruned cache, and renamed db@ to pg@.
public sealed class RollbackPlanTests
{
    private const string Present = "web pg@ pg@1 pg@2";

    private static readonly DeployPlan _plan = new(
        DateTimeOffset.UnixEpoch,
        Pace,
        [Creation("web") with { From = "old" }, Creation("pg@"), Renaming("db@1", "pg@1"), Renaming("db@2", "pg@2")])
    {
        Removals = [.. Names("cache db@ db@1 db@2").Select(unit => new DeployRemoval(unit, "old", CanReturn: true))],
    };

    [Theory]
    [InlineData("web", "web")]
    [InlineData("cache", "cache")]
    [InlineData("pg@1", "db@ db@1")]
    [InlineData("db@2", "db@ db@2")]
    [InlineData("pg@1 pg@2", "db@ db@1 db@2")]
    public void Only_the_selected_units_go_back(string selected, string returning)
    {
        var plan = new RollbackPlan(Ended(isCommitted: true), Names(selected), Names(Present), isPruning: true);

        Assert.Equal(returning, string.Join(' ', plan.Files.Select(file => UnitName.WithoutSuffix(file.Name))));
        Assert.Empty(plan.Remove);
    }

    [Theory]
    [InlineData(false, Present)]
    [InlineData(true, $"{Present} cache")]
    public void A_unit_that_somebody_else_has_destroyed_or_created_again_is_left_alone(bool isCommitted, string present) =>
        Assert.True(new RollbackPlan(Ended(isCommitted), Names("cache"), Names(present), isPruning: false).IsEmpty);

    [Theory]
    [InlineData("web@2", "web@ web@2", false, true)]
    [InlineData("web@2", "web@ web@2", true, false)]
    [InlineData("web@2", "web@2", false, false)]
    [InlineData("web@ web@2", "web@ web@2", false, false)]
    public void Without_a_prune_only_an_instance_that_raised_a_count_goes(string created, string present, bool isJob, bool goes)
    {
        var plan = _plan with { App = "a", Steps = [.. created.Split(' ').Select(unit => Creation(unit) with { RunsOnce = isJob })] };

        var rollback = new RollbackPlan(Ended(isCommitted: false) with { Plan = plan }, selected: null, Names(present), isPruning: false);

        Assert.Equal(goes, rollback.Remove.Count > 0);
    }

    [Fact]
    public void Commands_checks_and_stopped_or_destroyed_units_do_not_go_back()
    {
        var web = _plan.Steps[0];
        var plan = _plan with
        {
            Steps = [web, web with { Unit = "job.service", RunsOnce = true }, web with { Unit = "db.service", IsCheck = true }],
            Removals = [new("idle.service", "old", CanReturn: false)],
        };

        var rollback = new RollbackPlan(Ended(isCommitted: true) with { Plan = plan }, selected: null, Names("job db"), isPruning: true);

        Assert.True(rollback.IsEmpty);
        Assert.Equal([RollbackPlan.KeepsFile("job.service"), RollbackPlan.StaysAway("idle.service")], rollback.Remarks);
    }

    private static HashSet<string> Names(string units) => [.. units.Split(' ').Select(UnitName.Mangle)];

    private static DeployStep Creation(string unit) => new($"{unit}.service", "new", Healthy: [], TargetState.Launched, RunsOnce: false);

    private static DeployStep Renaming(string old, string unit) =>
        Creation(unit) with { Renames = new($"{old}.service", TargetState.Launched) };

    private static Deployment Ended(bool isCommitted) => new(1, _plan, new(OperationPhase.Done, 4, 4) { IsCommitted = isCommitted });
}
