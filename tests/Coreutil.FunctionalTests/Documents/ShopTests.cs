using System.Globalization;
using System.Text;
using Coreutil.FunctionalTests.Routes;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Documents;

/// <summary>Follows the guide of examples/shop on three hosts with systemd, and with Debian's Node.js, PostgreSQL and pebble.</summary>
public sealed class ShopTests
{
    private const string Guide = "docs/start/shop.md";
    private const string LoseMachine = "Lose a machine";
    private const string LosePower = "Reboot all machines";
    private const int NightSeconds = 10;
    private const string FindLogin = "fleetctl exec shop-web@2 sh -c 'printf %s $PGUSER:$PGPASSWORD'";
    private const string Serial = "openssl s_client -connect shop.example.com:443 </dev/null 2>/dev/null | openssl x509 -noout -serial";

    /// <summary>The ingress sends little more to an instance that stops answering, whatever the rate is.</summary>
    private const int LostWithMachine = 25;

    private static readonly string[] _plannedSteps =
        ["Change the password", "Deploy a broken version", "Deploy a good version", "Drain a machine"];

    [Fact]
    [Repetitions]
    public async Task The_shop_survives_deployments_and_failures_and_runs_no_job_twice()
    {
        Repetition.LeaveToLongRun();
        Assert.SkipUnless((await Published.RunAsync("node", ["--version"])).ExitCode == 0, "node is not installed");
        await using var network = await HostNetwork.StartAsync(root: NspawnHost.ShopRoot);
        var hosts = await FormClusterAsync(network);
        using var reader = new Reader(network);
        await reader.FollowAsync(Guide, "Start the shop");
        string firstLogin = await hosts[0].ShellAsync(FindLogin);

        using var customers = new Customers(network, "https://10.0.0.1/orders", "shop.example.com");
        foreach (string step in _plannedSteps)
        {
            await customers.BeginAsync(step);
            await reader.FollowAsync(Guide, step);
        }

        await DisturbControlPlaneAsync(hosts, customers);
        string secondLogin = await hosts[0].ShellAsync(FindLogin);
        await customers.BeginAsync(LoseMachine);
        await hosts[1].CrashAsync();
        await reader.FollowAsync(Guide, LoseMachine);
        await UntilNextReportAsync(hosts[0]);

        await customers.BeginAsync(LosePower);
        await Task.WhenAll(hosts.Select(host => host.RestartAsync()));
        using var afterBoot = new Reader(network);
        await afterBoot.FollowAsync(Guide, LosePower);
        var tallies = await customers.EndAsync();
        await Customers.ReportAsync(tallies, "shop");
        await UntilNextReportAsync(hosts[0]);
        await afterBoot.FollowAsync(Guide, "Back up");

        AssertLosses(tallies);
        Assert.InRange(await CountAsync(hosts[0], "* FROM orders"), tallies.Sum(step => step.Sent - step.Lost), int.MaxValue);
        Assert.Equal(1, await CountAsync(hosts[0], "* FROM migrations"));
        await AssertOneReportEachNightAsync(hosts[0]);
        await AssertHiddenAsync(hosts, firstLogin, secondLogin);
    }

    [Theory]
    [InlineData(new[] { 100.2, 110.2, 120.2 }, null)]
    [InlineData(new[] { 100.2, 116.0, 120.2 }, null)]
    [InlineData(new[] { 100.2, 120.1, 121.0 }, null)]
    [InlineData(new[] { 100.2, 110.2, 116.0 }, 116.0)]
    [InlineData(new[] { 100.2, 127.0, 128.0 }, 128.0)]
    [InlineData(new[] { 100.2, 120.1, 121.0, 122.0 }, 122.0)]
    public void Only_a_late_run_may_share_its_night(double[] starts, double? repeated) => Assert.Equal(repeated, FindRepeated(starts));

    /// <summary>
    /// Returns the first start that has no night of its own. A run that makes up for a missed night can be claimed in the last moment of
    /// that night. Its program then starts early in the next night, before the run of that one.
    /// </summary>
    private static double? FindRepeated(double[] starts)
    {
        var nights = starts.GroupBy(start => (long)(start / NightSeconds)).ToDictionary(night => night.Key, night => night.ToArray());
        foreach (var (night, runs) in nights)
        {
            bool beginsWithLateRun = !nights.ContainsKey(night - 1) && runs[0] % NightSeconds < NightSeconds / 2.0;
            int allowed = beginsWithLateRun ? 2 : 1;
            if (runs.Length > allowed)
            {
                return runs[allowed];
            }
        }

        return null;
    }

