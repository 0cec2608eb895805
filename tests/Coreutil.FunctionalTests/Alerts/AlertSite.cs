using System.Globalization;
using System.Text.Json;
using Coreutil.FunctionalTests.Fleet;
using Coreutil.FunctionalTests.Metrics;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Alerts;

/// <param name="Time">The Unix time at which the receiver got it.</param>
internal sealed record ToldAlert(long Time, string State, string Name, string Subject);

/// <summary>
/// Three members in a network of their own. Its gateway has the receiver, and a Prometheus with the packaged rules, in which
/// the delays above ten minutes are five. n1 leads, and n2 has the ingress.
/// </summary>
internal sealed class AlertSite(HostNetwork network) : IAsyncDisposable
{
    /// <summary><c>unit NAME LINE…</c> writes a service, and <c>web NAME HOST LINE…</c> one that serves /srv/NAME.</summary>
    private const string Functions = """
        set -e
        cd /root
        etcdctl() { coreutil etcdctl --timeout 30s --total-timeout 30s "$@"; }
        unit() { name=$1; shift; printf '%s\n' [Service] "$@" >$name.service; }
        web() {
          unit $1 "ExecStart=/srv/busybox httpd -f -p \${PORT} -h /srv/$1" "Environment=VERSION=$RANDOM$RANDOM" StateDirectory=$1 \
            [X-Fleet] Sticky=false Port=auto Check=/up AnnounceDelaySec=0 "MachineMetadata=$2=yes" "${@:3}"
        }
        """;

    private readonly List<Daemon> _daemons = [];

    public static long Now => TimeProvider.System.GetUtcNow().ToUnixTimeSeconds();

    public static string Receiver => $"{Published.Root}/tests/Coreutil.FunctionalTests/Alerts/receiver.sh";

    public HostNetwork Network => network;

    public ToldAlert[] Told => [.. LinesOf("POST").SelectMany(ReadMessage)];

    public int Heartbeats => LinesOf("GET").Length;

    public static void Note(string text) => TestContext.Current.TestOutputHelper!.WriteLine(text);

    /// <param name="preparation">Runs on each host before its setup.</param>
    public async Task StartAsync(string preparation = "")
    {
        await Task.WhenAll(Enumerable.Range(1, 3).Select(number => BootAsync(number, preparation)));
        await RunAsync(1, $"coreutil setup {OptionsOf(1)}");
        string[] joins = await SetupTests.InviteAsync(network["n1"], 2);
        await RunAsync(2, $"{joins[0]} {OptionsOf(2)} --ingress");
        await RunAsync(3, $"{joins[1]} {OptionsOf(3)}");
        await StartPrometheusAsync();

        await RunAsync(2, $"""
            printf '%s=http://{network.Gateway}:9000/hush\n' ALERT_URL HEARTBEAT_URL | fleetctl secret set pager
            if fleetctl alerts enable pager 2>refusal; then exit 1; fi
            grep 'ALERT_URL accepts no connection' refusal
            """);
        await StartOnGatewayAsync(PeerFiles.Command("socat"), "TCP-LISTEN:9000,fork,reuseaddr", $"EXEC:{Receiver} {network.Directory.Path}");
        await UntilAsync(2, "fleetctl alerts enable pager");
        Assert.Contains("TEST", LinesOf("POST")[0], StringComparison.Ordinal);
    }

    public async Task BootAsync(int number, string preparation = "")
    {
        Assert.SkipUnless(File.Exists("/bin/busybox"), "busybox is missing: install busybox-static");
        string restic = PeerFiles.Cached("restic-0.18/usr/bin/restic");
        await network.BootAsync(number, binds: [.. HostNetwork.Installed, "/bin/busybox:/srv/busybox", $"{restic}:/usr/bin/restic"]);
        await RunAsync(number, $"coreutil --install /usr/bin; mkdir /srv/shop /srv/api; touch /srv/shop/up /srv/api/up\n{preparation}");
    }

    public async Task<string> RunAsync(int host, string script) =>
        (await network[$"n{host}"].RunAsync($"{Functions}\n{script}", TimeSpan.FromMinutes(10))).Of(script);

    public Task<string> UntilAsync(int host, string command) =>
        RunAsync(host, $"until ({command}) >last 2>&1; do [ $SECONDS -lt 240 ] || {{ cat last >&2; exit 1; }}; sleep 2; done; cat last");

