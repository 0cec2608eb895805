using Coreutil.Fleet.Applications;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Applications;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Tests.Fleet.Simulation.Applications;
using Coreutil.Tests.Fleet.Simulation.Reservations;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Apps;

// docs/internals/data-model.md. Each rule is asked when the history has forgotten the deployment that decides it.
public sealed class AppRecordTests : IDisposable
{
    private static readonly (string, string) _web = ("web", Text("v1"));
    private static readonly (string, string) _job = ("migrate", Text("migrate", "Once=true", "Type=oneshot\n"));

    private readonly ScriptedFleet _fleet = new() { KeptDeployments = 2 };
    private int _releases;

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData(false, 1)]
    [InlineData(true, 2)]
    public void A_pruned_job_runs_again_only_in_a_new_application(bool isDestroyed, int runs)
    {
        _fleet.Type(_fleet.Deploy("a", _web, _job));
        _fleet.Type(_fleet.Deploy("a", _web));
        Forget();
        _fleet.Type(isDestroyed ? "destroy --app a" : "apps");

        _fleet.Type(_fleet.Deploy("a", _web, _job));

        Assert.Equal(runs, _fleet.Runs.Count(run => run.Unit == "a-migrate.service"));
    }

    [Theory]
    [InlineData(false, 1)]
    [InlineData(true, 2)]
    public void An_application_that_a_rollback_has_emptied_keeps_its_runs_until_its_destroy(bool isDestroyed, int runs)
    {
        _fleet.Type(_fleet.Deploy("b", _web, _job));
        _fleet.Type("rollback --app b --prune");
        Forget();
        _fleet.Type(isDestroyed ? "destroy --app b" : "apps");

        _fleet.Type(_fleet.Deploy("b", _web, _job));

        Assert.Equal(runs, _fleet.Runs.Count(run => run.Unit == "b-migrate.service"));
    }

    [Fact]
    public void A_pruned_job_that_has_returned_runs_again_after_its_destroy()
    {
        _fleet.Type(_fleet.Deploy("a", _web, _job));
        _fleet.Type(_fleet.Deploy("a", _web));
        _fleet.Type(_fleet.Deploy("a", _web, _job));
        _fleet.Type("destroy a-migrate");

        _fleet.Type(_fleet.Deploy("a", _web, _job));

        Assert.Equal(2, _fleet.Runs.Count(run => run.Unit == "a-migrate.service"));
    }

    [Fact]
    public void An_instance_goes_with_its_file()
    {
        (string, string) template = ("worker@", Text("v1"));
        (string, string) first = ("worker@1", Text("v1"));
        _fleet.Type(_fleet.Deploy("a", template, first, ("worker@2", Text("v1"))));
        Forget();

        _fleet.Type(_fleet.Deploy("a", template, first));

        Assert.Equal(["a-worker@.service", "a-worker@1.service"], _fleet.Registry.Jobs.Keys);
    }

    [Fact]
    public void Run_knows_a_renamed_service_by_its_old_file()
    {
        _fleet.Type(_fleet.Deploy("a", ("db", Text("v1", settings: "StateDirectory=db\n"))));
        _fleet.Type(_fleet.Deploy("a", ("pg", Text("v2", settings: "StateDirectory=db\n"))));
        Forget();

        string old = _fleet.Write("a-db.service", Text("v1", settings: "StateDirectory=db\n"));

        _fleet.Expect(1, $"run {old}").Says("a second copy on the same data");
    }

    [Fact]
    public void A_rollback_does_not_reach_into_an_earlier_preview_of_the_same_name()
    {
        _fleet.KeptDeployments = Deployment.Kept;
        _fleet.Do(() => _fleet.Machines.ToList().ForEach(machine => machine.RunPreviewLoop()));
        _fleet.Type($"{_fleet.Deploy("pr", _web, ("worker", Text("v1")))} --expire 1h");
        _fleet.Type(_fleet.Deploy("pr", _web));
        _fleet.Type("destroy --app pr");
        _fleet.Type(_fleet.Deploy("pr", _web));

        _fleet.Expect(1, "rollback --app pr 2").Says("deployment 2 is of an earlier application named pr");
    }

    [Fact]
    public void A_rollback_brings_no_part_of_a_destroyed_application_back()
    {
        _fleet.Type(_fleet.Deploy("a", _web, ("worker", Text("v1"))));
        _fleet.Type(_fleet.Deploy("a", _web));
        _fleet.Type("destroy --app a");

        _fleet.Expect(1, "rollback --app a").Says("the application a was destroyed");

        Assert.Empty(_fleet.Registry.Jobs);
    }

    [Fact]
    public void Failed_deployments_do_not_push_the_running_release_out_of_the_history()
    {
        _fleet.Type(_fleet.Deploy("a", _web));
        _fleet.Type(_fleet.Deploy("a", ("web", Text("v2"))));
        for (int attempt = 0; attempt <= _fleet.KeptDeployments; attempt++)
        {
            _fleet.Expect(1, $"{_fleet.Deploy("a", ("web", Text("false")))} --timeout 20s");
        }

        _fleet.Type("rollback --app a 2");

        Assert.Equal("a-web=v1", _fleet.Programs());
    }

    [Fact]
    public void A_record_goes_with_the_history_of_its_destroyed_application()
    {
        _fleet.Type(_fleet.Deploy("old", _web));
        _fleet.Type("destroy --app old");

        Forget();

        Assert.Equal(["a"], _fleet.Registry.Apps.Keys);
    }

    [Fact]
    public void The_record_of_a_first_deployment_stays_while_its_command_writes()
    {
        var app = AppRecord.Create("a");
        var ticket = new Ticket("a deployment of a", Reservation.None) { Target = new("a") };
        var writing = RegistrySnapshot.Empty with { Tickets = RegistrySnapshot.Empty.Tickets.Add("id", ticket) };

        Assert.NotNull(AppResults.Tidy(app, writing));
        Assert.Null(AppResults.Tidy(app, RegistrySnapshot.Empty));
    }

    [Fact]
    public void A_record_does_not_grow_with_the_releases()
    {
        _fleet.Type(_fleet.Deploy("a", _web));
        Forget();
        int length = OperationJson.WriteApp(_fleet.Registry.Apps["a"])!.Length;

        Forget();

        Assert.Equal(length, OperationJson.WriteApp(_fleet.Registry.Apps["a"])!.Length);
    }

    // A registry of 0.7.0 has no records, and its plans name none.
    [Theory]
    [InlineData(null)]
    [InlineData("{damaged")]
    public void The_engine_makes_a_missing_record_from_the_history(string? stored)
    {
        _fleet.Type(_fleet.Deploy("a", _web, _job));
        _fleet.Type(_fleet.Deploy("a", _web));
        _fleet.Pass(5);
        var before = _fleet.Registry.Apps["a"];
        _fleet.Stops.Clear();

        var (store, key) = (_fleet.Store, _fleet.Paths.AppRecord("a"));
        _fleet.Do(cancel => stored is null ? store.DeleteAsync(key, new(), cancel) : store.SetAsync(key, stored, new(), cancel));
        _fleet.Pass(5);

        var after = _fleet.Registry.Apps["a"];
        Assert.Equal(before.Id, after.Id);
        Assert.Equal(before.PrunedRuns, after.PrunedRuns);
        Assert.Equal(before.GoodFiles, after.GoodFiles);
        Assert.Equal(["a-web.service"], after.Files.Keys);
        Assert.Empty(_fleet.Stops);
    }

    [Fact]
    public void The_history_keeps_what_no_record_has_yet_and_a_deployment_that_has_left_units_between_two_files()
    {
        var cluster = new SketchedCluster();
        var job = cluster.Run("web", Text("v2"));
        var step = DeployStep.Replacing(SketchedCluster.Unit("web", Text("v1")), job.Unit.Hash);
        var done = cluster.AddDeployment(OperationPhase.Done);
        var halted = cluster.AddDeployment(OperationPhase.Halted, step);
        Assert.False(AppRecords.MayForget(done, cluster.Registry));

        cluster.RecordResults();

        Assert.Equal((true, false), (AppRecords.MayForget(done, cluster.Registry), AppRecords.MayForget(halted, cluster.Registry)));
        Assert.Equal([halted.Number], AppResults.Tidy(cluster.Registry.Apps[""], cluster.Registry)!.Halted);
        cluster.Set(job with { Unit = SketchedCluster.Unit("web", Text("v1")).Unit });
        Assert.Empty(AppResults.Tidy(cluster.Registry.Apps[""], cluster.Registry)!.Halted);
    }

    /// <summary>Releases another unit of the application a, until the history has nothing else.</summary>
    private void Forget()
    {
        int last = _fleet.Registry.Deployments.Keys.Last();
        for (int count = 0; count <= _fleet.KeptDeployments; count++)
        {
            _fleet.Type($"deploy --wait 0s --app a {_fleet.Write("other.service", Text($"v{++_releases}"))}");
        }

        _fleet.Pass(5);
        Assert.True(_fleet.Registry.Deployments.Keys.First() > last);
    }
}
