using System.Diagnostics;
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
    [Lengthy]
    public async Task Each_copy_has_the_right_sum_and_all_acknowledged_rows() =>
        Assert.All(await CountCorrectCopiesAsync(pause: "30s", _rounds), correct => Assert.Equal(_rounds, correct));

    [Fact]
    public async Task Without_the_freeze_the_audit_finds_broken_copies()
    {
        BackupSite.SkipUnlessSoaking();
        const int Rounds = 6;
        await CountCorrectCopiesAsync(pause: "no", Rounds);
        Assert.NotEqual(0, _broken);
    }

    /// <summary>Also prints both outages.</summary>
    [Fact]
    public async Task A_busy_PostgreSQL_keeps_each_acknowledged_row_through_a_move_and_the_loss_of_all_machines()
    {
        BackupSite.SkipUnlessSoaking();
        await using var network = await StartNetworkAsync();
        await BackupSite.StartStoreAsync(network);
        var hosts = await Task.WhenAll(Enumerable.Range(1, 3).Select(number => BootAsync(network, number)));
        var (first, second, spare) = (hosts[0], hosts[1], hosts[2]);
        await first.TypeAsync($"coreutil setup; {BackupSite.SetVault} cluster-vault cluster.env");
        await StartAsync(first, "postgres", "postgres", pause: "30s");
        await second.ShellAsync((await SetupTests.InviteAsync(first, 1, "--worker"))[0]);

        // The stop of the unit removes its directory in /run.
        await first.ShellAsync("ln /run/postgres/acknowledged /run/acknowledged");
        var answer = second.RunAsync("until bank sql postgres <<<'select 1;'; do sleep 0.2; done; touch /run/up", TimeSpan.FromMinutes(6));
        await first.TypeAsync("time fleetctl data move postgres n2");
        await answer;
        var outage = File.GetLastWriteTimeUtc(second.Inside("/run/up")) - File.GetLastWriteTimeUtc(first.Inside("/run/acknowledged"));
        output.WriteLine($"The outage of the move took {outage.TotalSeconds:0.0} s");
        int acknowledged = int.Parse(await first.ShellAsync("tail -n 1 /run/acknowledged"), CultureInfo.InvariantCulture);
        Assert.True(IsCorrect(await second.TypeAsync("bank audit postgres"), acknowledged));

        await first.TypeAsync("coreutil setup --backup cluster-vault");
        await Task.WhenAll(first.CrashAsync(), second.CrashAsync());
        var recovery = Stopwatch.StartNew();
        await spare.TypeAsync("""
            time coreutil setup restore --from cluster.env
            time fleetctl data restore --lost
            """);
        await spare.UntilAsync("echo 'select 1;' | bank sql postgres");
        output.WriteLine($"The recovery took {recovery.Elapsed.TotalSeconds:0.0} s");
        Assert.True(IsCorrect(await spare.TypeAsync("bank audit postgres"), acknowledged));
    }

    private static Task<HostNetwork> StartNetworkAsync() =>
        HostNetwork.StartAsync(root: $"{CacheDirectory.Of("bookworm-databases")}:{NspawnHost.Root}");

    private static async Task<NspawnHost> BootAsync(HostNetwork network, int number)
    {
        string bank = $"{Published.Root}/tests/Coreutil.FunctionalTests/Backups/bank";
        var host = await BackupSite.BootAsync(network, number, $"{bank}:/usr/bin/bank");

        // Only Docker's directory is not on the host's overlay, where the pause would copy everything.
        await host.ShellAsync("systemctl stop mariadb; mkdir -p /var/lib/{docker/,}disk; mount --bind /var/lib/{docker/,}disk");
        return host;
    }

    private static bool IsCorrect(string audit, int acknowledged) =>
        audit.Split(' ') is ["0", "100000", "0", var last] && int.Parse(last, CultureInfo.InvariantCulture) >= acknowledged;

    private async Task<int[]> CountCorrectCopiesAsync(string pause, int rounds)
    {
        await using var network = await StartNetworkAsync();
        await BackupSite.StartStoreAsync(network);
        var host = await BootAsync(network, 1);
        await host.TypeAsync($"coreutil setup; {BackupSite.SetVault}");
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
            await host.ShellAsync($"! find /var/lib/disk/{database.Kind}-copy -type l ! -lname '*-copy-log/*' | grep .");
            output.WriteLine($"{database.Kind}: {correct} of {rounds} copies are correct with BackupPause={pause}");
            return correct;
        }));
    }

    private static async Task StartAsync(NspawnHost host, string kind, string user, string pause)
    {
        await host.TypeAsync($"""
            printf '%s\n' [Service] User={user} StateDirectory=disk/%p StateDirectory=disk/%p-log RuntimeDirectory=%p \
              'ExecStart=/usr/bin/bank serve {kind} %p' \
              KillMode=mixed KillSignal={(kind == "postgres" ? "SIGINT" : "SIGTERM")} TimeoutStopSec=10 \
              [X-Fleet] Sticky=true | tee {kind}-copy.service >{kind}.service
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
            fleetctl stop {kind}-copy >/dev/null; rm -rf /var/lib/disk/.fleet-data/{kind}-copy*/old-*
            fleetctl data backup {kind} >&2
            fleetctl data restore {kind}-copy --from {kind} >&2
            fleetctl start {kind}-copy >/dev/null
            until echo 'select 1;' | bank sql {kind} {kind}-copy &>/dev/null; do systemctl is-active -q {kind}-copy; sleep 0.5; done
            bank audit {kind} {kind}-copy
            """,
            TimeSpan.FromMinutes(6));
        output.WriteLine($"{kind} after {acknowledged}: {outcome.Output}{outcome.Error}");
        bool isCorrect = IsCorrect(outcome.Output, acknowledged);
        if (!isCorrect && outcome.Error.Contains($"Restored {kind}-copy", StringComparison.Ordinal))
        {
            Interlocked.Increment(ref _broken);
        }

        return isCorrect;
    }
}
