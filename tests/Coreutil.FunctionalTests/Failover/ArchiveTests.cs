using System.Globalization;
using Coreutil.FunctionalTests.Backups;
using Coreutil.FunctionalTests.Faults;
using static Coreutil.FunctionalTests.Failover.FailoverSite;

namespace Coreutil.FunctionalTests.Failover;

/// <summary>The archive of examples/postgres, and recover.sh.</summary>
public sealed class ArchiveTests
{
    private const string Recover = "examples/postgres/recover.sh";
    private const string Ports = "--set DB_PORT=5434 --set API_PORT=8009";
    private const string ArchiveAlert = "{ fleetctl alerts || true; } | grep 'pg-archive.service has failed'";

    [Fact]
    public async Task On_Debian_13_a_copy_has_the_rows_up_to_the_second_and_three_lost_disks_cost_at_most_90_seconds()
    {
        SkipUnlessSoaking("archive");
        await using var site = await CreateOnDebian13Async();
        await site.FormClusterAsync();
        await site.DeployAsync();
        await site.AwaitArchiveAsync();
        await site.FollowAsync("See what a failure would cost", "Bring back a dropped table", "Go back in time");
        await site.SqlAsync("ALTER TABLE categories ADD written timestamptz DEFAULT clock_timestamp(); CREATE DATABASE second");

        var boot = await site.Faults[await site.FindAsync("primary")].CutPowerAsync();
        Report($"power cut of the primary: {await site.MeasurePauseAsync(Now):0.0} s");
        await boot();
        await site.SettleAsync();
        await LoseAllDisksAsync(site, deleted: await UndoDeleteAsync(site));
    }

    [Fact]
    public async Task A_bucket_that_is_away_raises_an_alert_fills_no_disk_and_leaves_a_gap_that_is_refused()
    {
        SkipUnlessSoaking("archive");
        await using var site = await DeployWithShortLogAsync();
        int primary = await site.FindAsync("primary");
        long beforeGap = await PassSecondAsync();
        await WriteSegmentsAsync(site, 2);
        await site[primary].TypeAsync(
            "while sleep 1; ls /var/lib/pg-db-?/data/pg_wal/archive_status/*.ready; do [ $SECONDS -lt 60 ]; done");

        double begun = Now;
        Undo resume = await site.Bucket.HangAsync();
        await site[primary].ShellAsync("fallocate -l $(($(df --output=avail -m / | tail -n 1) - 900))M /var/tmp/ballast");
        long inGap = await PassSecondAsync();
        await site.First.TypeAsync($"until {ArchiveAlert}; do [ $SECONDS -lt 345 ]; sleep 3; done");
        Report($"the alert for the bucket comes after {Now - begun:0} s");
        for (int round = 0; round < 7; round++)
        {
            await WriteSegmentsAsync(site, 10, pauseSeconds: 1);
        }

        Assert.Equal(primary, await site.FindAsync("primary"));
        Assert.InRange(await site.MeasurePauseAsync(begun), 0, 5);

        await resume();
        await site.First.TypeAsync($"until ! {ArchiveAlert} >/dev/null; do [ $SECONDS -lt 345 ]; sleep 3; done");
        await site.First.TypeAsync("[ $(fleetctl exec --app pg db pgbackrest info | grep -c 'diff backup') = 2 ]");
        await site[primary].ShellAsync("rm /var/tmp/ballast");
        await site.Laptop.FailsAsync($"{Recover} pg rescue {Format(inGap)} {Ports}", "the archive has a gap at that time");
        await site.Laptop.TypeAsync($"{Recover} pg rescue {Format(beforeGap)} {Ports}");
        Assert.All(await site.FindLostRowsAsync("rescue"), time => Assert.True(time > beforeGap));
        await site.AssertNoRowIsLostAsync();
    }

