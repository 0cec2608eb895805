using Coreutil.Fleet.Data.Runs;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Scheduling;
using Coreutil.Tests.Fleet.Backups;
using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Engine.Data;

// docs/reference/data-backups.md: the jobs that a restored or chosen copy may lack.
public sealed class LostJobsTests
{
    private const string Needs = "[Unit]\nAfter=db@1.service\n";
    private readonly SketchedCluster _fleet = new();

    public LostJobsTests() => _fleet.Add("db@1", Service("Backup=vault"), on: "m2");

    private UnitRun LaterRun => new("m2", _fleet.Now.AddMinutes(1), RunResult.Succeeded);

    [Theory]
    [InlineData(-2, -1, false)]
    [InlineData(-1, 1, true)]
    [InlineData(1, null, true)]
    public void A_snapshot_lacks_each_job_that_had_not_ended(int start, int? end, bool isLost)
    {
        AddJob("", LaterRun with { Started = _fleet.Now.AddMinutes(start), Ended = _fleet.Now + (end * TimeSpan.FromMinutes(1)) });

        Assert.Equal(isLost, RestoreWarns());
    }

    [Theory]
    [InlineData("", false)]
    [InlineData("StateDirectory=db\n", true)]
    [InlineData(Needs, true)]
    [InlineData("[Unit]\nAfter=other.service db@1.service\n", true)]
    [InlineData("[X-Fleet]\nConnect=db:5432\n", true)]
    public void A_job_of_another_application_counts_if_it_reaches_the_data(string settings, bool isLost)
    {
        _fleet.Set(AddJob(settings, LaterRun) with { App = "other" });

        Assert.Equal(isLost, RestoreWarns());
    }

    [Theory]
    [InlineData(RunResult.Failed, false)]
    [InlineData(RunResult.Succeeded, true)]
    public void A_failed_or_skipped_job_has_no_work_to_lose(RunResult result, bool isSkipped)
    {
        AddJob("", LaterRun with { Result = result, IsSkipped = isSkipped });

        Assert.False(RestoreWarns());
    }

    [Theory]
    [InlineData(Needs, null, true)]
    [InlineData("", null, false)]
    [InlineData(Needs, "m2", false)]
    [InlineData(Needs, "m3", false)]
    public void The_only_copy_and_one_made_by_hand_lack_no_job(string settings, string? chosen, bool isLost)
    {
        AddJob(settings, LaterRun with { Started = _fleet.Now.AddMinutes(-1) });

        Assert.Equal(isLost, ChoiceWarns(chosen));
    }

    [Fact]
    public void An_older_copy_may_lack_any_job()
    {
        AddJob(Needs, LaterRun with { Started = _fleet.Now.AddMinutes(-1) });
        _fleet.Unload("db@1");
        _fleet.Choose("db@1", "m3");

        Assert.True(ChoiceWarns("m2"));
    }

    private Job AddJob(string settings, UnitRun run) =>
        _fleet.Set(_fleet.Add("migrate", Text("migrate", "Once=true", settings), on: "m2") with { Runs = new(run) });

    private bool ChoiceWarns(string? machineId) =>
        LostJobs.OfChoice("db@1.service", DataView.Of(_fleet["db@1"], _fleet.State), machineId, _fleet.State).Length > 0;

    private bool RestoreWarns()
    {
        var run = _fleet.Begin(new("1", DataRunKind.Restore, "db@1.service"), at: DataAction.Download).Run!;
        run.Steps[run.Done] = run.Current with { Result = new() { Snapshot = ScriptedRestic.Snapshot(1) with { Time = _fleet.Now } } };
        return LostJobs.OfRestore("db@1.service", run, _fleet.State).Length > 0;
    }
}
