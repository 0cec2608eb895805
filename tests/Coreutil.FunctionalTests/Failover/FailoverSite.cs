using System.Globalization;
using System.Text.Json.Nodes;
using Coreutil.FunctionalTests.Backups;
using Coreutil.FunctionalTests.Documents;
using Coreutil.FunctionalTests.Routes;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Failover;

/// <summary>Three members with the site of the guide to failover. Host 8 is outside, has the bucket, and writes rows over HTTPS.</summary>
internal sealed class FailoverSite(HostNetwork network) : IAsyncDisposable
{
    public const string Guide = "docs/guides/failover.md";
    public const string Url = "https://feeds.example.com";
    public const string Deploy = "fleetctl deploy --strict --set-file examples/postgres/postgres.values examples/postgres";
    private const string Address = "10.0.0.100";

    private readonly CancellationTokenSource _end = new();
    private readonly List<Task> _reboots = [];

    public static double Now => DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() / 1000.0;

    public HostNetwork Network => network;

    /// <summary>The numbers of the members.</summary>
    public List<int> Members { get; } = [1, 2, 3];

    public NspawnHost Outside => this[8];

    /// <summary>The member that takes the test's commands.</summary>
    public NspawnHost First => this[Members[0]];

    public NspawnHost this[int number] => network[$"n{number}"];

    public static void Report(FormattableString line) =>
        TestContext.Current.TestOutputHelper!.WriteLine($"measured: {FormattableString.Invariant(line)}");

    public static void SkipUnlessSoaking(string target = "failover") =>
        Assert.SkipWhen(
            Environment.GetEnvironmentVariable("COREUTIL_SOAK") is null, $"./build.sh soak --target {target} runs this test");

    public static async Task<FailoverSite> CreateAsync() =>
        new(await HostNetwork.StartAsync(root: $"{CacheDirectory.Of("bookworm-failover")}:{NspawnHost.Root}"));

    public async Task FormClusterAsync()
    {
        await Task.WhenAll(Members.Select(BootAsync).Append(BackupSite.StartStoreAsync(network, Bind("tests", "/tests"))));
        await Pebble.StartAsync(First, "ca.example.com");
        await First.ShellAsync("coreutil setup --private-ports --ingress --acme-email ann@example.com");
        await SetupTests.JoinAsync(First, this[2], this[3]);
        await Task.WhenAll(Members.Skip(1).Select(number => this[number].ShellAsync("coreutil setup --ingress")));
        await First.ShellAsync(BackupSite.SetVault);
    }

    public async Task<NspawnHost> BootAsync(int number)
    {
        string miniflux = $"{PeerFiles.Cached("miniflux/usr/bin/miniflux")}:/usr/bin/miniflux";
        var host = await network.BootInstalledAsync(
            number, Bind("examples", "/examples"), Bind("tests", "/tests"), BackupSite.ResticOf(number), Pebble.Bind, miniflux);
        await host.ShellAsync($"""
            systemctl disable --now haproxy
            cp -R /examples /root/
            echo {Address} feeds.example.com >>/etc/hosts
            {BackupSite.WriteLogins}
            """);
        _reboots.Add(host.FollowRebootsAsync(_end.Token));
        return host;
    }

    public async Task FollowAsync(params string[] sections)
    {
        using var reader = new Reader(network);
        await reader.FollowAsync(Guide, sections);
    }

    /// <summary>Returns when the client outside writes its rows.</summary>
    public async Task DeployAsync()
    {
        await FollowAsync("Run the database", "Connect your program", "Keep the address");
        await SqlAsync("""
            INSERT INTO users (username) VALUES ('ann');
            INSERT INTO api_keys (user_id, token, description) VALUES (1, 'token', 'test');
            CREATE ROLE probe LOGIN PASSWORD 'probe'
            """);
        File.Copy(First.Inside("/etc/ssl/certs/ca-certificates.crt"), Outside.Inside("/root/authorities.pem"));
        await Outside.ShellAsync($"""
            echo {Address} feeds.example.com >>/etc/hosts
            systemd-run -u rows -p StandardOutput=append:/root/rows {Script("write-rows")}
            """);
        await SettleAsync();
    }

    public static string Script(string name) => $"/tests/Coreutil.FunctionalTests/Failover/{name}";

    public async Task<string> SqlAsync(string sql, string app = "pg") =>
        (await First.ShellAsync($"fleetctl exec --app {app} db psql -qAt -v ON_ERROR_STOP=on app <<'SQL'\n{sql}\nSQL")).Trim();

