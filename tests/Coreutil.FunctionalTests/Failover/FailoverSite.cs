using System.Globalization;
using System.Text.Json.Nodes;
using Coreutil.FunctionalTests.Backups;
using Coreutil.FunctionalTests.Documents;
using Coreutil.FunctionalTests.Faults;
using Coreutil.FunctionalTests.Routes;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Failover;

/// <summary>
/// Three members with the site of the guide to failover, and the laptop of its reader. Host 8 is outside, has the bucket, and writes rows
/// over HTTPS.
/// </summary>
internal sealed class FailoverSite(FaultyNetwork faults) : IAsyncDisposable
{
    public const string Guide = "docs/guides/failover.md";
    public const string Url = "https://feeds.example.com";
    public const string Deploy = "fleetctl deploy --set-file examples/postgres/postgres.values examples/postgres";
    public const string Address = "192.0.2.100";

    private readonly CancellationTokenSource _end = new();
    private readonly List<Task> _reboots = [];

    public static double Now => DateTimeOffset.UtcNow.ToUnixTimeMilliseconds() / 1000.0;

    public HostNetwork Network => faults.Network;

    public FaultyNetwork Faults => faults;

    /// <summary>The numbers of the members.</summary>
    public List<int> Members { get; } = [1, 2, 3];

    public NspawnHost Outside => this[8];

    public SiteBucket Bucket => new(Outside);

    public SiteLaptop Laptop => new(Network["laptop"]);

    /// <summary>The member that takes the test's commands.</summary>
    public NspawnHost First => this[Members[0]];

    /// <summary>When the newest row was acknowledged.</summary>
    public double LastRow => double.Parse(ReadRows().Last()[0], CultureInfo.InvariantCulture);

    public NspawnHost this[int number] => Network[$"n{number}"];

    public static void Report(FormattableString line) =>
        TestContext.Current.TestOutputHelper!.WriteLine($"measured: {FormattableString.Invariant(line)}");

    public static void SkipUnlessSoaking(string target = "failover") =>
        Assert.SkipWhen(
            Environment.GetEnvironmentVariable("COREUTIL_SOAK") is null, $"./build.sh soak --target {target} runs this test");

    public static async Task<FailoverSite> CreateAsync() =>
        new(await FaultyNetwork.StartAsync($"{CacheDirectory.Of("bookworm-failover")}:{NspawnHost.Root}"));

    /// <param name="hasOldVersion">The hosts also have the PostgreSQL of Debian 12, as after an upgrade.</param>
    public static async Task<FailoverSite> CreateOnDebian13Async(bool hasOldVersion = false)
    {
        string root = $"{CacheDirectory.Of("trixie-failover")}:{NspawnHost.NewestRoot}";
        return new(await FaultyNetwork.StartAsync(hasOldVersion ? $"{CacheDirectory.Of("postgresql-15")}:{root}" : root));
    }

    public async Task FormClusterAsync()
    {
        await BootAllAsync();
        await JoinMembersAsync();
    }

    public async Task BootAllAsync()
    {
        var store = BackupSite.StartStoreAsync(Network, Bind("tests", "/tests"));
        await Task.WhenAll([store, SiteLaptop.BootAsync(Network), .. Members.Select(BootAsync)]);
        await Bucket.StartAsync();
        await Pebble.StartAsync(First, "ca.example.com");
    }

    /// <summary>Makes a new cluster of the members, which have booted.</summary>
    public async Task JoinMembersAsync()
    {
        await Task.WhenAll(Members.Select(number => Bucket.AdmitAsync(this[number])));
        await Laptop.ConnectAsync([.. Members.Select(number => this[number])]);
        string certificates = Members[0] == 1 ? "--acme-email ann@example.com" : "";
        await First.ShellAsync($"coreutil setup {OptionsOf(Members[0])} {certificates}");
        string[] joins = await SetupTests.InviteAsync(First, 2);
        await Task.WhenAll(Members.Skip(1).Zip(joins, (number, join) => this[number].ShellAsync($"{join} {OptionsOf(number)}")));
        Assert.Equal("0\n", await First.UntilAsync("grep . /root/ended"));
        await First.ShellAsync(BackupSite.SetVault);
    }

    /// <summary>The cluster uses the private network, as after <c>fleetctl setup --network</c>.</summary>
    public string OptionsOf(int number) => $"--address {Network.AddressOf(number)} --ingress";

