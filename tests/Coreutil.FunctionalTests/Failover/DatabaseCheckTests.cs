using Coreutil.FunctionalTests.Backups;
using Coreutil.FunctionalTests.Faults;
using static Coreutil.FunctionalTests.Failover.FailoverSite;

namespace Coreutil.FunctionalTests.Failover;

/// <summary>When an instance of examples/postgres gives up its role, and when it must not.</summary>
public sealed class DatabaseCheckTests
{
    private const string Postmaster = "head -n 1 /var/lib/pg-db-?/data/postmaster.pid";

    [Fact]
    public async Task A_primary_gives_up_its_role_only_if_it_cannot_work_and_a_standby_can()
    {
        SkipUnlessSoaking("postgres");
        await using var site = await CreateAsync();
        await site.FormClusterAsync();
        await site.DeployAsync();

        Assert.InRange(await StopPostmasterAsync(site), 0, MatrixResult.VisitsGoal);
        await StopMonitorAsync(site);
        await CutReplicationAsync(site);
        await LoseQuorumAsync(site);
        await FillAllDisksAsync(site);
        await site.AssertNoRowIsLostAsync();
    }

    /// <summary>Returns the seconds until the synchronous standby has the role.</summary>
    internal static async Task<double> StopPostmasterAsync(FailoverSite site)
    {
        await site.SettleAsync();
        var (primary, next) = (await site.FindAsync("primary"), await site.FindAsync("sync"));
        double begun = Now;
        await site[primary].ShellAsync($"kill -STOP $({Postmaster})");
        await site[next].UntilAsync($"curl -sf 10.0.0.{next}:8008/primary");
        double seconds = Now - begun;
        double pause = await site.MeasurePauseAsync(begun);
        Report($"a stopped postmaster loses its role after {seconds:0.0} s, and writes pause for {pause:0.0} s");
        await site.SettleAsync();
        return seconds;
    }

    /// <summary>A client on the machine of a cut-off primary cancels its commit, which the failover then undoes.</summary>
    internal static async Task CancelCommitAsync(FailoverSite site)
    {
        await site.SqlAsync("CREATE TABLE cancelled (note text)");
        int primary = await site.FindAsync("primary");
        var mend = await site.Faults[primary].CutPrivateLinkAsync();
        string answer = await site[primary].TypeAsync("""
            export PGOPTIONS=--client-min-messages=error
            timeout --foreground -s INT 2 psql -h /run/pg-db -p 5433 app postgres -c "INSERT INTO cancelled VALUES ('row')" || true
            """);
        await site.AwaitRowAsync();
        await mend();
        await site.SettleAsync();

        Assert.Contains("Cancel request sent", answer, StringComparison.Ordinal);
        Assert.DoesNotContain("INSERT 0 1", answer, StringComparison.Ordinal);
        Assert.Empty(await site.SqlAsync("TABLE cancelled"));
    }

    private static async Task StopMonitorAsync(FailoverSite site)
    {
        var primary = site[await site.FindAsync("primary")];
        double begun = Now;
        await primary.ShellAsync("systemctl kill --kill-whom main --signal STOP 'pg-db@*'");
        await primary.UntilAsync("journalctl -u 'pg-db@*' | grep 'Watchdog timeout'");
        await site.SettleAsync();
        Assert.InRange(await site.MeasurePauseAsync(begun), 0, MatrixResult.VisitsGoal);
    }

    private static async Task CutReplicationAsync(FailoverSite site)
    {
        var (cut, other) = (await site.FindAsync("async"), await site.FindAsync("sync"));
        string[] before = await ListRunsAsync(site);
        await site[cut].ShellAsync("nft 'table inet cut { chain out { type filter hook output priority 0; tcp dport 5433 drop; }; }'");

        await site.First.UntilAsync("fleetctl status --app pg | grep '^pg-db@.*unready'");
        await site[cut].UntilAsync("curl -s 127.0.0.1:8008/health | grep 'does not stream'");
        Assert.Equal("Machine", $"{(await site.ForecastAsync(other, "pg-db@.service"))?["recovery"]}");
        await site.Laptop.FailsAsync($"fleetctl reboot n{other}", "pg-db@");
        await Task.Delay(TimeSpan.FromSeconds(70), TestContext.Current.CancellationToken);

        await site[cut].ShellAsync("nft delete table inet cut");
        await site.SettleAsync();
        Assert.Equal(before, await ListRunsAsync(site));
    }

    private static async Task LoseQuorumAsync(FailoverSite site)
    {
        int primary = await site.FindAsync("primary");
        int[] others = [.. site.Members.Where(number => number != primary)];
        string[] before = await ListRunsAsync(site);
        double begun = Now;
        await Task.WhenAll(others.Select(number => site[number].ShellAsync("systemctl stop etcd")));
        await Task.Delay(TimeSpan.FromSeconds(60), TestContext.Current.CancellationToken);
        double pause = await site.MeasurePauseAsync(begun);
        Report($"a minute without a quorum: {pause:0.0} s");

        await Task.WhenAll(others.Select(number => site[number].ShellAsync("systemctl start etcd")));
        await site.SettleAsync();
        Assert.InRange(pause, 0, 5);
        Assert.Equal(before, await ListRunsAsync(site));
    }

    /// <summary>It outlasts PostgreSQL's five minutes between two checkpoints, because a checkpoint crashes it on a full disk.</summary>
    private static async Task FillAllDisksAsync(FailoverSite site)
    {
        string[] before = await ListRunsAsync(site);
        Undo[] disks = await Task.WhenAll(site.Members.Select(number => site.Faults[number].FillDiskAsync()));
        for (double end = Now + 330; Now < end; await Task.Delay(TimeSpan.FromSeconds(5), TestContext.Current.CancellationToken))
        {
            await site.Outside.ShellAsync($"curl -sf -m 10 --cacert /root/authorities.pem -H 'X-Auth-Token: token' {Url}/v1/me | grep ann");
        }

        await Task.WhenAll(disks.Select(undo => undo()));
        await site.SettleAsync();
        Assert.Equal(before, await ListRunsAsync(site));
    }

    /// <summary>Returns the ID of each member's postmaster.</summary>
    private static Task<string[]> ListRunsAsync(FailoverSite site) =>
        Task.WhenAll(site.Members.Select(number => site[number].ShellAsync(Postmaster)));
}
