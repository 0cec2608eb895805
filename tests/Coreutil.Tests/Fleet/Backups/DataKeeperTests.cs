using Coreutil.Fleet.Backups;
using Coreutil.Fleet.Data.Runs;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;
using static Coreutil.Tests.Fleet.SketchedCluster;

namespace Coreutil.Tests.Fleet.Backups;

// docs/reference/data-backups.md: what a machine checks before it touches the files.
public sealed class DataKeeperTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("keeper").FullName;
    private readonly List<(string Unit, IEnumerable<NamedData> Data)> _loaded = [];
    private readonly SteppedTime _time = new();
    private readonly Worker _worker = new();
    private readonly TaskCompletionSource _woken = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly CopyBars _bars;
    private readonly DataKeeper _keeper;

    public DataKeeperTests()
    {
        _bars = new(_directory);
        _keeper = new(_worker, _bars, () => _loaded, _time) { Guard = new(_worker, _directory), Found = new(_worker, _directory) };
    }

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Theory]
    [InlineData(DataAction.FinalBackup, "state:db", true, "is still loaded")]
    [InlineData(DataAction.Install, "state:db/wal", true, "is still loaded")]
    [InlineData(DataAction.Install, "state:db", false, "^$")]
    [InlineData(DataAction.Install, "state:other", true, "^$")]
    public async Task Data_does_not_move_beside_a_unit_that_can_write_it(DataAction action, string data, bool isWritable, string error)
    {
        Load(data, isWritable);

        Assert.Matches(error, (await OrderAsync(action)).Result!.Error ?? "");
    }

    [Fact]
    public async Task An_installation_that_cannot_run_has_failed_and_bars_even_a_unit_without_backups()
    {
        _worker.Failure = new("the disk is full");

        var answer = await OrderAsync(DataAction.Install);

        Assert.True(answer is { IsReady: false, IsFinal: true, Result.Error: "the disk is full" });
        Assert.NotNull(_bars.Explain("db.service", hasBackup: false));
    }

    [Fact]
    public async Task A_superseded_copy_does_not_move_but_serves_a_unit_without_backups()
    {
        await OrderAsync(DataAction.Supersede);

        Assert.Matches("superseded", (await OrderAsync(DataAction.FinalBackup)).Result!.Error);
        Assert.Null(_bars.Explain("db.service", hasBackup: false));
    }

    [Theory]
    [InlineData(4, true)]
    [InlineData(6, false)]
    public async Task A_writer_is_excused_from_its_check_until_five_seconds_after_the_thaw(int seconds, bool isExcused)
    {
        Load("state:db", isWritable: true);
        _worker.HasFrozen = true;
        await OrderAsync(DataAction.Backup);
        Assert.Equal((true, false), (_keeper.IsExcused("user.service"), _keeper.IsExcused("other.service")));

        _worker.HasFrozen = false;
        _time.Advance(TimeSpan.FromSeconds(seconds));

        Assert.Equal(isExcused, _keeper.IsExcused("user.service"));
    }

    [Fact]
    public async Task A_stop_is_confirmed_only_when_its_last_unit_is_unloaded()
    {
        var stop = OrderOf(DataAction.Stop);
        stop = stop with { Task = stop.Task! with { Units = ["db.service", "user.service"] } };
        Load("state:other", isWritable: false);
        _loaded.Add(("unrelated.service", []));

        await FollowAsync(stop);
        Assert.Empty(_keeper.ListNotes());

        _loaded.RemoveAt(0);
        await FollowAsync(stop);
        Assert.True(_keeper.ListNotes()[stop.Name].IsReady);
    }

    [Fact]
    public async Task The_work_of_an_earlier_fleetd_and_of_a_withdrawn_order_ends_before_new_work_begins()
    {
        await OrderAsync(DataAction.Download);
        await OrderAsync(DataAction.Download);
        await OrderAsync(DataAction.Discard);

        Assert.Equal(["keep Download", "run Download", "keep Discard", "run Discard"], _worker.Calls);
        Assert.Single(_keeper.ListNotes());
    }

    [Fact]
    public async Task Work_that_is_slow_to_end_delays_no_pass_but_its_frozen_writers_and_new_work()
    {
        var ending = new TaskCompletionSource();
        Load("state:db", isWritable: true);
        _worker.HasFrozen = true;
        await OrderAsync(DataAction.Backup);
        _worker.Ending = ending.Task;

        var pass = FollowAsync(OrderOf(DataAction.Discard));
        await _time.PassAsync(TimeSpan.FromSeconds(1));
        await pass.Soon();
        await FollowAsync(OrderOf(DataAction.Discard)).Soon();
        Assert.True(_keeper.IsPaused("user.service"));
        Assert.Empty(_keeper.ListNotes());

        ending.SetResult();
        await _woken.Task.Soon();
        await OrderAsync(DataAction.Discard);
        Assert.Equal(["keep Discard", "run Discard user.service"], _worker.Calls[2..]);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_backup_pauses_a_unit_that_writes_any_of_its_directories(bool isForced)
    {
        var order = OrderOf(DataAction.Backup);
        _loaded.Add(("user.service", Unit("user", Service("", "own wal")).Requirements.Data));

        await FollowAsync(order with { Task = order.Task! with { Data = ["state:db", "state:wal"], IsForced = isForced } });

        Assert.Equal("run Backup user.service", _worker.Calls[^1]);
    }

    [Theory]
    [InlineData("db", "Backup=vault", true)]
    [InlineData("db", "Sticky=true", false)]
    [InlineData("other", "Backup=vault", false)]
    public async Task A_superseded_copy_bars_its_unit_and_says_so_for_one_pass(string unit, string demands, bool isBarred)
    {
        var job = Unit(unit, Service(demands));
        await OrderAsync(DataAction.Supersede);

        Assert.Equal(isBarred, _keeper.Bars(new(job.Name, job.Unit.Hash, TargetState.Launched), job.Application));
        Assert.Equal(isBarred, _keeper.ListNotes().GetValueOrDefault(job.Name) is { IsFinal: true, HasFailed: true });

        await FollowAsync();
        Assert.Empty(_keeper.ListNotes());
    }

    private static Preparation OrderOf(DataAction action) => DataTasks.OrderOf(step: new("1", action, "db.service", "m1", ["state:db"]));

    private Task FollowAsync(params Preparation[] orders)
    {
        var assignment = new Assignment(IsStandby: false, []) { Preparations = [.. orders] };
        var woken = orders is [{ Task.Action: DataAction.Discard }] ? _woken : null;
        return _keeper.FollowAsync(assignment, () => woken?.TrySetResult(), TestContext.Current.CancellationToken);
    }

    private void Load(string data, bool isWritable) =>
        _loaded.Add(("user.service", [new("Volume", data, DataPlace.Parse(data)) { IsWritable = isWritable }]));

    private async Task<SupplyNote> OrderAsync(DataAction action)
    {
        var order = OrderOf(action);
        await FollowAsync(order);
        return _keeper.ListNotes()[order.Name];
    }

    private sealed class Worker : IDataWorker
    {
        public IOException? Failure { get; set; }

        public List<string> Calls { get; } = [];

        public Task Ending { get; set; } = Task.CompletedTask;

        public bool HasFrozen { get; set; }

        public Task<DataResult> RunAsync(DataTask task, string[] writers, CancellationToken cancel)
        {
            Calls.Add(string.Join(' ', writers.Prepend($"run {task.Action}")));
            return Failure is null ? Task.FromResult(new DataResult()) : throw Failure;
        }

        public Task<PlaceSight?> LookAsync(DataPlace place, CancellationToken cancel) => Task.FromResult<PlaceSight?>(null);

        public Task SyncAsync(DataPlace[] places, CancellationToken cancel) => Task.CompletedTask;

        public bool IsPausing(DataTask task) => HasFrozen;

        public Task KeepAsync(IEnumerable<DataTask> tasks, CancellationToken cancel)
        {
            Calls.Add($"keep {string.Join(' ', tasks.Select(task => task.Action))}");
            return Ending;
        }
    }
}