    public async Task<NspawnHost> BootAsync(int number)
    {
        string miniflux = $"{PeerFiles.Cached("miniflux/usr/bin/miniflux")}:/usr/bin/miniflux";
        var host = await faults.BootInstalledAsync(
            number, Bind("examples", "/examples"), Bind("tests", "/tests"), BackupSite.ResticOf(number), Pebble.Bind, miniflux);
        await host.ShellAsync($"""
            systemctl disable --now haproxy
            cp -R /examples /root/
            echo {Address} feeds.example.com >>/etc/hosts
            sync --file-system /root
            """);
        _reboots.Add(host.FollowRebootsAsync(_end.Token));
        return host;
    }

    public async Task FollowAsync(params string[] sections)
    {
        using var reader = new Reader(Network);
        await reader.FollowAsync(Guide, sections);
    }

    /// <summary>Returns when the client outside writes its rows.</summary>
    public async Task DeployAsync()
    {
        await FollowAsync("Run the database", "Connect your program", "Keep the address");
        await StartWriterAsync();
    }

    /// <summary>Saves the program of the guide as 0.7.0 has shown it, which logs in as the database's owner.</summary>
    public async Task SaveProgramOf07Async()
    {
        const string Login = "s/^CredentialEnvironmentFile=@DB@-login/CredentialEnvironment=PGPASSWORD=@DB@-password/";
        await FollowAsync("Connect your program");
        await Laptop.TypeAsync($@"sed -i '{Login}; s/?sslmode/?user=app\&sslmode/' feeds/*.service");
    }

    public async Task StartWriterAsync()
    {
        await SqlAsync("""
            INSERT INTO users (username) VALUES ('ann');
            INSERT INTO api_keys (user_id, token, description) VALUES (1, 'token', 'test');
            CREATE ROLE probe LOGIN PASSWORD 'probe'
            """);
        File.Copy(First.Inside("/etc/ssl/certs/ca-certificates.crt"), Outside.Inside("/root/authorities.pem"));
        await Outside.ShellAsync($"""
            echo {Address} feeds.example.com >>/etc/hosts
            systemd-run -u rows -p StandardOutput=append:/root/rows -p StandardError=append:/root/failures {Script("write-rows")}
            """);
        await SettleAsync();
    }

    public static string Script(string name) => $"/tests/Coreutil.FunctionalTests/Failover/{name}";

    public async Task<string> SqlAsync(string sql, string app = "pg", string database = "app") =>
        (await First.ShellAsync($"fleetctl exec --app {app} db psql -qAt -v ON_ERROR_STOP=on {database} <<'SQL'\n{sql}\nSQL")).Trim();

    /// <summary>Waits until the primary says something about its archive, and returns that.</summary>
    public async Task<string> AwaitArchiveAsync(string pattern = "^Works", string app = "pg")
    {
        string read = $"fleetctl exec --app {app} db cat /run/{app}-db/archive-status";
        string wait = $"until {read} | grep -E '{pattern}'; do [ $SECONDS -lt 300 ] || {{ {read}; exit 1; }}; sleep 3; done 2>/dev/null";
        return await First.TypeAsync(wait);
    }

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
        var outcome = await First.RunAsync(Wait, TimeSpan.FromMinutes(4));
        if (outcome.ExitCode != 0)
        {
            var logs = await First.RunAsync("fleetctl logs --lines 40 --app pg 'db@*' 2>&1");
            TestContext.Current.TestOutputHelper!.WriteLine(logs.Output);
        }