    [Fact]
    public async Task A_standby_that_was_away_catches_up_and_a_failover_beside_a_hung_bucket_leaves_no_gap()
    {
        SkipUnlessSoaking("archive");
        await using var site = await DeployWithShortLogAsync();
        Assert.DoesNotContain("copies the primary anew", await MissLogAsync(site, losesArchive: false), StringComparison.Ordinal);
        Assert.Contains("copies the primary anew", await MissLogAsync(site, losesArchive: true), StringComparison.Ordinal);
        await ConfigureAsync(site, "-p wal_keep_size=1GB -p work_mem=9MB");

        Undo resume = await site.Bucket.HangAsync();
        await WriteSegmentsAsync(site, 3);
        long unarchived = await PassSecondAsync();
        await WriteSegmentsAsync(site, 3);
        var boot = await site.Faults[await site.FindAsync("primary")].CutPowerAsync();
        double pause = await site.MeasurePauseAsync(Now);
        Report($"power cut of the primary beside a hung bucket: {pause:0.0} s");
        Assert.InRange(pause, 0, MatrixResult.VisitsGoal);
        await boot();
        await site.SettleAsync();

        await resume();
        await site.AwaitArchiveAsync();
        await site.Laptop.TypeAsync($"{Recover} pg rescue {Format(unarchived)} {Ports}");
        Assert.All(await site.FindLostRowsAsync("rescue"), time => Assert.True(time > unarchived));
        Assert.Equal("9MB", await site.SqlAsync("SHOW work_mem", "rescue"));
        await ReuseNameAsync(site);
        await site.AssertNoRowIsLostAsync();
    }

    [Fact]
    public async Task Production_goes_back_and_forth_under_its_own_name_and_keeps_each_write_after_the_switch()
    {
        SkipUnlessSoaking("archive");
        await using var site = await CreateAsync();
        await site.FormClusterAsync();
        await site.DeployAsync();
        await site.AwaitArchiveAsync();
        long first = await PassSecondAsync();
        await site.FollowAsync("Put production back");
        await site.AwaitArchiveAsync();

        long second = await PassSecondAsync();
        await site.SqlAsync("DELETE FROM categories; ALTER ROLE probe PASSWORD 'today'");
        double switched = await SwitchAsync(site, $"--replace pg {Format(second)}");
        Assert.DoesNotContain(await site.FindLostRowsAsync("pg"), time => time > second - 2 && time < second - 0.5);
        await site.Laptop.TypeAsync(
            $"fleetctl exec --app pg db env PGPASSWORD=today psql -h 10.0.0.{await site.FindAsync("primary")} -U probe app -c ''");
        Assert.Equal(switched, await SwitchAsync(site, $"--replace pg {Format(second)}"));

        // The lost primary has the files of the second replacement, and misses the third one.
        await site.SettleAsync();
        int away = await site.FindAsync("primary");
        var boot = await site.Faults[away].CutPowerAsync();
        site.Members.Remove(away);
        site.Members.Add(away);
        await site.AwaitRowAsync();
        double third = await SwitchAsync(site, $"--replace pg {Format(first)}");
        await boot();
        await site.SettleAsync();
        Assert.DoesNotContain(await site.FindLostRowsAsync("pg"), time => time < first - 0.5 || time > third);
        Assert.Equal("", await site.SqlAsync("SELECT to_regclass('prices')"));

        await site.Laptop.TypeAsync("examples/postgres/new-login.sh pg");
        double undone = await SwitchAsync(site, "--undo pg");
        await site.AwaitRowAsync();
        await site.Laptop.TypeAsync("fleetctl restart --app feeds migrate");
        Assert.Equal(undone, await SwitchAsync(site, "--undo pg"));
        Assert.DoesNotContain(await site.FindLostRowsAsync("pg"), time => time > switched && time < third);
        await site.AwaitArchiveAsync();

        await site.Laptop.TypeAsync(
            """for n in 1 2 3; do fleetctl exec --app pg db@$n sh -c 'rm -rf "$STATE_DIRECTORY/aside"'; done""");
        await site.Laptop.FailsAsync(
            $"{Recover} --undo $({Recover} --undo pg | grep -o 'pg/[0-9]*')", "its files are deleted or down there");
        await LoadDumpAsync(site);
    }

    /// <summary>Returns the time of the switch, after which no acknowledged row may be missing.</summary>
    private static async Task<double> SwitchAsync(FailoverSite site, string arguments)
    {
        double begun = Now;
        string output = await site.Laptop.TypeAsync($"{Recover} {arguments}");
        double ended = Now;
        double switched = DateTimeOffset.Parse(output.Split("Since ")[1].Split(',')[0], CultureInfo.InvariantCulture).ToUnixTimeSeconds();
        Report($"{arguments}: takes {ended - begun:0} s, and writes pause for {await site.MeasurePauseAsync(begun):0.0} s");
        Assert.DoesNotContain(await site.FindLostRowsAsync("pg"), time => time > switched);
        return switched;
    }

