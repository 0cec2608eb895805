using System.Globalization;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Backups;

/// <summary>Three databases take transfers during their backups. Each snapshot is restored into a second unit, and audited there.</summary>
public sealed class DatabaseBackupTests(ITestOutputHelper output)
{
    private static readonly (string Kind, string User)[] _databases =
        [("postgres", "postgres"), ("maria", "mysql"), ("sqlite", "nobody")];
    private static readonly int _rounds = TestSetting.Of("COREUTIL_BACKUP_ROUNDS", 1);

    // The copies that were saved and restored, and then failed the audit. A backup that fails is none of them.
    private int _broken;

    [Fact]
    public async Task Each_copy_has_the_right_sum_and_all_acknowledged_rows() =>
        Assert.All(await CountCorrectCopiesAsync(pause: "30s", _rounds), correct => Assert.Equal(_rounds, correct));

    [Fact]
    public async Task Without_the_freeze_the_audit_finds_broken_copies()
    {
        BackupSite.SkipUnlessSoaking();
        const int Rounds = 3;
        await CountCorrectCopiesAsync(pause: "no", Rounds);
        Assert.NotEqual(0, _broken);
    }

    private async Task<int[]> CountCorrectCopiesAsync(string pause, int rounds)
    {
        await using var network = await HostNetwork.StartAsync(root: $"{CacheDirectory.Of("bookworm-databases")}:{NspawnHost.Root}");
        await BackupSite.StartStoreAsync(network);
        var host = await BackupSite.BootAsync(network, 1, $"{Published.Root}/tests/Coreutil.FunctionalTests/Backups/bank:/usr/bin/bank");
        await host.TypeAsync($"systemctl stop mariadb; coreutil setup; {BackupSite.SetVault}");
        return await Task.WhenAll(_databases.Select(async database =>
        {
            await StartAsync(host, database.Kind, database.User, pause);
            int correct = 0;
            for (int round = 0; round < rounds; round++)
            {
                correct += await IsCopyCorrectAsync(host, database.Kind) ? 1 : 0;
            }

            // The client ends with its first error, so it still has its first connection.
            await host.ShellAsync($"systemctl is-active {(database.Kind == "sqlite" ? "sqlite" : $"{database.Kind}-client")}");
            output.WriteLine($"{database.Kind}: {correct} of {rounds} copies are correct with BackupPause={pause}");
            return correct;
        }));
    }

    private static async Task StartAsync(NspawnHost host, string kind, string user, string pause)
    {
        await host.TypeAsync($"""
            printf '%s\n' [Service] User={user} StateDirectory=%p RuntimeDirectory=%p 'ExecStart=/usr/bin/bank serve {kind} %p' \
              TimeoutStopSec=10 [X-Fleet] Sticky=true | tee {kind}-copy.service >{kind}.service
            printf '%s\n' Backup=vault BackupPause={pause} >>{kind}.service
            fleetctl start {kind}; fleetctl load {kind}-copy
            """);
        if (kind != "sqlite")
        {
            await host.UntilAsync($"echo 'select 1;' | bank sql {kind}");
            await host.TypeAsync(
                $"bank create {kind}; systemd-run -u {kind}-client sh -c 'bank transfer {kind} >/run/{kind}/acknowledged'");
        }

        await host.UntilAsync($"grep -x 100 /run/{kind}/acknowledged");
    }

    private async Task<bool> IsCopyCorrectAsync(NspawnHost host, string kind)
    {
        int acknowledged = int.Parse(await host.ShellAsync($"tail -n 1 /run/{kind}/acknowledged"), CultureInfo.InvariantCulture);
        var outcome = await host.RunAsync(
            $"""
            set -e
            fleetctl stop {kind}-copy >/dev/null; rm -rf /var/lib/.fleet-data/{kind}-copy/old-*
            fleetctl data backup {kind} >&2
            fleetctl data restore {kind}-copy --from {kind} >&2
            fleetctl start {kind}-copy >/dev/null
            until echo 'select 1;' | bank sql {kind} {kind}-copy &>/dev/null; do systemctl is-active -q {kind}-copy; sleep 0.5; done
            bank audit {kind} {kind}-copy
            """,
            TimeSpan.FromMinutes(6));
        output.WriteLine($"{kind} after {acknowledged}: {outcome.Output}{outcome.Error}");
        bool isCorrect = outcome.Output.Split(' ') is ["0", "100000", "0", var last]
            && int.Parse(last, CultureInfo.InvariantCulture) >= acknowledged;
        if (!isCorrect && outcome.Error.Contains($"Restored {kind}-copy", StringComparison.Ordinal))
        {
            Interlocked.Increment(ref _broken);
        }

        return isCorrect;
    }
}
