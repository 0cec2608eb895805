using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Recovery;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Registry.Records;
using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;

namespace Coreutil.Tests.Fleet.Registry;

// docs/internals/formats.md: a late writer changes no record, and a damaged record stops no engine.
public sealed class OperationRecordTests
{
    private static readonly Operation _operation = new("1", new(OperationKind.Restart), OperationPhase.Running, [], [], default);
    private readonly SketchedCluster _fleet = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private EtcdRegistry Writer => _fleet.Writer;

    [Fact]
    public async Task Neither_a_late_engine_nor_a_repeated_request_revives_an_aborted_operation()
    {
        await Writer.BeginOperationAsync(_operation, [], Cancel);
        await Writer.ChangeOperationAsync(_operation.Halt(new(ReasonCode.Conflict, "aborted")), Cancel);

        await Writer.ChangeOperationAsync(_operation, Cancel);
        await Writer.BeginOperationAsync(_operation, [], Cancel);

        Assert.False(_fleet.Written.Operations["1"].IsOpen);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_late_engine_overwrites_neither_an_undrain_nor_a_new_drain(bool isUndrained)
    {
        var seen = new Drain(StopLimits.Default);
        var present = isUndrained ? null : new Drain(StopLimits.Default with { MaxUnavailable = 2 });
        await Writer.SetDrainAsync("m1", present, Cancel);

        await Writer.ChangeDrainAsync("m1", seen, seen with { Failure = "too slow" }, Cancel);

        Assert.Equal(present, _fleet.Written.Drains.GetValueOrDefault("m1"));
    }

    [Fact]
    public async Task An_expired_proposal_stops_no_unit()
    {
        var proposal = new Restart("1", "a.service", "m1", StopLimits.Default, RestartStage.Proposed, ["a.service"], []);

        await Writer.ChangeRestartAsync(proposal, proposal with { Stage = RestartStage.Stopping }, Cancel);

        Assert.Empty(_fleet.Written.Restarts);
    }

    [Fact]
    public async Task A_deployment_launches_no_unit_that_was_unloaded_meanwhile()
    {
        await Writer.SetTargetStateAsync("a.service", TargetState.Inactive, Cancel);

        await Writer.SwapTargetStateAsync("a.service", TargetState.Loaded, TargetState.Launched, Cancel);

        Assert.Equal("inactive", _fleet.Store[_fleet.Paths.TargetState("a.service")]);
    }

    [Fact]
    public async Task A_rollback_does_not_replace_a_later_run_of_a_job()
    {
        await Writer.CreateJobAsync("a.service", new(new string('a', 40), "[Service]\n"), TargetState.Launched, Cancel);
        await _fleet.Store.SetAsync(_fleet.Paths.Runs("a.service"), "later", new(), Cancel);

        await Writer.BeginRunsAsync("a.service", "pruned", Cancel);

        Assert.Equal("later", _fleet.Store[_fleet.Paths.Runs("a.service")]);
    }

    [Fact]
    public async Task An_operation_with_a_gap_counts_as_none()
    {
        Operation[] all =
        [
            _operation,
            _operation with { Id = "2", Pending = [new(StepAction.Stop, [])] },
            _operation with { Id = "3", Finished = [new(StepAction.Stop, [null!])] },
            _operation with { Id = "4", Request = _operation.Request with { Units = [null!] } },
            _operation with { Id = "5", Request = _operation.Request with { Files = [null!] } },
        ];

        await Task.WhenAll(all.Select(one => Writer.BeginOperationAsync(one, [], Cancel)));

        Assert.Equal(["1"], _fleet.Written.Operations.Keys);
    }

    [Fact]
    public void A_damaged_record_of_backups_counts_as_none()
    {
        var whole = BeginMove(DataAction.Stop);
        var run = whole.Run!;
        BackupRecord[] damaged =
        [
            whole with { Unit = "other.service" },
            whole with { Snapshots = [null!] },
            whole with { Chores = [null!] },
            whole with { Run = run with { Done = -1 } },
            whole with { Run = run with { Done = run.Steps.Length } },
            whole with { Run = run with { Steps = [.. run.Steps, null!] } },
            whole with { Ended = [run with { Healthy = [null!] }] },
        ];

        Assert.All(damaged, record => Assert.Null(OperationJson.ReadBackup("db.service", OperationJson.WriteBackup(record))));
    }

    [Theory]
    [InlineData("""{"fired":[null],"pending":[]}""")]
    [InlineData("""{"fired":[],"pending":[null]}""")]
    public void A_ledger_with_a_gap_counts_as_empty(string text) => Assert.Same(AlertLedger.Empty, OperationJson.ReadLedger(text));

    [Theory]
    [InlineData(DataAction.Install, false)]
    [InlineData(DataAction.Switch, true)]
    public async Task A_restored_cluster_finishes_only_a_move_that_has_begun_its_switch(DataAction step, bool continues)
    {
        await Writer.ChangeBackupAsync(BeginMove(step), Cancel);
        await Writer.BeginOperationAsync(_operation, [], Cancel);
        var restored = new RestoredRegistry(_fleet.Store, _fleet.Paths);

        await restored.ReadAsync(Cancel);
        await restored.HandOverAsync("m1", Cancel);

        Assert.Equal(continues, _fleet.Written.Backups["db.service"].Run is not null);
        Assert.Empty(_fleet.Written.Operations);
    }

    private BackupRecord BeginMove(DataAction at)
    {
        _fleet.Add("db", Service("Backup=vault"), on: "m2");
        return _fleet.Begin(new("1", DataRunKind.Move, "db.service") { MachineId = "m3" }, at);
    }
}
