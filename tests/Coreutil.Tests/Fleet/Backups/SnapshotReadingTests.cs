using Coreutil.Fleet.Jobs.Backups;
using static Coreutil.Tests.Fleet.Backups.RealStore;

namespace Coreutil.Tests.Fleet.Backups;

// docs/reference/data-backups.md: which snapshot a restore takes, and what it does with it, with the real restic.
[SystemTest]
public sealed class SnapshotReadingTests
{
    [Fact]
    public async Task A_second_cluster_reads_only_on_request_and_takes_nothing_over()
    {
        using var store = new RealStore("0.14");
        var staging = Backup with { Owner = new(["bbbbbbbb"]) };
        await store.ShellAsync("echo production >m1/db/rows");
        await store.RunAsync(Backup);

        await store.FailsAsync(staging with { Action = DataAction.Download }, "but of aaaaaaaa", "m2");
        var copied = await store.RestoreAsync(staging with { Options = new() { Cluster = "aaaaaaaa" } }, "m2");
        await store.RunAsync(Backup);
        await store.ShellAsync("echo staging >>m2/db/rows");
        await store.RunAsync(staging, "m2");
        var restored = await store.RestoreAsync(Backup, "m1");

        Assert.Matches("comes from another cluster, aaaaaaaa", Assert.Single(copied.Warnings));
        Assert.Equal("production\nproduction\nstaging", await store.ShellAsync("cat m?/db/rows"));
        Assert.Equal((2, "bbbbbbbb"), (restored.Snapshots!.Length, Assert.Single(restored.Foreign!).Cluster));
    }

    [Fact]
    public async Task Data_that_has_moved_under_another_name_continues_under_its_first()
    {
        using var store = new RealStore("0.14");
        var renamed = Backup with { Unit = "pg.service", FormerUnits = ["db.service"] };
        var rolledBack = Backup with { FormerUnits = ["pg.service"] };
        await store.ShellAsync("echo early >m1/db/rows");
        await store.RunAsync(Backup);
        await store.RunAsync(renamed);
        await store.RestoreAsync(renamed, "m2");
        await store.ShellAsync("echo late >m2/db/rows");
        await store.RunAsync(renamed, "m2");

        await store.RestoreAsync(rolledBack, "m3");

        Assert.Equal("late", await store.ShellAsync("cat m3/db/rows"));
        Assert.Equal(2, (await store.RunAsync(rolledBack, "m2")).Snapshot!.Generation);
    }

    [Theory]
    [InlineData("0.14")]
    [InlineData("0.18")]
    public async Task Single_files_are_fetched_and_replace_nothing(string version)
    {
        using var store = new RealStore(version);
        await store.ShellAsync("cd m1/db; mkdir up; echo one >'up/[1] *.txt'; echo two >'up/1 a.txt'; ln up/1* linked");
        Assert.Equal(4, (await store.RunAsync(Backup with { Pause = TimeSpan.FromSeconds(30) })).Snapshot!.Linked);

        await store.RunAsync(Fetch("up/[1] *.txt"));
        await store.RunAsync(Fetch("/var/lib/db/up/"));
        await store.FailsAsync(Fetch("up"), "exists already");
        Assert.Null((await store.FailsAsync(Fetch("up/none"), "lacks up/none")).Check);

        Assert.Equal("[1] *.txt\nup\none\ntwo\none", await store.ShellAsync("cd out; ls -A; cat *.txt up/*"));
        await store.RunAsync(Backup with { Action = DataAction.Check, Options = new() { IsInPlace = true } });

        DataTask Fetch(string path) => Verify with { Options = new() { Path = path, Into = $"{store.Root}/out" } };
    }
}
