using Coreutil.Fleet.Applications.Planning;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Records;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;
using static Coreutil.Tests.Fleet.SketchedCluster;

namespace Coreutil.Tests.Fleet.Deployments;

// docs/reference/application-rules.md: what a prune keeps, and what a rollback may bring back.
public sealed class PruningRulesTests
{
    private readonly SketchedCluster _cluster = new();

    [Theory]
    [InlineData("web", "[Unit]\nRequires=db@1.service\n", 3)]
    [InlineData("web", "[X-Fleet]\nMachineOf=db@1.service\n", 3)]
    [InlineData("web", "[X-Fleet]\nConnect=db:5432\n", 3)]
    [InlineData("db", "[X-Fleet]\nConnect=db:5432\n", 3)]
    [InlineData("db", "[X-Fleet]\nPort=auto\nConnect=db:5432\n", 0)]
    [InlineData("tick.timer", "[Timer]\nOnCalendar=daily\nUnit=db@1.service\n", 3)]
    [InlineData("web", "[Unit]\nAfter=db@1.service\nWants=db@1.service\n", 0)]
    public void A_needed_instance_stays_with_its_template_and_its_peer(string staying, string text, int kept)
    {
        _cluster.Submit("db@", Text("db", "Port=auto"));
        _cluster.Run("db@1", Text("db", "Port=auto\nMachineOf=disk.service"));
        _cluster.Run("disk", Text("disk"));
        string[] unwanted = [.. _cluster.Registry.Jobs.Keys];
        _cluster.Run(staying, text);

        Assert.Equal(kept, Pruning.FindKept(unwanted, succeeded: [], _cluster.Registry.Jobs).Length);
    }

    [Fact]
    public void A_sticky_unit_keeps_what_it_needs()
    {
        _cluster.Run("db", Text("db", "Sticky=true", "[Unit]\nRequires=disk.service\n"));
        _cluster.Run("disk", Text("disk"));

        Assert.Equal(2, Pruning.FindKept(_cluster.Registry.Jobs.Keys, succeeded: [], _cluster.Registry.Jobs).Length);
    }

    [Theory]
    [InlineData("web", "", TargetState.Launched, null, true)]
    [InlineData("web", "", TargetState.Loaded, null, true)]
    [InlineData("web", "", TargetState.Loaded, "stop", false)]
    [InlineData("web", "", TargetState.Inactive, null, false)]
    [InlineData("web@", "", TargetState.Inactive, null, true)]
    [InlineData("job", "Once=true", TargetState.Launched, null, false)]
    public void Neither_an_idle_unit_nor_a_job_can_return(string unit, string demands, TargetState target, string? stop, bool can) =>
        Assert.Equal(can, Pruning.RemovalOf(Unit(unit, Text("v", demands)) with { TargetState = target, StopId = stop }).CanReturn);

    [Theory]
    [InlineData("a", null, false, true)]
    [InlineData("b", null, false, false)]
    [InlineData("a", 1, false, false)]
    [InlineData("a", null, true, false)]
    public void An_instance_goes_only_with_a_link_that_its_application_has_deployed(string app, int? undoes, bool isCounted, bool goes)
    {
        var web = _cluster.Run("web@2", Text("v"), app: "a");
        var earlier = _cluster.AddDeployment(OperationPhase.Done);
        _cluster.Set(earlier with { Plan = earlier.Plan with { App = app, Undoes = undoes, Files = new() { [web.Name] = "old" } } });
        var given = new InstancePlan(new() { [web.Service] = web.Unit, ["web@1.service"] = web.Unit }, [], isCounted ? [web.Service] : []);

        Assert.Equal(goes, Pruning.FindDropped("a", given, _cluster.Registry).Any());
    }

    [Theory]
    [InlineData("job.service", "changed", true)]
    [InlineData("tick.timer", "old", true)]
    [InlineData("tick.timer", "changed", false)]
    public void Only_a_changed_timer_returns_without_its_runs(string unit, string hash, bool hasRuns)
    {
        var prune = _cluster.AddDeployment(OperationPhase.Done);
        var plan = prune.Plan with { Removals = [new(unit, "old", CanReturn: false)] };
        _cluster.Set(prune with { Plan = plan, PrunedRuns = prune.PrunedRuns.Add(unit, "{}") });

        var runs = JobRuns.FindPruned(new Dictionary<string, StoredUnit> { [unit] = new(hash, "") }, app: null, _cluster.Registry);

        Assert.Equal(hasRuns, runs.ContainsKey(unit));
    }
}
