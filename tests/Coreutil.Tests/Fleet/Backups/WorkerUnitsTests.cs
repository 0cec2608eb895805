using Coreutil.Fleet.Backups;
using Coreutil.Fleet.Backups.Work;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Tests.Shared.Fleet;

namespace Coreutil.Tests.Fleet.Backups;

// docs/reference/data-backups.md. The test takes the place of the task's process.
public sealed class WorkerUnitsTests : IDisposable
{
    private static readonly DataTask _backup = new("1", DataAction.Backup, "db.service", ["state:db"]) { Pause = TimeSpan.FromSeconds(1) };

    private readonly string _directory = Directory.CreateTempSubdirectory("tasks").FullName;
    private readonly SteppedTime _time = new();
    private readonly MemoryUnitManager _manager;
    private readonly WorkerUnits _worker;
    private string _engine = "echo local 3 /volumes/nfs";

    public WorkerUnitsTests()
    {
        _manager = new(_time);
        _worker = new(_manager, _directory, _directory, _time)
        {
            ReadSecret = (_, _) => Task.FromResult<byte[]?>(null),
            FindGroup = (unit, _) => Task.FromResult<string?>(unit == "hidden" ? throw new IOException("no cgroup") : $"/{unit}"),
            UseEngine = () => new(ContainerEngine.Docker, ["sh", "-c", _engine]),
        };
    }

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private WorkFolder Folder => new(Assert.Single(Directory.GetDirectories(_directory)));

    private string Unit => Path.GetFileName(Folder.Location);

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Theory]
    [InlineData("web", "/db /web", null)]
    [InlineData("hidden", "", "no cgroup")]
    public async Task The_order_has_all_writers_or_says_why_not(string writer, string groups, string? error)
    {
        await RunAsync(["db", writer], () => Folder.WriteResult(new()));

        var order = Folder.TakeOrder();
        Assert.Equal((groups, error), (string.Join(' ', order.Groups), order.FreezeError));
        Assert.Equal(["/var/lib/db"], order.Paths);
    }

    [Fact]
    public async Task A_task_that_dies_has_failed_and_its_unit_thaws_the_writers()
    {
        var result = await RunAsync(["db"], () => _manager.Become(Unit, "failed", "failed"));

        Assert.Matches("without a result", result.Error);
        Assert.Matches("ExecStopPost=.* --thaw", (await _manager.ReadLoadedUnitsAsync(Cancel))[Unit]);
    }

    [Fact]
    public async Task A_task_whose_start_is_queued_has_not_ended()
    {
        var running = _worker.RunAsync(_backup, [], Cancel);
        await _time.UntilAwaitedAsync(TimeSpan.FromMilliseconds(50));
        _manager.Become(Unit, "inactive", "dead", job: "start");

        _time.Advance(TimeSpan.FromSeconds(9));
        await _time.UntilAwaitedAsync(TimeSpan.FromMilliseconds(50));
        Folder.WriteResult(new());

        await _time.PassUntilAsync(running, TimeSpan.FromSeconds(1));
        Assert.Null((await running).Error);
    }

    [Fact]
    public async Task A_result_stays_without_a_second_run_until_its_order_is_withdrawn()
    {
        await _manager.LoadAsync("db.service", "[Service]\n", Cancel);
        await RunAsync([], () => Folder.WriteResult(new("full")));
        _manager.Become(Unit, "inactive", "dead");

        await _worker.KeepAsync([_backup], Cancel);
        Assert.Equal("full", (await _worker.RunAsync(_backup, [], Cancel).Soon()).Error);
        Assert.False(_manager.IsActive(Unit));

        await _worker.KeepAsync([], Cancel);
        Assert.Empty(Directory.GetDirectories(_directory));
        Assert.Equal(["db.service"], (await _manager.ReadLoadedUnitsAsync(Cancel)).Keys);
    }

    [Fact]
    public async Task No_task_starts_without_its_secret_or_on_a_volume_whose_files_are_elsewhere()
    {
        await Assert.ThrowsAsync<IOException>(() => _worker.RunAsync(_backup with { Secret = "unset" }, [], Cancel).Soon());
        await Assert.ThrowsAsync<IOException>(() => _worker.RunAsync(_backup with { Data = ["volume:nfs"] }, [], Cancel).Soon());

        Assert.Empty(_manager.Calls);
    }

    [Theory]
    [InlineData(DataAction.Download, true)]
    [InlineData(DataAction.Backup, false)]
    [InlineData(DataAction.Check, true)]
    public async Task Only_a_machine_that_receives_data_creates_its_volume(DataAction action, bool creates)
    {
        _engine = $"case $1 in create) : >{_directory}/created;; inspect) echo local 0 /my volumes/data;; esac";

        await RunAsync([], () => Folder.WriteResult(new()), _backup with { Action = action, Data = ["volume:data", "path:/srv/db"] });

        Assert.Equal(["/my volumes/data", "/srv/db"], Folder.TakeOrder().Paths);
        Assert.Equal(creates, File.Exists($"{_directory}/created"));
    }

    [Fact]
    public async Task A_restarted_fleetd_waits_for_the_task_that_still_runs()
    {
        using var killed = new CancellationTokenSource();
        _ = _worker.RunAsync(_backup, [], killed.Token);
        await _time.UntilAwaitedAsync(TimeSpan.FromMilliseconds(50));
        await killed.CancelAsync();

        await RunAsync([], () => Folder.WriteResult(new()));

        Assert.Single(_manager.Calls, call => call == $"Start {Unit}");
    }

    [Theory]
    [InlineData("echo plugin 0 /volumes/data")]
    [InlineData("echo local 0 unknown")]
    public async Task A_volume_needs_the_local_driver_and_a_path(string engine)
    {
        _engine = engine;

        await ScriptedRestic.FailsAsync(_worker.RunAsync(_backup with { Data = ["volume:data"] }, [], Cancel).Soon(), "a plain volume");
    }

    [Fact]
    public async Task An_order_is_private_and_vanishes_when_it_is_read()
    {
        await RunAsync([], () => Folder.WriteResult(new()));

        Folder.TakeOrder();

        Assert.Equal(Disk.Private, File.GetUnixFileMode(Folder.Location));
        Assert.Equal("result", Path.GetFileName(Assert.Single(Directory.GetFiles(Folder.Location))));
    }

    [Theory]
    [InlineData("1", "db.service", true)]
    [InlineData("2", "db.service", false)]
    [InlineData("1", "other.service", false)]
    public async Task A_task_keeps_its_unit_only_while_the_same_step_is_wanted(string id, string unit, bool isKept)
    {
        await RunAsync([], () => Folder.WriteResult(new()));

        await _worker.KeepAsync([_backup with { Id = id, Unit = unit }], Cancel);

        Assert.Equal(isKept ? 1 : 0, (await _manager.ReadLoadedUnitsAsync(Cancel)).Count);
    }

    private async Task<DataResult> RunAsync(string[] writers, Action end, DataTask? task = null)
    {
        var running = _worker.RunAsync(task ?? _backup, writers, Cancel);
        await _time.UntilAwaitedAsync(TimeSpan.FromMilliseconds(50));
        end();
        await _time.PassUntilAsync(running, TimeSpan.FromSeconds(1));
        return await running;
    }
}
