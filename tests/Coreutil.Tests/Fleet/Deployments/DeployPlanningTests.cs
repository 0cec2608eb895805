using Coreutil.Fleet.Api;
using Coreutil.Fleet.Applications.Planning;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;
using Coreutil.Tests.Fleet.Simulation.Applications;
using Coreutil.Units.Files;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;
using static Coreutil.Tests.Fleet.SketchedCluster;

namespace Coreutil.Tests.Fleet.Deployments;

// docs/reference/application-rules.md: what a deployment plans, and what it refuses before any change.
public sealed class DeployPlanningTests
{
    private readonly SketchedCluster _cluster = new();

    [Fact]
    public async Task A_prune_needs_an_application_and_at_least_one_file()
    {
        _cluster.Run("a-web", Text("v"), app: "a");

        (await _cluster.RefusalOfAsync(Whole())).Says("--prune needs");
        (await _cluster.RefusalOfAsync(Whole(("web", Text("v"))) with { App = null })).Says("--prune needs");
    }

    [Theory]
    [InlineData("")]
    [InlineData("-a")]
    [InlineData("a/b")]
    [InlineData("a234567890123456789012345678901234567890123456789012345678901234")]
    public async Task An_application_needs_a_name_that_fits_into_units_and_paths(string app) =>
        (await _cluster.RefusalOfAsync(DryRun(("web", Text("v"))) with { App = app })).Says("is no name for an application");

    [Theory]
    [InlineData("", null, "has no settings")]
    [InlineData(null, "abc", "not in the registry any more")]
    [InlineData(null, "0123456789012345678901234567890123456/..", "not in the registry any more")]
    public async Task A_file_needs_settings_or_the_hash_of_a_stored_one(string? text, string? hash, string reason) =>
        (await _cluster.RefusalOfAsync(DryRun() with { Files = [new("a.service", text, hash)] })).Says(reason);

    [Fact]
    public async Task A_file_may_be_given_twice() =>
        Assert.Single((await _cluster.PlanAsync(DryRun(("a", Text("v")), ("a", Text("v"))))).Steps);

    [Fact]
    public async Task A_secret_is_deployed_alone_and_only_with_a_stored_value()
    {
        _cluster.SetSecret("pw", "k-1");

        (await _cluster.RefusalOfAsync(DryRun(("a", Text("v"))) with { Secret = new("pw", "k-1") })).Says("either files or a secret");
        (await _cluster.RefusalOfAsync(DryRun() with { Secret = new("pw", "k-2") })).Says("not in the registry any more");
        (await _cluster.RefusalOfAsync(DryRun() with { Secret = new("gone", "k-1") })).Says("not in the registry any more");
    }

    [Fact]
    public async Task A_new_secret_excuses_a_global_unit_only_where_it_was_down()
    {
        _cluster.SetSecret("pw", "k-1", "k-2");
        var global = RunEverywhere("g", "Credential=pw\nCredentialVersion=pw:k-1");
        _cluster.Fail(global, on: "m2");

        var plan = await _cluster.PlanAsync(DryRun() with { Secret = new("pw", "k-2") });

        Assert.Equal(["m1", "m3"], plan.Steps.Where(step => !step.IsExcused).Select(step => step.Machine));
    }

    [Fact]
    public async Task An_application_needs_an_engine()
    {
        _cluster.ChangeMachines("m1 m2 m3", machine => machine with { IsEngineDisabled = true });

        (await _cluster.RefusalOfAsync(Whole(("a-web", Text("v"))))).Says("may be the engine");
    }

    [Theory]
    [InlineData("web@1", "keep only the template")]
    [InlineData("web@", "remove that of web@2.service")]
    public async Task A_count_does_not_mix_with_files_of_numbered_instances(string counted, string advice) =>
        (await _cluster.RefusalOfAsync(DryRun((counted, Text("v", "Instances=2")), ("web@2", Text("v"))))).Says(advice);

    [Theory]
    [InlineData("web@0")]
    [InlineData("web@3")]
    [InlineData("web@blue")]
    [InlineData("webmail@1")]
    public void A_peer_outside_the_count_is_not_created(string peer)
    {
        Job[] given = [Unit("web@", Text("v", "Instances=2")), Unit("side", Text("s", $"MachineOf={peer}.service"))];

        var (plan, _) = InstancePlan.For(given.ToDictionary(job => job.Name, job => job.Unit), _cluster.State);

        Assert.Equal(["web@1.service", "web@2.service"], plan.Files.Keys.Where(UnitName.IsInstance));
    }

