using Coreutil.Fleet.Backups;
using Coreutil.Fleet.Backups.Work;
using Coreutil.Fleet.Jobs;
using Coreutil.Tests.Shared.Fleet;

namespace Coreutil.Tests.Fleet.Backups;

// docs/reference/data.md, "Vanished data", on real directories.
public sealed class VanishGuardTests : IDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("vanish").FullName;

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Theory]
    [InlineData("down, mv db away", true)]
    [InlineData("down, rm db/file", true)]
    [InlineData("unload, rm db/file", true)]
    [InlineData("mv db away, sleep 0.02, mkdir -p db/lost+found", true)]
    [InlineData("mv db away, ln -s unmounted db, down", true)]
    [InlineData("down, mv db away, cp -a away db", false)]
    [InlineData("rm db/file, down, rmdir db, up, mkdir db, up, rmdir db", true)]
    [InlineData("rm db/file", false)]
    [InlineData("rm db/file, down, rmdir db", false)]
    [InlineData("down, up, rm db/file", false)]
    public async Task Files_have_vanished_unless_the_running_unit_has_removed_them(string steps, bool hasVanished)
    {
        var guard = NewGuard(stamp: 1);
        foreach (string step in $"mkdir db, up, touch db/file, {steps}".Split(", "))
        {
            await (step switch
            {
                "up" or "down" => guard.ObserveAsync("db.service", step == "up", Cancel),
                "unload" => guard.ObserveUnloadAsync("db.service", Cancel),
                _ => new FileTools(TimeProvider.System, Cancel).RunAsync("sh", "-ec", $"cd {_root}; {step}"),
            });
        }

        Assert.Equal(hasVanished, await NewGuard(stamp: 1).FindVanishedAsync("db.service", Cancel) is not null);
        Assert.Null(await NewGuard(stamp: 2).FindVanishedAsync("db.service", Cancel));
    }

    private VanishGuard NewGuard(long stamp)
    {
        var time = new SteppedTime();
        var manager = new MemoryUnitManager(time);
        var worker = new WorkerUnits(manager, _root, _root, time) { ReadSecret = null!, FindGroup = null!, UseEngine = null! };
        var guard = new VanishGuard(worker, _root);
        guard.Follow([new RecordedCopy("db.service", $"path:{_root}/db", stamp)]);
        return guard;
    }
}