    /// <summary>A busy test machine can have moved the lease, so the others give it up until n1 has it.</summary>
    public async Task LetFirstLeadAsync()
    {
        const string Leads = "etcdctl get /_coreos.com/fleet/lease/engine-leader | grep $(cat /etc/machine-id)";
        if ((await network["n1"].RunAsync(Leads)).ExitCode != 0)
        {
            await Task.WhenAll(RunAsync(2, "systemctl stop fleet"), RunAsync(3, "systemctl stop fleet"));
            await UntilAsync(1, Leads);
            await Task.WhenAll(RunAsync(2, "systemctl start fleet"), RunAsync(3, "systemctl start fleet"));
            await UntilAsync(2, "fleetctl status | grep '3 up'");
        }
    }

    public async Task<ToldAlert> UntilToldAsync(string state, string name, int minutes = 5)
    {
        await UntilAsync(() => Task.FromResult(Told.Any(IsMeant)), minutes, $"the receiver lacks: {state} {name}");
        return Told.First(IsMeant);

        bool IsMeant(ToldAlert told) => told.State == state && told.Name == name;
    }

    public async Task UntilAsync(Func<Task<bool>> isReached, int minutes, string failure)
    {
        for (long end = Now + (minutes * 60); !await isReached(); await Task.Delay(1000, TestContext.Current.CancellationToken))
        {
            if (Now > end)
            {
                Assert.Fail($"{failure}\n{await network["n2"].RunAsync("fleetctl status; journalctl -u fleet -n 30")}");
            }
        }
    }

    /// <summary>Returns the names of all alerts that Prometheus has fired so far.</summary>
    public async Task<string[]> ReadPrometheusAsync()
    {
        const string Query = """group by (alertname) (max_over_time(ALERTS{alertstate="firing"}[3h]))""";
        string json = await network.ShellAsync($"curl -sS --noproxy '*' 127.0.0.1:9090/api/v1/query --data-urlencode 'query={Query}'");
        using var answer = JsonDocument.Parse(json);
        var series = answer.RootElement.GetProperty("data").GetProperty("result").EnumerateArray();
        return [.. series.Select(one => one.GetProperty("metric").GetProperty("alertname").ToString())];
    }

    public Task UntilPrometheusHasAsync(string name) =>
        UntilAsync(async () => (await ReadPrometheusAsync()).Contains(name), minutes: 5, $"Prometheus lacks {name}");

    /// <summary>Returns the link to n2's dashboard.</summary>
    public async Task<string> OpenDashboardAsync()
    {
        var dashboard = await DashboardRun.StartAsync(network["n2"].Inside("/run/fleet.sock"));
        _daemons.Add(dashboard.Process);
        return dashboard.Link;
    }

    public async ValueTask DisposeAsync()
    {
        Array.ForEach(LinesOf("POST"), Note);
        await Task.WhenAll(_daemons.Select(daemon => daemon.DisposeAsync().AsTask()));
        await network.DisposeAsync();
    }

    private static string OptionsOf(int number) => $"--metrics 10.0.0.{number}:9101 --metadata n{number}=yes,any=yes";

    private static ToldAlert[] ReadMessage(string line)
    {
        string[] parts = line.Split(' ', 2);
        long time = long.Parse(parts[0], CultureInfo.InvariantCulture);
        using var body = JsonDocument.Parse(parts[1]);
        return [.. body.RootElement.GetProperty("alerts").EnumerateArray().Select(Read)];

        ToldAlert Read(JsonElement one) =>
            new(time, $"{one.GetProperty("state")}", $"{one.GetProperty("name")}", $"{one.GetProperty("subject")}");
    }

    /// <summary>Leaves out a line that is still being written.</summary>
    private string[] LinesOf(string method) =>
        File.Exists(network.Directory[method]) ? File.ReadAllText(network.Directory[method]).Split('\n')[..^1] : [];

    private async Task StartPrometheusAsync()
    {
        string config = network.Directory["prometheus.yml"];
        await network.ShellAsync($"sed -E 's/for: (30m|1d)$/for: 5m/' {Prometheus.RulesFile} >{config}.rules");
        await File.WriteAllTextAsync(config, $$"""
            global: { scrape_interval: 10s, evaluation_interval: 5s }
            rule_files: ["{{config}}.rules"]
            scrape_configs:
              - job_name: coreutil
                static_configs:
                  - targets: ["10.0.0.1:9101", "10.0.0.2:9101", "10.0.0.3:9101"]
            """);
        await StartOnGatewayAsync(Prometheus.Find("prometheus"), $"--config.file={config}", $"--storage.tsdb.path={config}.data");
    }

    private async Task StartOnGatewayAsync(params string[] command) =>
        _daemons.Add(await Daemon.StartAsync("nsenter", [$"--net=/run/netns/{network.Name}", .. command], () => Task.FromResult(true)));
}