    /// <summary>Provides what the guide requires, and shortens the nights.</summary>
    private static async Task<NspawnHost[]> FormClusterAsync(HostNetwork network)
    {
        string[] binds = [.. HostNetwork.Installed, $"{Published.Root}/examples:/examples", Pebble.Bind];
        var hosts = await Task.WhenAll(Enumerable.Range(1, 3).Select(number => network.BootAsync(number, binds: binds)));
        await Task.WhenAll(hosts.Select(host => host.ShellAsync("coreutil --install /usr/bin")));
        await hosts[0].ShellAsync("coreutil setup");
        await SetupTests.JoinAsync(hosts[0], hosts[1..]);
        await Pebble.StartAsync(hosts[0], "shop.example.com");
        await hosts[0].ShellAsync($"""
            set -e
            cp -R /examples/shop /root/
            sed -i 's|^OnCalendar=.*|OnCalendar=*:*:0/{NightSeconds}|' /root/shop/nightly.timer
            """);
        return hosts;
    }

    private static async Task DisturbControlPlaneAsync(NspawnHost[] hosts, Customers customers)
    {
        const string AllRouted = "fleetctl status | grep -P 'shop-web@.service\\s+3\\s'";
        await customers.BeginAsync("Renew the certificate");
        string serial = await hosts[0].ShellAsync(Serial);
        await hosts[0].ShellAsync("fleetctl secret rm acme-cert.shop.example.com");
        await hosts[0].UntilAsync($"{Serial} | grep -v {serial.Trim()} && curl -sf https://shop.example.com/");

        await customers.BeginAsync("Restart all fleetd");
        await Task.WhenAll(hosts.Select(host => host.ShellAsync("systemctl restart fleet")));
        await hosts[0].UntilAsync($"sleep 3; {AllRouted}");

        await customers.BeginAsync("A minute without a quorum");
        await Task.WhenAll(hosts[1..].Select(host => host.ShellAsync("systemctl stop etcd; sleep 60; systemctl start etcd")));
        await hosts[0].UntilAsync($"sleep 5; {AllRouted} && fleetctl status | grep '3 up'");
    }

    private static string Query(string sql) => $"cd / && runuser -u postgres -- psql -p 5433 -At shop -c \"{sql}\"";

    private static async Task<int> CountAsync(NspawnHost host, string rows) =>
        int.Parse(await host.ShellAsync(Query($"SELECT count(*) FROM (SELECT {rows}) AS found")), CultureInfo.InvariantCulture);

    private static async Task UntilNextReportAsync(NspawnHost host)
    {
        int before = await CountAsync(host, "* FROM reports");
        await host.UntilAsync($"sleep 1; {Query($"SELECT 1 FROM reports OFFSET {before}")} | grep -q 1");
    }

    /// <summary>A machine takes its open requests with it, and the ingress repeats no request that it has sent.</summary>
    private static void AssertLosses(Tally[] tallies)
    {
        Assert.Equal(_plannedSteps.Length + 5, tallies.Length);
        Assert.DoesNotContain(tallies, step => step.Step is not (LoseMachine or LosePower) && step.Lost > 0);
        Assert.DoesNotContain(tallies, step => step.Step == LoseMachine && step.Lost > LostWithMachine);
        Assert.Contains(tallies, step => step.Step == LosePower && step.Lost > 0);
    }

    private static async Task AssertOneReportEachNightAsync(NspawnHost host)
    {
        string rows = await host.ShellAsync(Query("SELECT extract(epoch FROM started), host FROM reports ORDER BY started"));
        TestContext.Current.TestOutputHelper!.WriteLine($"reports:\n{rows}");
        string[][] reports = [.. rows.Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(row => row.Split('|'))];

        Assert.True(reports.DistinctBy(report => report[1]).Count() > 1, "the timer has never moved");
        Assert.Null(FindRepeated([.. reports.Select(report => double.Parse(report[0], CultureInfo.InvariantCulture))]));
    }

    /// <summary>The same search must find the name of the web service, which proves that it can read each place.</summary>
    private static async Task AssertHiddenAsync(NspawnHost[] hosts, string firstLogin, string secondLogin)
    {
        Assert.Matches("^shop_1:[0-9a-f]{32}$", firstLogin);
        Assert.Matches("^shop_2:[0-9a-f]{32}$", secondLogin);
        string patterns = string.Join(' ', ((string[])[firstLogin, secondLogin])
            .Select(login => $"-e {login.Split(':')[1]} -e {Convert.ToBase64String(Encoding.UTF8.GetBytes(login))}"));
        foreach (var host in hosts)
        {
            // The files of the journal can be compressed.
            await host.ShellAsync("journalctl --merge --output export >/root/journal");
            string[] places = host == hosts[0] ? ["/var/lib/etcd", "/root/journal", "/root/backup"] : ["/var/lib/etcd", "/root/journal"];
            foreach (string place in places)
            {
                await host.ShellAsync($"grep -rqF shop-web@ {place}");
            }

            var search = await host.RunAsync($"grep -rlF {patterns} /etc /root /tmp /var/log /var/lib/{{etcd,coreutil,fleet}}");
            Assert.Equal(new(ExitCode: 1, Output: "", Error: ""), search);
        }
    }
}