        outcome.Of("the wait for a whole site");
        await AwaitRowAsync();
    }

    public Task<string> AwaitRowAsync() =>
        Outside.UntilAsync($"[ $(tail -n 1 /root/rows | cut -d. -f1) -gt {DateTimeOffset.UtcNow.ToUnixTimeSeconds()} ]");

    /// <summary>Returns the member that has a role: primary, sync, async, address, engine or etcd.</summary>
    public async Task<int> FindAsync(string role)
    {
        for (double end = Now + 20; ; await Task.Delay(500))
        {
            var answers = await Task.WhenAll(Members.Select(number => this[number].RunAsync(AskFor(role))));
            int[] holders = [.. Members.Where((_, index) => answers[index].ExitCode == 0)];
            if (holders.Length == 1 || Now > end)
            {
                return Assert.Single(holders);
            }
        }
    }

    /// <summary>Gives a member one of the roles address, engine and etcd.</summary>
    public async Task MoveAsync(string role, int number)
    {
        const string TakeLead = "etcdctl --endpoints unix:///run/etcd-root/etcd.sock --timeout 30s --total-timeout 30s member move-leader "
            + """$(curl -s 127.0.0.1:2379/v2/stats/self | grep -oP '"id":"\K\w+')""";
        if ((await this[number].RunAsync(AskFor(role))).ExitCode == 0)
        {
            return;
        }

        if (role == "etcd")
        {
            await this[number].UntilAsync($"{AskFor(role)} || {{ {TakeLead}; false; }}");
            return;
        }

        string unit = role == "address" ? "address-keepalived" : "fleet";
        NspawnHost[] rivals = [.. Members.Where(other => other != number).Select(other => this[other])];
        await Task.WhenAll(rivals.Select(host => host.ShellAsync($"systemctl stop {unit}")));
        await this[number].UntilAsync(AskFor(role));
        await Task.WhenAll(rivals.Select(host => host.ShellAsync($"systemctl start {unit}; sleep 5")));
    }

    /// <summary>Returns what <c>status --failover</c> says about a subject, or null.</summary>
    public async Task<JsonNode?> ForecastAsync(int number, string subject = Url)
    {
        var losses = JsonNode.Parse(await First.ShellAsync($"fleetctl status --failover --machine n{number} -o json"))!;
        return losses[0]!["outages"]!.AsArray().SingleOrDefault(outage => $"{outage!["subject"]}" == subject);
    }

    /// <summary>Waits for the next row, and returns the longest time without one since a moment.</summary>
    public async Task<double> MeasurePauseAsync(double since)
    {
        await AwaitRowAsync();
        var all = ReadRows().Select(row => double.Parse(row[0], CultureInfo.InvariantCulture));
        double[] times = [since, .. all.Where(time => time > since)];
        return times.Zip(times.Skip(1), (earlier, later) => later - earlier).Max();
    }

    /// <summary>Returns when each visit began that has failed since a moment. A visit can take five seconds to fail.</summary>
    public double[] ReadFailedVisits(double since)
    {
        var lines = File.ReadAllLines(Outside.Inside("/root/failures"));
        return [.. lines.Select(line => double.Parse(line.Split(' ')[0], CultureInfo.InvariantCulture)).Where(time => time > since)];
    }

    public async Task<int> ReadTimelineAsync() =>
        Convert.ToInt32(await SqlAsync("SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)"), fromBase: 16);

    /// <summary>Returns when each row was acknowledged that a database lacks.</summary>
    public async Task<double[]> FindLostRowsAsync(string app)
    {
        string[][] acknowledged = [.. ReadRows()];
        HashSet<string> stored = [.. (await SqlAsync("SELECT title FROM categories", app)).Split('\n')];
        return [.. acknowledged.Where(row => !stored.Contains(row[1])).Select(row => double.Parse(row[0], CultureInfo.InvariantCulture))];
    }

    public async Task AssertNoRowIsLostAsync(string app = "pg")
    {
        string[][] acknowledged = [.. ReadRows()];
        Assert.NotEmpty(acknowledged);
        Assert.Empty(await FindLostRowsAsync(app));
        Report($"0 of {acknowledged.Length} acknowledged rows are lost");
    }

    public async ValueTask DisposeAsync()
    {
        try
        {
            faults.ResumeDisks();
            await _end.CancelAsync();
            await Task.WhenAll(_reboots);
            await SaveJournalsAsync();
        }
        finally
        {
            await faults.DisposeAsync();
            _end.Dispose();
        }
    }

    /// <summary>Returns a command that succeeds only on the member with this role.</summary>
    private static string AskFor(string role) => role switch
    {
        "address" => $"ip address | grep -F {Address}/",
        "engine" => "etcdctl get /_coreos.com/fleet/lease/engine-leader | grep -f /etc/machine-id",
        "etcd" => "curl -s 127.0.0.1:2379/v2/stats/self | grep StateLeader",
        _ => $"curl -sf $(cat /var/lib/coreutil/cluster/address):8008/{role}",
    };

    private static string Bind(string directory, string target) => $"{Published.Root}/{directory}:{target}";

    private async Task SaveJournalsAsync()
    {
        string directory = Directory.CreateDirectory(Path.Combine(Published.Root, "out", "failover", Network.Name)).FullName;
        foreach (int number in Members.Take(_reboots.Count).Where(number => this[number].IsRunning))
        {
            var journal = await this[number].RunAsync("journalctl -o short-precise -n 20000");
            await File.WriteAllTextAsync(Path.Combine(directory, $"n{number}.log"), journal.Output);
        }
    }

    private IEnumerable<string[]> ReadRows() => File.ReadAllLines(Outside.Inside("/root/rows")).Select(line => line.Split(' '));
}