    /// <summary>The program keeps writing, so it has all rights on the loaded tables.</summary>
    private static async Task LoadDumpAsync(FailoverSite site)
    {
        const string Load = "examples/postgres/load.sh pg app";
        await site.Laptop.TypeAsync("fleetctl exec --app pg db pg_dump -Fc app >app.dump; head -c 50000 app.dump >cut.dump");
        await site.Laptop.FailsAsync($"{Load} <cut.dump", "app is unchanged");
        double begun = Now;
        string output = await site.Laptop.TypeAsync($"{Load} <app.dump");
        double loaded = Now;
        Report($"a dump is loaded in {loaded - begun:0} s, and writes pause for {await site.MeasurePauseAsync(begun):0.0} s");
        Assert.DoesNotContain(await site.FindLostRowsAsync("pg"), time => time > loaded);
        Assert.Equal("app", await site.SqlAsync("SELECT tableowner FROM pg_tables WHERE tablename = 'prices'"));
        await site.Laptop.TypeAsync($"fleetctl exec --app pg db dropdb {output.Split("stays as ")[1].Split(' ')[0]}");
    }

    private static string Format(long second) =>
        DateTimeOffset.FromUnixTimeSeconds(second).ToString("s", CultureInfo.InvariantCulture) + "Z";

    /// <summary>Returns a second that has rows before and after it.</summary>
    private static async Task<long> PassSecondAsync()
    {
        long second = (long)Now + 2;
        await Task.Delay(TimeSpan.FromSeconds(4), TestContext.Current.CancellationToken);
        return second;
    }

    /// <summary>The primary keeps only a few segments, so that little writing loses the others.</summary>
    private static async Task<FailoverSite> DeployWithShortLogAsync()
    {
        var site = await CreateAsync();
        try
        {
            await site.FormClusterAsync();
            await site.DeployAsync();
            await ConfigureAsync(site, "-p wal_keep_size=32MB -p max_wal_size=96MB");
            return site;
        }
        catch
        {
            await site.DisposeAsync();
            throw;
        }
    }

    /// <summary>Waits for the backup that the change causes.</summary>
    private static async Task ConfigureAsync(FailoverSite site, string options)
    {
        const string LastBegin =
            """fleetctl exec --app pg db pgbackrest info --output json | grep -oP '"timestamp":."start":\K\d+' | tail -1""";
        await site.AwaitArchiveAsync();
        await site.First.TypeAsync($"""
            changed=$(date +%s)
            fleetctl exec --app pg db patronictl edit-config --force -q {options}
            until [ "$({LastBegin})" -ge $changed ]; do [ $SECONDS -lt 240 ]; sleep 3; done
            """);
    }

    private static Task<string> WriteSegmentsAsync(FailoverSite site, int count, int pauseSeconds = 0)
    {
        string step = $"SELECT pg_logical_emit_message(true, 'test', ''); SELECT pg_switch_wal(); SELECT pg_sleep({pauseSeconds});\n";
        return site.SqlAsync(string.Concat(Enumerable.Repeat(step, count)) + "CHECKPOINT");
    }

    /// <summary>Returns the log of the standby since its return.</summary>
    private static async Task<string> MissLogAsync(FailoverSite site, bool losesArchive)
    {
        int away = await site.FindAsync("async");
        var boot = await site.Faults[away].CutPowerAsync();

        // The first member takes the commands.
        site.Members.Remove(away);
        site.Members.Add(away);
        await site.First.UntilAsync("fleetctl exec --app pg db psql -At -c 'SELECT count(*) FROM pg_replication_slots' | grep -x 1");
        await WriteSegmentsAsync(site, 6, pauseSeconds: 1);
        await WriteSegmentsAsync(site, 6, pauseSeconds: 1);
        await WriteSegmentsAsync(site, 1, pauseSeconds: 3);
        if (losesArchive)
        {
            await site.Outside.ShellAsync($"rm {SiteBucket.Archives}/pg/archive/*/*/*/*.zst; systemctl restart bucket");
        }

        long returned = (long)Now;
        await boot();
        await site.SettleAsync();
        string log = await site[away].ShellAsync($"journalctl --identifier start --since @{returned}");
        Assert.Contains("so it asks the archive", log, StringComparison.Ordinal);
        return log;
    }

