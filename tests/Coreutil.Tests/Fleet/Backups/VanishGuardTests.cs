using Coreutil.Fleet.Backups;
using Coreutil.Fleet.Backups.Work;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Supplies;
using Coreutil.Tests.Shared.Fleet;

namespace Coreutil.Tests.Fleet.Backups;

// docs/reference/data.md, "Vanished data", on real directories.
public sealed class VanishGuardTests : IDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("vanish").FullName;
    private bool _isStoppedByUser;
    private bool _isShared;

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private StartGuard Starts => new($"{_root}/guards", "coreutil");

    private string Folder => $"{_root}/guards/db.service";

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Theory]
    [InlineData("down, mv db away", true)]
    [InlineData("down, rm db/file", true)]
    [InlineData("unload, rm db/file", true)]
    [InlineData("mv db away, sleep 0.02, mkdir -p db/lost+found", true)]
    [InlineData("mv db away, sleep 0.02, mkdir -p db/lost+found, touch db/lost+found/12", true)]
    [InlineData("mv db away, sleep 0.02, mkdir -p db/wal/archive db/base", true)]
    [InlineData("mv db away, sleep 0.02, mkdir -p db/wal/archive db/base, touch db/wal/archive/.segment", false)]
    [InlineData("rm db/file, mkdir db/wal", false)]
    [InlineData("mv db away, ln -s unmounted db, down", true)]
    [InlineData("down, mv db away, cp -a away db", false)]
    [InlineData("rm db/file, down, rmdir db, up, mkdir db, up, rmdir db", true)]
    [InlineData("rm db/file", false)]
    [InlineData("rm db/file, down, rmdir db", false)]
    [InlineData("down, up, rm db/file", false)]
    [InlineData("crash, rm db/file", false)]
    [InlineData("shutdown, rm db/file", false)]
    [InlineData("crash, down, rm db/file", true)]
    [InlineData("shutdown, mv db away, sleep 0.02, mkdir db", true)]
    [InlineData("down, share, rm db/file", false)]
    [InlineData("share, down, rm db/file, unshare", false)]
    [InlineData("share, down, mv db away", true)]
    [InlineData("down, run db, rm db/file, end", false)]
    [InlineData("down, run db/inner, rm db/file, end", false)]
    [InlineData("down, run ., rm db/file, end", false)]
    [InlineData("unload, run db, rm db/file, end", false)]
    [InlineData("down, run other, rm db/file, end", true)]
    [InlineData("down, rm db/file, run db, end", true)]
    [InlineData("down, run db, end, rm db/file", true)]
    [InlineData("down, run db, mv db away, end", true)]
    [InlineData("down, reload, rm db/file", true)]
    public async Task Files_have_vanished_unless_the_running_unit_has_removed_them(string steps, bool hasVanished)
    {
        await FollowAsync(steps);

        Assert.Equal(hasVanished, await NewGuard(stamp: 1).FindVanishedAsync("db.service", Cancel) is not null);
        Assert.Null(await NewGuard(stamp: 2).FindVanishedAsync("db.service", Cancel));
    }

    [Theory]
    [InlineData("mv db away", true)]
    [InlineData("mv db away, sleep 0.02, mkdir -p db/lost+found", true)]
    [InlineData("mv db away, sleep 0.02, mkdir -p db/lost+found, touch db/lost+found/12", true)]
    [InlineData("mv db away, sleep 0.02, mkdir -p db/wal/archive db/base", true)]
    [InlineData("mv db away, sleep 0.02, mkdir -p db/wal/archive db/base, touch db/wal/archive/.segment", false)]
    [InlineData("rm db/file, mkdir db/wal", false)]
    [InlineData("mv db away, ln -s unmounted db", true)]
    [InlineData("mv db away, sleep 0.02, mkdir db, crash, up", true)]
    [InlineData("mv db away, cp -a away db", false)]
    [InlineData("rm db/file", false)]
    [InlineData("down, rm db/file", false)]
    [InlineData("rm db/file, crash, rmdir db", false)]
    [InlineData("rm db/file, crash, guard, touch db/file, crash, mv db away", true)]
    public async Task The_unit_manager_starts_a_unit_unless_its_directory_is_missing_or_replaced(string steps, bool isHeld)
    {
        await FollowAsync(steps);

        var run = await ProgramRun.OfAsync($"data-task --thaw {Folder}");

        Assert.Equal((isHeld ? 1 : 0, isHeld), (run.Code, Starts.IsHeld("db.service")));
        Assert.Equal(isHeld, run.Error.Contains($"{_root}/db had files", StringComparison.Ordinal));
    }

    [Fact]
    public async Task The_guard_of_a_start_ends_with_the_return_of_the_files_a_restore_or_a_users_choice()
    {
        var guard = await FollowAsync("mv db away");
        Assert.NotNull(StartGuard.FindVanished(Folder));
        Directory.Move($"{_root}/away", $"{_root}/db");
        Assert.Null(StartGuard.FindVanished(Folder));
        Assert.False(Starts.IsHeld("db.service"));

        Directory.Move($"{_root}/db", $"{_root}/away");
        Starts.RemoveAllExcept(["db.service"], [CopyWith(stamp: 1)]);
        Assert.NotNull(StartGuard.FindVanished(Folder));
        Starts.RemoveAllExcept(["db.service"], [CopyWith(stamp: 2)]);
        Assert.Null(StartGuard.FindVanished(Folder));

        await guard.FindVanishedAsync("db.service", Cancel);
        Assert.NotNull(StartGuard.FindVanished(Folder));
        guard.Forget(CopyWith(stamp: 1).Data);
        Assert.Null(StartGuard.FindVanished(Folder));

        Starts.RemoveAllExcept([], []);
        Assert.False(Directory.Exists(Folder));
    }

    [Theory]
    [InlineData("%.9W")]
    [InlineData("%W")]
    [InlineData("%i")]
    public async Task A_mark_that_any_stat_has_written_stays_valid(string format)
    {
        string mark = await new FileTools(TimeProvider.System, Cancel).RunAsync("stat", "-Lc", format, _root);
        Assert.SkipWhen(mark.StartsWith('0'), "the file system keeps no times of birth");

        Assert.True(PlaceIdentity.Of(_root)!.Matches(mark));
        Assert.False(PlaceIdentity.Of(_root)!.Matches($"1{mark}"));
    }

    [Theory]
    [InlineData("ExecStartPre=/bin/init\n", "guard /bin/init")]
    [InlineData("ExecStartPre=/bin/dropped\nExecStartPre=\nExecStartPre=/bin/init\n", "/bin/dropped  guard /bin/init")]
    public void The_guard_is_the_first_command_and_changes_no_hash(string commands, string expected)
    {
        string text = $"[Unit]\nDescription=db\n\n[Service]\n{commands}ExecStart=/bin/db\n\n[X-Fleet]\nSticky=strict\n";

        string guarded = LoadedText.WithGuard(LoadedText.WithGuard(text, "earlier"), "guard");

        Assert.Equal((text, "guard"), (LoadedText.SourceOf(guarded), LoadedText.GuardOf(guarded)));
        Assert.Equal(expected, string.Join(' ', UnitText.Read(guarded).Where(one => one.Name == "ExecStartPre").Select(one => one.Value)));
    }

    private RecordedCopy CopyWith(long stamp) => new("db.service", $"path:{_root}/db", stamp);

    private DataPlace PlaceOf(string path) => DataPlace.OfPath(Path.GetFullPath(path, _root));

    /// <summary>Starts a unit that writes a file, and then takes these steps.</summary>
    private async Task<VanishGuard> FollowAsync(string steps)
    {
        var guard = NewGuard(stamp: 1);
        foreach (string step in $"mkdir db, up, touch db/file, {steps}".Split(", "))
        {
            _isStoppedByUser = step is "down" or "unload";
            _isShared = step == "share" || (_isShared && step != "unshare");
            await (step switch
            {
                "up" or "down" or "crash" => guard.ObserveAsync("db.service", step == "up", Cancel),
                "unload" or "shutdown" => guard.ObserveUnloadAsync("db.service", Cancel),
                "guard" => Task.FromResult(StartGuard.FindVanished(Folder)),
                ['r', 'u', 'n', ' ', .. var path] => guard.ShareAsync("run.service", [PlaceOf(path)], Cancel),
                "end" => guard.ObserveUnloadAsync("run.service", Cancel),
                "reload" => guard.ShareAsync("db.service", [PlaceOf("db")], Cancel),
                "share" or "unshare" => Task.CompletedTask,
                _ => new FileTools(TimeProvider.System, Cancel).RunAsync("sh", "-ec", $"cd {_root}; {step}"),
            });
        }

        return guard;
    }

    private VanishGuard NewGuard(long stamp)
    {
        var time = new SteppedTime();
        var manager = new MemoryUnitManager(time);
        var worker = new WorkerUnits(manager, _root, _root, time) { ReadSecret = null!, FindGroup = null!, UseEngine = null! };
        var guard = new VanishGuard(worker, _root) { Starts = Starts, IsStoppedByUser = _ => _isStoppedByUser, IsShared = _ => _isShared };
        guard.Follow([CopyWith(stamp)]);
        return guard;
    }
}