    [Fact]
    public async Task One_unit_does_not_take_over_the_data_of_two()
    {
        _cluster.Run("a-one", Database("one"), on: "m1", app: "a");
        _cluster.Run("a-two", Database("two"), on: "m2", app: "a");

        (await _cluster.RefusalOfAsync(Whole(("a-both", Database("one two"))))).Says("first destroy a-one.service or a-two.service");
    }

    [Fact]
    public void A_halted_rename_blocks_its_old_unit_until_that_was_deployed_again()
    {
        var old = HaltRename();
        Renames.WhyUnfinished([old.Name], _cluster.Registry)!.Says("'fleetctl destroy pg.service' and 'fleetctl start db.service'");

        _cluster.AddDeployment(OperationPhase.Done, DeployStep.Replacing(old, "later"));

        Assert.Null(Renames.WhyUnfinished([old.Name], _cluster.Registry));
    }

    [Fact]
    public void A_rename_that_has_ended_before_its_removals_blocks_its_old_unit_too()
    {
        var old = HaltRename();
        var rename = _cluster.Registry.Deployments.Values.Last();
        var missed = new OperationReason(ReasonCode.Incomplete, "x does not have the new file");
        _cluster.Set(rename with { Progress = rename.Progress with { Phase = OperationPhase.Done, Error = missed } });

        Assert.NotNull(Renames.WhyUnfinished([old.Name], _cluster.Registry));
    }

    [Fact]
    public void A_halted_rename_does_not_block_a_later_unit_with_the_old_name()
    {
        var later = _cluster.Submit(HaltRename().Name, Database("other"));

        Assert.Null(Renames.WhyUnfinished([later.Name], _cluster.Registry));
    }

    [Fact]
    public async Task A_rename_is_not_undone_while_both_units_exist()
    {
        HaltRename();

        (await _cluster.RefusalOfAsync(DryRun(("db", Database())) with { Undoes = 1 })).Says("'fleetctl destroy db.service'");
    }

    [Fact]
    public async Task A_stand_in_does_not_take_the_name_of_another_unit()
    {
        _cluster.Run("web", Text("v1", "Surge=true"));
        _cluster.Run(StandIn.NameOf("web.service"), Text("other"));

        (await _cluster.RefusalOfAsync(DryRun(("web", Text("v2", "Surge=true"))))).Says("another unit has the name");
    }

    [Fact]
    public async Task An_extra_instance_does_not_take_the_memory_that_the_new_version_needs()
    {
        _cluster.Run("web@1", Text("v1", "MachineID=m1\nMemory=100M"));

        var request = DryRun(("web@", Text("v2", "MachineID=m1\nMemory=600M"))) with { IsSurge = true };

        (await _cluster.RefusalOfAsync(request)).Says("beside web@2.service");
    }

    [Fact]
    public async Task A_service_that_becomes_a_command_gets_no_extra_instance()
    {
        _cluster.Run("web@1", Text("v1"));

        var plan = await _cluster.PlanAsync(DryRun(("web@", Text("v2", "Once=true"))) with { IsSurge = true });

        Assert.Empty(plan.Surge ?? []);
    }

    [Fact]
    public async Task A_service_that_gains_a_timer_gets_no_extra_instance()
    {
        _cluster.Run("a-web", Text("v1", "Surge=true"), app: "a");

        var plan = await _cluster.PlanAsync(Whole(("a-web", Text("v2", "Surge=true")), ("a-web.timer", "[Timer]\nOnCalendar=daily\n")));

        Assert.Null(plan.StandIns);
    }

    [Fact]
    public async Task The_removal_of_a_timer_does_not_launch_a_service_that_is_not_deployed()
    {
        var service = _cluster.Run("a-purge", Text("p"), app: "a");
        _cluster.Set(service with { TargetState = TargetState.Loaded });
        _cluster.Run("a-purge.timer", "[Timer]\nOnCalendar=daily\n", app: "a");

        var plan = await _cluster.PlanAsync(DryRun() with { App = "a", Remove = ["a-purge.timer"] });

        Assert.Single(plan.Removals);
        Assert.Empty(plan.Steps);
    }

