using Coreutil.Fleet.Api;
using Coreutil.Fleet.Data.Requests;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Registry.Data;
using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;

namespace Coreutil.Tests.Fleet.Api;

// docs/reference/fleet-api.md: the routes below x-data.
public sealed class RegistryDataTests
{
    private static readonly DataRequest _move = new("1", DataRunKind.Move, "db.service") { MachineId = "m3" };
    private readonly SketchedCluster _fleet = new();
    private readonly RegistryData _api;

    public RegistryDataTests()
    {
        _fleet.Add("db", Service("Backup=vault", "db wal"), on: "m2");
        _api = new(_fleet.Writer, _ => Task.FromResult(_fleet.Registry with { Tickets = _fleet.Written.Tickets }), _fleet.Time)
        {
            HasFilesAsync = (machineId, place, _) => Task.FromResult<bool?>((machineId, place.Name) == ("m3", "db")),
        };
    }

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("", DataRunKind.Backup, null, null, "an id has")]
    [InlineData("a/b", DataRunKind.Backup, null, null, "an id has")]
    [InlineData("a-b", (DataRunKind)9, null, null, "the kind must be")]
    [InlineData("1", DataRunKind.Restore, "abc", null, "not the ID of a snapshot")]
    [InlineData("1", DataRunKind.Move, "0123abcd", null, "takes a snapshot")]
    [InlineData("1", DataRunKind.Move, null, "other.service", "takes a source")]
    [InlineData("1", DataRunKind.Move, null, null, "needs machineId or leave")]
    [InlineData("1", DataRunKind.Restore, null, "../cluster", "invalid unit")]
    [InlineData("1", DataRunKind.Backup, "0123abcd", null, "takes a snapshot")]
    [InlineData("1", DataRunKind.Verify, null, "other.service", "takes a source")]
    public async Task A_malformed_request_is_refused(string id, DataRunKind kind, string? snapshot, string? source, string reason) =>
        await FailsAsync(_api.BeginDataRunAsync(new(id, kind, "db.service") { Snapshot = snapshot, Source = source }, Cancel), reason);

    [Fact]
    public async Task No_run_begins_without_an_engine()
    {
        _fleet.ChangeMachines("m1 m2 m3", machine => machine with { IsEngineDisabled = true });

        await FailsAsync(_api.BeginDataRunAsync(_move with { Kind = DataRunKind.Backup }, Cancel), "engine");
    }

    [Fact]
    public async Task A_repeated_request_gets_its_result_and_begins_nothing()
    {
        _fleet.Keep(_fleet.Begin(_move).End("the disk is full"));

        Assert.Equal("the disk is full", (await _api.BeginDataRunAsync(_move, Cancel)).Error);
        Assert.Empty(_fleet.Written.Backups);
    }

    [Fact]
    public async Task A_request_does_not_join_a_run_that_does_something_else()
    {
        var restore = _move with { Kind = DataRunKind.Restore };
        _fleet.Begin(restore with { Id = "first" });

        await IsBusyAsync(_move);
        await IsBusyAsync(restore with { MachineId = "m1" });
        await IsBusyAsync(restore with { Snapshot = "0123abcd" });
        await IsBusyAsync(restore with { Source = "other.service" });
        await IsBusyAsync(restore with { IsForced = true });
    }

    [Fact]
    public async Task A_backup_does_not_join_one_that_has_begun_before_it()
    {
        _fleet.Begin(new("first", DataRunKind.Backup, "db.service"));

        await IsBusyAsync(new("second", DataRunKind.Backup, "db.service"));
    }

    [Fact]
    public async Task A_move_waits_for_the_backup_of_a_tied_unit_and_its_dry_run_does_not()
    {
        _fleet.Add("cache", Service("Backup=vault\nMachineOf=db.service", "cache"), on: "m2");
        _fleet.Begin(new("first", DataRunKind.Backup, "cache.service"));

        await IsBusyAsync(_move);
        Assert.Equal("m3", (await _api.BeginDataRunAsync(_move with { IsDryRun = true }, Cancel)).To);
        Assert.Empty(_fleet.Written.Backups);
    }

    [Fact]
    public async Task Of_two_requests_at_one_moment_only_the_first_begins()
    {
        await _api.BeginDataRunAsync(_move, Cancel);

        await IsBusyAsync(_move with { Id = "second", MachineId = "m1" });
        Assert.Equal("m3", _fleet.Written.Backups["db.service"].Run!.To);
    }

    [Theory]
    [InlineData(DataAction.Switch, 0)]
    [InlineData(DataAction.Download, 7)]
    public async Task An_abort_fails_during_the_switch_and_on_an_outdated_record(DataAction step, int revision)
    {
        _fleet.Keep(_fleet.Begin(_move, step) with { Revision = revision });

        await FailsAsync(_api.AbortDataRunAsync("db.service", Cancel), "try again");
        Assert.Empty(_fleet.Written.Backups);
    }

    [Theory]
    [InlineData(null, false, "either machineId or isEmpty")]
    [InlineData("m3", true, "either machineId or isEmpty")]
    [InlineData("m1", false, "m1 has no files in state:db")]
    public async Task A_choice_leads_to_no_empty_start_by_accident(string? machineId, bool isEmpty, string reason) =>
        await FailsAsync(_api.UseDataAsync(new("db.service", machineId, isEmpty, IsForced: true), Cancel), reason);

    [Fact]
    public async Task A_forced_choice_warns_of_the_directory_that_was_not_copied()
    {
        await Task.WhenAll(_fleet.State.Data.Records.Select(StoreAsync));

        var result = await _api.UseDataAsync(new("db.service", "m3", IsForced: true), Cancel);

        Assert.Equal(["m3 has no files in state:wal"], result.Warnings);
    }

    [Fact]
    public async Task A_choice_fails_if_only_one_of_its_records_was_written()
    {
        await StoreAsync(_fleet.State.Data.Records.First());

        await FailsAsync(_api.UseDataAsync(new("db.service", "m3", IsForced: true), Cancel), "keeps changing");
    }

    [Fact]
    public async Task A_unit_is_not_another_source_to_itself()
    {
        var run = await _api.BeginDataRunAsync(new("1", DataRunKind.Restore, "db.service") { Source = "db.service" }, Cancel);

        Assert.Null(run.Request.Source);
    }

    [Fact]
    public async Task A_move_with_nothing_to_do_leaves_the_record_alone()
    {
        Assert.True((await _api.BeginDataRunAsync(_move with { MachineId = "m2" }, Cancel)).IsOver);
        Assert.Empty(_fleet.Written.Backups);
    }

    [Fact]
    public async Task An_aborted_backup_does_not_begin_again_at_once()
    {
        _fleet.Keep(_fleet.Begin(_move with { Kind = DataRunKind.Backup }) with { OwedSince = _fleet.Now });

        await _api.AbortDataRunAsync("db.service", Cancel);

        var next = BackupTimes.FindNext(_fleet["db"].Application.Backup!, _fleet.Written.Backups["db.service"]);
        Assert.Equal(_fleet.Now.AddMinutes(1), next);
    }

    [Fact]
    public async Task Only_the_forgotten_copies_are_reported()
    {
        _fleet.Unload("db");
        _fleet.Choose("db", "m3");
        await Task.WhenAll(_fleet.State.Data.Records.Select(StoreAsync));

        var forgotten = await _api.ForgetDataAsync(new("db.service", "m2"), Cancel);

        Assert.Equal(["state:db m2", "state:wal m2"], forgotten.Select(copy => $"{copy.Data} {copy.MachineId}"));
    }

    private Task<ulong> StoreAsync(DataRecord record) => _fleet.Writer.ChangeDataAsync(new(record.Place, null, record), Cancel);

    private async Task IsBusyAsync(DataRequest request) =>
        Assert.True((await Assert.ThrowsAsync<FleetApiException>(() => _api.BeginDataRunAsync(request, Cancel))).IsBusy);

    private async Task FailsAsync(Task call, string reason)
    {
        var failure = Assert.ThrowsAsync<FleetApiException>(() => call);
        await _fleet.Time.PassUntilAsync(failure, TimeSpan.FromSeconds(1));
        Says(reason, (await failure).Message);
    }
}
