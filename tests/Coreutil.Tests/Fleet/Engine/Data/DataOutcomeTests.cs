using Coreutil.Fleet.Data.Runs;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Tests.Fleet.Backups;
using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;

namespace Coreutil.Tests.Fleet.Engine.Data;

// docs/reference/data-backups.md: what the registry keeps of each step of a run.
public sealed class DataOutcomeTests
{
    private static readonly DataRequest _move = new("1", DataRunKind.Move, "db.service") { MachineId = "m3" };
    private static readonly DataSnapshot _snapshot = ScriptedRestic.Snapshot(1);
    private readonly SketchedCluster _fleet = new();

    public DataOutcomeTests() => _fleet.Add("db", Service("Backup=vault", "db wal"), on: "m2");

    [Theory]
    [InlineData(DataAction.Backup)]
    [InlineData(DataAction.FinalBackup)]
    public void A_snapshot_ends_the_failures_and_keeps_its_warnings(DataAction action)
    {
        var failing = _fleet.Begin(_move, action) with { Error = "empty", Fault = DataFault.NoFiles, Failures = 3, OwedSince = _fleet.Now };

        var record = Finish(failing, new() { Snapshot = _snapshot, Warnings = ["local"] });

        Assert.True(record is { Error: null, Fault: DataFault.Other, Failures: 0, OwedSince: null, Warnings: ["local"] });
        Assert.Equal(_fleet.Now, record.LastSuccess);
    }

    [Theory]
    [InlineData(DataRunKind.Move, DataAction.Backup, false, null)]
    [InlineData(DataRunKind.Verify, DataAction.Verify, true, null)]
    [InlineData(DataRunKind.Restore, DataAction.Download, false, "no room")]
    public void A_step_that_saves_nothing_leaves_the_state_of_the_backups(DataRunKind kind, DataAction action, bool hasRead, string? error)
    {
        var failing = _fleet.Begin(_move with { Kind = kind }, action) with { Error = "away", Snapshots = [_snapshot] };

        var record = Finish(failing, new(error) { Snapshot = hasRead ? _snapshot : null });

        Assert.True(record is { Error: "away", LastSuccess: null, Snapshots.Length: 1 });
    }

    [Fact]
    public void The_snapshot_of_a_tied_unit_goes_into_its_own_record_before_the_step_ends()
    {
        _fleet.Add("album", Service("Backup=vault\nMachineOf=db.service", "album"), on: "m2");
        var restore = _fleet.Begin(_move with { Kind = DataRunKind.Restore }, at: DataAction.Backup);

        var records = OutcomeOf(restore).ListRecords(new() { Snapshot = _snapshot, Snapshots = [_snapshot] });

        Assert.Equal([("album.service", 1), ("db.service", 0)], records.Select(record => (record.Unit, record.Snapshots.Length)));
    }

    [Theory]
    [InlineData(DataRunKind.Backup, DataAction.Prepare, "")]
    [InlineData(DataRunKind.Backup, DataAction.Backup, "Discard m2")]
    [InlineData(DataRunKind.Verify, DataAction.Verify, "Discard m2")]
    [InlineData(DataRunKind.Move, DataAction.Download, "Discard m2, Discard m3")]
    public void A_failure_cleans_each_machine_that_has_begun_to_write(DataRunKind kind, DataAction action, string chores) =>
        Assert.Equal(chores, ChoresOf(Finish(_fleet.Begin(_move with { Kind = kind }, action), new("failed"))));

    [Fact]
    public void A_new_chore_displaces_none_of_another_kind_or_unit()
    {
        var bar = new DataStep("0", DataAction.Supersede, "db.service", "m2", []);
        var record = _fleet.Begin(_move, at: DataAction.Backup).WithChores([bar, bar, bar with { Unit = "album.service" }]);

        Assert.Equal("Supersede m2, Supersede m2, Discard m2", ChoresOf(record.End("failed")));
    }

    [Theory]
    [InlineData(DataAction.Switch, "m2", "Supersede m2")]
    [InlineData(DataAction.Install, "m2", "")]
    [InlineData(DataAction.Switch, "m3", "")]
    [InlineData(DataAction.Switch, "old@m3", "")]
    public void Only_the_switch_to_another_machine_bars_the_old_copy(DataAction action, string from, string chores)
    {
        var record = _fleet.Begin(_move, action);

        Assert.Equal(chores, ChoresOf(Finish(record with { Run = record.Run! with { From = from } }, new())));
    }

    [Fact]
    public void Each_moved_directory_is_strict_and_belongs_to_its_application_before_the_unit_starts()
    {
        _fleet.Set(_fleet["db"] with { App = "shop" });

        var arrived = SwitchedUses().Where(use => use.Machine == "m3").Select(use => $"{use.Role} {use.IsStrict} {use.App}");

        Assert.Equal(["Owner True shop", "Owner True shop"], arrived);
    }

    [Theory]
    [InlineData("db.service", "m1", DataRole.Owner, DataStanding.BegunEmpty, DataStanding.Older)]
    [InlineData("other.service", "m1", DataRole.Owner, DataStanding.Current, DataStanding.Current)]
    [InlineData("other.service", "m2", DataRole.NonOwner, DataStanding.Current, DataStanding.Older)]
    [InlineData("other.service", "m3", DataRole.NonOwner, DataStanding.Older, DataStanding.Current)]
    [InlineData("other.service", "m3", DataRole.Owner, DataStanding.Older, DataStanding.Older)]
    public void The_switch_settles_all_copies_but_those_of_other_services(
        string unit, string machineId, DataRole role, DataStanding before, DataStanding after)
    {
        _fleet.RecordUse("state:db", new DataUse(machineId, unit, before, role, default));

        Assert.Equal(after, SwitchedUses().Single(use => use.Unit == unit && use.Machine == machineId).Standing);
    }

    [Fact]
    public void A_record_keeps_its_last_three_runs()
    {
        var begun = _fleet.Begin(_move);

        var record = Enumerable.Range(1, 4).Aggregate(begun, (last, number) => (last with { Run = begun.Run }).End($"{number}"));

        Assert.Equal(["4", "3", "2"], record.Ended.Select(run => run.Error));
    }

    [Fact]
    public void A_record_with_a_gap_or_without_a_present_step_is_damaged()
    {
        var record = _fleet.Begin(_move);
        var run = record.Run!;
        BackupRecord[] damaged =
        [
            record with { Snapshots = [null!] },
            record with { Chores = [null!] },
            record with { Ended = [null!] },
            record with { Run = run with { Done = -1 } },
            record with { Run = run with { Done = run.Steps.Length } },
            record with { Run = run with { Steps = [null!] } },
            record with { Run = run with { Units = [null!] } },
            record with { Run = run with { Healthy = [null!] } },
        ];

        Assert.All(damaged, one => Assert.False(one.IsWhole));
    }

    private static string ChoresOf(BackupRecord record) => string.Join(", ", record.Chores.Select(one => $"{one.Action} {one.Machine}"));

    private DataOutcome OutcomeOf(BackupRecord record) => new(record, _fleet.State, _ => null, _fleet.Now);

    private BackupRecord Finish(BackupRecord record, DataResult result) => Assert.Single(OutcomeOf(record).ListRecords(result));

    private IEnumerable<DataUse> SwitchedUses() =>
        OutcomeOf(_fleet.Begin(_move, at: DataAction.Switch)).ListSwitches().SelectMany(change => change.Wanted!.Uses);
}