    [Fact]
    public async Task A_command_that_still_runs_is_awaited_by_the_next_deployment()
    {
        string text = Text("migrate", settings: "Type=oneshot\n");
        _cluster.Publish(_cluster.Run("migrate", text), "activating", "start");

        Assert.True(Assert.Single((await _cluster.PlanAsync(DryRun(("migrate", text)))).Steps).IsCheck);
    }

    [Theory]
    [InlineData("living", 21, false)]
    [InlineData("destroyed", 20, false)]
    [InlineData("destroyed", 21, true)]
    [InlineData("destroyed", 21, false, true)]
    public void Only_a_destroyed_application_loses_its_history_to_other_deployments(
        string app, int next, bool isForgotten, bool isOfPreview = false)
    {
        _cluster.Run("living-web", Text("v"), app: "living");
        var first = _cluster.AddDeployment(OperationPhase.Done);
        _cluster.Set(first with { Plan = first.Plan with { App = app } });
        _cluster.RecordResults();

        var later = first with { Number = next, Plan = first.Plan with { IsOfPreview = isOfPreview } };
        var expired = AppHistory.FindExpired(later, Deployment.Kept, _cluster.Registry);

        Assert.Equal(isForgotten, expired.Contains(1));
    }

    [Fact]
    public async Task A_prune_needs_the_whole_directory() =>
        (await _cluster.RefusalOfAsync(Whole(("a-web", Text("v"))) with { IsWhole = false })).Says("--prune needs");

    [Theory]
    [InlineData("b-web@1.service", "belongs to the application b")]
    [InlineData(null, "is null")]
    public async Task A_removal_must_name_a_unit_that_no_other_application_has(string? unit, string reason)
    {
        _cluster.Run("b-web@1", Text("v"), app: "b");

        (await _cluster.RefusalOfAsync(DryRun() with { App = "a", Remove = [unit!] })).Says(reason);
    }

    [Fact]
    public async Task A_new_unit_may_take_the_port_of_a_pruned_one()
    {
        _cluster.Run("a-old", Text("v", "Port=8000"), app: "a");

        Assert.Single((await _cluster.PlanAsync(Whole(("a-new", Text("v", "Port=8000"))))).Removals);
    }

    [Fact]
    public async Task A_count_may_stand_beside_a_named_instance() =>
        Assert.Equal(4, (await _cluster.PlanAsync(DryRun(("web@", Text("v", "Instances=2")), ("web@blue", Text("v"))))).Steps.Length);

    [Fact]
    public async Task A_lower_count_is_refused_for_a_sticky_instance()
    {
        _cluster.Run("db@1", Database());

        (await _cluster.RefusalOfAsync(DryRun(("db@", $"{Database()}Instances=0\n")))).Says("would lose its machine");
    }

    [Theory]
    [InlineData("Sticky=true", "Sticky=true", 1)]
    [InlineData("", "Sticky=true", 0)]
    [InlineData("Sticky=true", "Once=true", 0)]
    [InlineData("Sticky=true", "Global=true", 0)]
    [InlineData("Sticky=true\nOnce=true", "Sticky=true", 0)]
    public void Only_a_sticky_service_is_renamed_and_only_to_a_service(string before, string after, int count)
    {
        var old = _cluster.Run("db", Text("db", before, "StateDirectory=db\n"));

        var (renames, _) = Renames.Find([old], [Unit("pg", Text("db", after, "StateDirectory=db\n"))], _cluster.Registry);

        Assert.Equal(count, renames.Count);
    }

    [Theory]
    [InlineData("shared", false)]
    [InlineData("other", true)]
    public void A_volume_that_a_remaining_service_uses_too_suggests_no_rename(string volumeOfRemaining, bool isRefused)
    {
        var old = _cluster.Run("db", Container("Volume=own:/d\nVolume=shared:/s", "Sticky=true"));
        var remaining = _cluster.Run("web", Container($"Volume={volumeOfRemaining}:/s"));

        var (renames, refusal) = Renames.Find([old], [remaining, Unit("mail", Container("Volume=shared:/s"))], _cluster.Registry);

        Assert.Empty(renames);
        Assert.Equal(isRefused, refusal is not null);
    }

