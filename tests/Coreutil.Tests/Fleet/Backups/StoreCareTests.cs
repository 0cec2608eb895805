using System.Diagnostics;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Tests.Shared;
using static Coreutil.Tests.Fleet.Backups.RealStore;

namespace Coreutil.Tests.Fleet.Backups;

// docs/reference/data-backups.md, "Checks and repairs", with the restic of Debian 12 and 13. Each test follows the advice that it gets.
[SystemTest]
public sealed class StoreCareTests
{
    private const string Fill = "head -c 200K /dev/urandom >m1/db/rows";
    private const string Pack = "$(find store/db.service/data -size +100k)";
    private static readonly DataTask _repair = Backup with { IsStoreDamaged = true, Options = new() { Repairs = true } };

    public static TheoryData<string> Versions => ["0.14", "0.18"];

    [Theory]
    [MemberData(nameof(Versions))]
    public async Task No_backup_is_saved_onto_a_lost_pack_and_a_repair_brings_it_back(string version)
    {
        using var store = await SaveAsync(version, $"rm -f {Pack}");

        var failed = await store.FailsAsync(Backup, "run 'fleetctl data backup --repair db.service'");

        Assert.True(failed.Check is { IsDamaged: true });
        Assert.Equal(new StoreCheck(), (await store.RunAsync(_repair)).Check);
    }

    [Theory]
    [MemberData(nameof(Versions))]
    public async Task A_corrupt_pack_is_named_and_its_snapshots_are_given_up_only_on_request(string version)
    {
        using var store = await SaveAsync(version, $"chmod u+w {Pack}; printf XXXX | dd of={Pack} bs=1 seek=5000 conv=notrunc");
        var failed = await store.FailsAsync(Verify with { Options = new() { IsSample = true } }, "has damaged files: move data/");
        await store.ShellAsync($"rm store/db.service/{failed.Check!.Error!.Split("move ")[1].Split(' ')[0]}; {Fill}");

        var kept = await store.FailsAsync(_repair, $"({failed.Snapshots![0].Id}): give them up");
        var mended = await store.RunAsync(_repair with { Options = new() { Repairs = true, ForgetsDamaged = true } });

        Assert.Equal(new StoreCheck(), mended.Check);
        Assert.Equal([mended.Snapshot!.Id, kept.Snapshots![0].Id], mended.Snapshots!.Select(snapshot => snapshot.Id));
    }

    [Theory]
    [MemberData(nameof(Versions))]
    public async Task No_older_snapshot_silently_takes_the_place_of_a_damaged_one(string version)
    {
        using var store = await SaveAsync(version, "");
        string file = $"store/db.service/snapshots/{(await store.RunAsync(Backup)).Snapshot!.Id}*";
        await store.ShellAsync($"chmod u+w {file}; echo junk >>{file}");

        await store.FailsAsync(Backup with { Action = DataAction.Download }, "may be the newest snapshot", "m2");
    }

    [Theory]
    [InlineData("0.14", true)]
    [InlineData("0.14", false)]
    [InlineData("0.18", true)]
    public async Task An_append_only_store_is_recognised_and_keeps_no_lock(string version, bool mayUseAliases)
    {
        using var store = await SaveAsync(version, "");
        string[] serve = ["serve", "restic", "--append-only", "--addr=127.0.0.1:0", $"{store.Root}/store"];
        var start = new ProcessStartInfo(PeerFiles.Cached("rclone/bin/rclone"), serve) { RedirectStandardError = true };
        using var server = Process.Start(start)!;
        try
        {
            string line = "";
            while (!line.Contains("http://", StringComparison.Ordinal))
            {
                line = (await server.StandardError.ReadLineAsync(TestContext.Current.CancellationToken))!;
            }

            store.Address = $"rest:http://{line.Split('/')[^2]}";
            var restic = store.NewRestic();
            restic.Locks.HasAliases = mayUseAliases ? null : false;
            var snapshot = Assert.Single(await restic.OpenAsync(mayCreate: false));

            Assert.Equal("the store is append-only", await restic.ForgetAsync([snapshot.Id], "--prune"));
            Assert.Equal((snapshot, ""), (restic.All![0], await store.ShellAsync("ls store/db.service/locks")));
        }
        finally
        {
            server.Kill();
        }
    }

    [Theory]
    [MemberData(nameof(Versions))]
    public async Task Files_may_vanish_during_a_backup_without_a_pause(string version)
    {
        using var store = new RealStore(version);
        await store.ShellAsync("head -c 10M /dev/urandom | split -b 20K - m1/db/a");

        var backup = store.RunAsync(Backup);
        for (int file = 0; !backup.IsCompleted; file++)
        {
            await File.WriteAllTextAsync($"{store.Root}/m1/db/z{file + 5}", "upload", TestContext.Current.CancellationToken);
            File.Delete($"{store.Root}/m1/db/z{file}");
            await Task.Delay(1, TestContext.Current.CancellationToken);
        }

        Assert.Single((await backup).Snapshots!);
    }

    private static async Task<RealStore> SaveAsync(string version, string damage)
    {
        var store = new RealStore(version);
        await store.ShellAsync(Fill);
        await store.RunAsync(Backup);
        await store.ShellAsync(damage);
        return store;
    }
}