    /// <summary>etcd still has the keys of the lost database then, as after a restore of the cluster.</summary>
    private static async Task ReuseNameAsync(FailoverSite site)
    {
        const string Again = $"{Recover} pg rescue latest {Ports}";
        await site.Laptop.TypeAsync("fleetctl destroy --app rescue");
        await site.Laptop.FailsAsync(Again, "has left data");
        await Task.WhenAll(site.Members.Select(number => site[number].ShellAsync("rm -r /var/lib/{,private/}rescue-*")));
        await site.Laptop.TypeAsync($"""
            for unit in db@1 db@2 db@3 dump; do fleetctl data forget rescue-$unit; done
            {Again} --expire 1h
            fleetctl destroy --app rescue
            """);
        await site.First.UntilAsync("! ls -d /var/lib/private/rescue-*");
    }

    /// <summary>Returns a time after the DELETE.</summary>
    private static async Task<double> UndoDeleteAsync(FailoverSite site)
    {
        long second = await PassSecondAsync();
        await site.SqlAsync("DELETE FROM categories");
        double deleted = Now + 1;

        await site.Laptop.FailsAsync($"{Recover} pg pg {Format(second)}", "pg has a database already");
        await site.Laptop.FailsAsync($"{Recover} pg undo {Format(second)[..^1]}", "no time with a zone");
        await site.Laptop.FailsAsync($"{Recover} pq undo {Format(second)} {Ports}", "the bucket has no archive of pq");
        await site.Laptop.FailsAsync($"{Recover} pg undo 2001-01-01T00:00Z {Ports}", "no backup has ended before that time");
        await site.Laptop.TypeAsync($"{Recover} pg undo {Format(second)} {Ports}");

        Assert.All(await site.FindLostRowsAsync("undo"), time => Assert.True(time > second));
        string later = $"count(*) FILTER (WHERE written > '{Format(second)}')";
        string counts = await site.SqlAsync($"SELECT count(*), {later} FROM categories", "undo");
        Assert.EndsWith("|0", counts, StringComparison.Ordinal);
        Report($"rows in the copy, and later ones among them: {counts}");
        Assert.Equal("probe", await site.SqlAsync("SELECT to_regrole('probe')", "undo", database: "second"));

        // The copy has a later timeline, so the source's archive would show its writes.
        await site.AwaitArchiveAsync(app: "undo");
        int timeline = await site.ReadTimelineAsync();
        await site.Outside.TypeAsync($"""
            cd {SiteBucket.Archives}
            ls undo/archive/recovered-*/*/*.history
            [ -z "$(find pg -name '{timeline + 1:X8}*' -o -name '{timeline + 2:X8}*' -o -name 'recovered-*')" ]
            [ -z "$(find . -type f -size +0 -exec grep -L ^Salted__ {"{}"} + | grep -v /bundle/)" ]
            """);
        await site.Laptop.TypeAsync("fleetctl destroy --app undo");
        return deleted;
    }

    /// <summary>The cut comes shortly before the next segment would be pushed, which is the worst moment.</summary>
    private static async Task LoseAllDisksAsync(FailoverSite site, double deleted)
    {
        const string Age = "SELECT extract(epoch FROM now() - last_archived_time)::int FROM pg_stat_archiver";
        await site.First.TypeAsync(
            $"until [ $(fleetctl exec --app pg db psql -At -c '{Age}') -ge 56 ]; do [ $SECONDS -lt 200 ]; sleep 1; done");
        await Task.WhenAll(site.Members.Select(number => site.Faults[number].CutPowerAsync()));
        double cut = Now;

        site.Members.Clear();
        site.Members.AddRange([4, 5, 6]);
        await Task.WhenAll(site.Members.Select(site.BootAsync));
        await site.JoinMembersAsync();
        await site.Laptop.TypeAsync($"{Recover} pg pg latest");

        double firstLost = (await site.FindLostRowsAsync("pg")).Where(time => time > deleted).DefaultIfEmpty(cut).Min();
        Report($"all three disks are lost: the rows of {cut - firstLost:0} s are missing");
        Assert.InRange(cut - firstLost, 0, 90);
        await site.AwaitArchiveAsync();
        await site.Laptop.TypeAsync("fleetctl run --app pg dump && fleetctl data backup --force --app pg dump");
        await site.Outside.TypeAsync($"[ $(ls {SiteBucket.Archives}/pg/archive | wc -l) = 2 ]");

        // Of the two archives with this name, that of the running database counts.
        await site.SqlAsync("CREATE TABLE newer AS SELECT 7; SELECT pg_switch_wal()");
        await site.Laptop.TypeAsync($"{Recover} pg again latest {Ports}");
        Assert.Equal("7", await site.SqlAsync("TABLE newer", "again"));
    }
}