    [Fact]
    public void A_reader_of_a_volume_is_no_successor()
    {
        var old = _cluster.Run("db", Container("Volume=data:/d", "Sticky=true"));

        Assert.Empty(Renames.Find([old], [Unit("viewer", Container("Volume=data:/d:ro"))], _cluster.Registry).Renames);
    }

    [Fact]
    public void Renamed_instances_with_one_directory_keep_their_numbers_or_take_free_ones()
    {
        Job[] old = [_cluster.Run("db@2", Database()), _cluster.Run("db@7", Database()), _cluster.Run("db@8", Database())];

        var (renames, _) = Renames.Find(old, [.. "123".Select(number => Unit($"pg@{number}", Database()))], _cluster.Registry);

        Assert.Equal(["pg@2.service", "pg@1.service", "pg@3.service"], renames.Select(rename => rename.New.Name));
    }

    [Theory]
    [InlineData("other.service", null)]
    [InlineData("db.service", 1)]
    public void Neither_a_rollback_nor_a_deployment_of_other_units_ends_a_halted_rename(string unit, int? undoes)
    {
        var old = HaltRename();
        var later = _cluster.AddDeployment(OperationPhase.Done, DeployStep.Replacing(old, "later") with { Unit = unit });
        _cluster.Set(later with { Plan = later.Plan with { Undoes = undoes } });

        Assert.NotNull(Renames.WhyUnfinished([old.Name], _cluster.Registry));
        Assert.Null(Renames.WhyUnfinished(["other.service"], _cluster.Registry));
    }

    [Fact]
    public void A_unit_is_superseded_only_while_it_is_unloaded_and_has_its_successor()
    {
        var old = HaltRename();
        Assert.Equal([old.Name], Renames.FindSuperseded(_cluster.Registry));

        _cluster.Set(old with { TargetState = TargetState.Launched });
        Assert.Empty(Renames.FindSuperseded(_cluster.Registry));

        _cluster.Set(old);
        _cluster.Destroy("pg");
        Assert.Empty(Renames.FindSuperseded(_cluster.Registry));
    }

    [Theory]
    [InlineData("a", "a")]
    [InlineData("b", null)]
    [InlineData(null, null)]
    public void A_change_enters_the_history_of_an_application_only_if_that_has_all_its_units(string? second, string? owner)
    {
        string[] units = [_cluster.Run("one", Text("v"), app: "a").Name, _cluster.Run("two", Text("v"), app: second).Name];

        Assert.Equal(owner, AppHistory.FindOwner(units, _cluster.Registry));
    }

    [Fact]
    public async Task A_unit_starts_just_before_the_first_job_that_needs_it()
    {
        var request = DryRun(
            ("app", Text("v")),
            ("fill", Text("j", "Once=true", "[Unit]\nAfter=migrate.service search.service store.service\n")),
            ("migrate", Text("j", "Once=true", "[Unit]\nWants=store.service\n")),
            ("search", Text("v")),
            ("store", Text("v")));

        var steps = (await _cluster.PlanAsync(request)).Steps;

        Assert.Equal(["store", "migrate", "search", "fill", "app"], steps.Select(step => UnitName.Prefix(step.Unit)));
        Assert.Distinct(steps.Select(step => step.Stage));
    }

    private static string Database(string directories = "db") => Text("db", "Sticky=true", $"StateDirectory={directories}\n");

    private static DeployRequest Whole(params (string, string)[] files) =>
        DryRun(files) with { App = "a", IsWhole = true, IsPruning = true };

    private Job RunEverywhere(string name, string demands)
    {
        var global = _cluster.Set(Unit(name, Text("g", $"Global=true\n{demands}")));
        Array.ForEach(["m1", "m2", "m3"], id => _cluster.Publish(global, "active", "running", id));
        return global;
    }

    /// <summary>Returns the old unit.</summary>
    private Job HaltRename()
    {
        var old = _cluster.Submit("db", Database());
        var next = _cluster.Run("pg", Database());
        var step = new DeployStep(next.Name, next.Unit.Hash, Healthy: [], TargetState.Launched, RunsOnce: false);
        _cluster.AddDeployment(OperationPhase.Halted, step with { Renames = new(old.Name, TargetState.Launched, "m1") });
        return old;
    }
}