    /// <summary>Waits until the site would survive the next loss. It only looks, and changes nothing.</summary>
    public async Task SettleAsync()
    {
        const string IsWhole = """
            status=$(fleetctl status | tee /dev/stderr)
            [[ $status = *'3 up, 0 lost'*'3 of 3 members healthy'* && $status =~ ([0-9]+)\ wanted,\ ([0-9]+)\ running ]] &&
                [ ${BASH_REMATCH[1]} = ${BASH_REMATCH[2]} ] && [ $(grep -c 'serving$' <<<$status) = 3 ] &&
                [ $(fleetctl exec --app pg db psql -At -c 'SELECT state FROM pg_stat_replication' | grep -c streaming) = 2 ] &&
                etcdctl get /patroni/pg/pg/sync | grep '"sync_standby":"db'
            """;
        const string Wait = $"until ({IsWhole}) &>/tmp/seen; do [ $SECONDS -lt 180 ] || {{ cat /tmp/seen; exit 1; }}; sleep 1; done";
        (await First.RunAsync(Wait, TimeSpan.FromMinutes(4))).Of("the wait for a whole site");
        await AwaitRowAsync();
    }

    public Task<string> AwaitRowAsync() =>
        Outside.UntilAsync($"[ $(tail -n 1 /root/rows | cut -d. -f1) -gt {DateTimeOffset.UtcNow.ToUnixTimeSeconds()} ]");

    /// <summary>Returns the member that has a role: primary, sync, async, address, engine or etcd.</summary>
    public async Task<int> FindAsync(string role)
    {
        string question = role switch
        {
            "address" => $"ip address | grep -F {Address}/",
            "engine" => "etcdctl get /_coreos.com/fleet/lease/engine-leader | grep -f /etc/machine-id",
            "etcd" => "curl -s 127.0.0.1:2379/v2/stats/self | grep StateLeader",
            _ => $"curl -sf $(cat /var/lib/coreutil/cluster/address):8008/{role}",
        };
        for (double end = Now + 20; ; await Task.Delay(500))
        {
            var answers = await Task.WhenAll(Members.Select(number => this[number].RunAsync(question)));
            int[] holders = [.. Members.Where((_, index) => answers[index].ExitCode == 0)];
            if (holders.Length == 1 || Now > end)
            {
                return Assert.Single(holders);
            }
        }
    }

    /// <summary>Returns what <c>status --failover</c> says about a subject, or null.</summary>
    public async Task<JsonNode?> ForecastAsync(int number, string subject = Url)
    {
        var losses = JsonNode.Parse(await First.ShellAsync($"fleetctl status --failover --machine n{number} -o json"))!;
        return losses[0]!["outages"]!.AsArray().SingleOrDefault(outage => $"{outage!["subject"]}" == subject);
    }

    public Task<string> SetCableAsync(int number, bool isPlugged) =>
        network.ShellAsync($"ip link set vb-{this[number].Name} {(isPlugged ? "up" : "down")}");

    /// <summary>The cable goes first, because the kernel would otherwise tell the peers of the killed programs.</summary>
    public async Task CutPowerAsync(int number)
    {
        await SetCableAsync(number, isPlugged: false);
        await this[number].CrashAsync();
    }

    /// <summary>Waits for the next row, and returns the longest time without one since a moment.</summary>
    /// <param name="faults">Later moments from which the time counts anew.</param>
    public async Task<double> MeasurePauseAsync(double since, params IEnumerable<double> faults)
    {
        await AwaitRowAsync();
        var all = ReadRows().Select(row => double.Parse(row[0], CultureInfo.InvariantCulture));
        double[] times = [since, .. all.Concat(faults).Where(time => time > since).Order()];
        return times.Zip(times.Skip(1), (earlier, later) => later - earlier).Max();
    }

    public async Task<int> ReadTimelineAsync() =>
        Convert.ToInt32(await SqlAsync("SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)"), fromBase: 16);

    public async Task AssertNoRowIsLostAsync()
    {
        string[] acknowledged = [.. ReadRows().Select(row => row[1])];
        Assert.NotEmpty(acknowledged);
        Assert.Empty(acknowledged.Except((await SqlAsync("SELECT title FROM categories")).Split('\n')));
        Report($"0 of {acknowledged.Length} acknowledged rows are lost");
    }

    public async ValueTask DisposeAsync()
    {
        await _end.CancelAsync();
        await Task.WhenAll(_reboots);
        string directory = Directory.CreateDirectory(Path.Combine(Published.Root, "out", "failover", network.Name)).FullName;
        foreach (int number in Members.Take(_reboots.Count))
        {
            var journal = await this[number].RunAsync("journalctl -o short-precise -n 20000");
            await File.WriteAllTextAsync(Path.Combine(directory, $"n{number}.log"), journal.Output);
        }

        await network.DisposeAsync();
        _end.Dispose();
    }

    private static string Bind(string directory, string target) => $"{Published.Root}/{directory}:{target}";

    private IEnumerable<string[]> ReadRows() => File.ReadAllLines(Outside.Inside("/root/rows")).Select(line => line.Split(' '));
}
