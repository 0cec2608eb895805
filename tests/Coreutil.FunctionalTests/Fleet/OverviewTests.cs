using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace Coreutil.FunctionalTests.Fleet;

// "fleetctl status" and the web page, as docs/reference/states.md describes them.
public sealed partial class OverviewTests : IAsyncLifetime
{
    private const string Service = "[Service]\nExecStart=/bin/sh -c 'echo \"<b>hello</b> from %n\"; exec sleep 1000'\n";

    // The lowest contrast of any text on the page, as WCAG 2 defines it.
    private const string Contrast =
        """
        (() => {
          const light = colour => colour.match(/\d+/g).slice(0, 3).reduce((sum, part, i) => sum + ((part / 255 + .055) / 1.055) ** 2.4 * [.2126, .7152, .0722][i], .05);
          const ground = e => getComputedStyle(e).backgroundColor.startsWith('rgba') ? ground(e.parentElement) : getComputedStyle(e).backgroundColor;
          return Math.min(...[...document.querySelectorAll('body *')].map(e => light(getComputedStyle(e).color) / light(ground(e))).map(ratio => Math.max(ratio, 1 / ratio)));
        })()
        """;

    // A busy host must not lose a machine or its leader by accident.
    private static readonly string[] _slow = ["--agent-ttl=20s", "--engine-reconcile-interval=4", "--etcd-request-timeout=5"];
    private static readonly TimeSpan _patience = TimeSpan.FromMinutes(2);

    // Several browsers and clusters at once would starve the other tests.
    private static readonly SemaphoreSlim _turn = new(1);
    private readonly TemporaryDirectory _directory = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync() => await _turn.WaitAsync(Cancel);

    public ValueTask DisposeAsync()
    {
        _turn.Release();
        _directory.Dispose();
        return ValueTask.CompletedTask;
    }

    [Fact]
    public async Task Status_shows_the_same_units_and_events_on_each_machine_after_the_loss_of_one()
    {
        await using var cluster = await FleetCluster.StartAsync(_directory, 3, _slow);
        await StartUnitsAsync(cluster);
        string text = await UntilStatusAsync(cluster[1], "Machines: 3 up, 0 lost\nUnits: 5 wanted, 3 running, 1 pending, 1 restarting\n");
        Assert.Matches(@"db.service\s+-\s+pending.*disk=ssd", text);
        Assert.Equal(2, (await cluster[1].FleetctlAsync("status", "--watch", "db")).ExitCode);
        await using var watch = await Daemon.StartAsync(Published.Link("fleetctl"), [$"--endpoint=unix://{cluster[1].Socket}", "status", "--watch"], () => Task.FromResult(true));
        await watch.UntilAsync(() => Task.FromResult(watch.Log.Contains("3 up, 0 lost", StringComparison.Ordinal)), _patience, "--watch prints nothing");

        await cluster[0].EndAsync("KILL");

        await watch.UntilAsync(() => Task.FromResult(Regex.IsMatch(watch.Log, @"Z\s+-\s+1aaaaaaa\.\.\.\s+lost")), _patience, "--watch misses the event");
        await UntilStatusAsync(cluster[2], "Machines: 2 up, 1 lost\nUnits: 5 wanted, 3 running, 1 pending, 1 restarting");
        string json = "";
        await watch.UntilAsync(
            async () => (json = await ReadAsync(1)) == await ReadAsync(2) && json == await ReadAsync(2, "--driver=etcd", $"--endpoint={cluster.Etcd}"), _patience, "the machines disagree");
        var overview = JsonNode.Parse(json)!;
        Assert.Equal((5, "lost"), ((int)overview["counts"]!["wanted"]!, $"{overview["machines"]![0]!["state"]}"));

        async Task<string> ReadAsync(int machine, params string[] options) => (await cluster[machine].FleetctlAsync([.. options, "status", "-o", "json"])).Of("status");
    }

    [Fact]
    public async Task The_page_follows_three_machines_and_works_by_keyboard_with_a_screen_reader_and_in_both_colour_schemes()
    {
        await using var browser = await Browser.StartAsync(_directory["profile"]);
        await using var cluster = await FleetCluster.StartNamedAsync(_directory, 3, _slow);
        await using var dashboard = await DashboardRun.StartAsync(cluster[0].Socket);
        await browser.OpenAsync(dashboard.Link);
        await browser.UntilAsync("#counts", "Machines up 3 Machines lost 0 Units wanted 0");

        // A new leader records only the changes after its first look at the registry, which can take a second.
        await browser.UntilAsync("#events", "leads the cluster");
        await StartUnitsAsync(cluster);
        await browser.UntilAsync("#counts", "wanted 5 Units running 3 Units pending 1 Units restarting 1");
        await browser.UntilAsync("#events", "restarting");
        await browser.UntilAsync("#etcd", "etcd: 1 of 1 member healthy");

        string[] spoken = await browser.ReadAccessibleAsync();
        Assert.All(
            ["main: ", "status: ", "searchbox: Filter", "table: Units", "table: Machines", "table: Events", "columnheader: State", "rowheader: db.service", "cell: pending"],
            node => Assert.Contains(node, spoken));
        Assert.DoesNotContain("button: ", spoken);
        foreach (string scheme in (string[])["dark", "light"])
        {
            await browser.PreferAsync(scheme);
            Assert.Equal(scheme, await browser.EvaluateAsync(@"getComputedStyle(document.body).backgroundColor.match(/\d+/)[0] < 128 ? 'dark' : 'light'"));
            Assert.InRange(double.Parse(await browser.EvaluateAsync(Contrast), CultureInfo.InvariantCulture), 4.5, 21);
        }

        await browser.UntilAsync("#units", "MiB");
        await browser.PhotographAsync("overview-3.png");
        await OpenUnitAsync(browser, "db.");
        string all = $"{NameOf(cluster[0])}, {NameOf(cluster[1])}, {NameOf(cluster[2])}";
        await browser.UntilAsync("#obstacles", $"{all}: local Machine metadata insufficient");
        await browser.PressAsync("Escape");

        // The log comes from another machine, and its markup stays text.
        await OpenUnitAsync(browser, "web@ 2aaaaaaa");
        string unit = await browser.EvaluateAsync("document.querySelector('dialog h2').textContent");
        await browser.UntilAsync("#log", $"<b>hello</b> from {unit}");
        Assert.Contains($"dialog: {unit}", await browser.ReadAccessibleAsync());
        await browser.UntilAsync("#unit .actions", "Restart Stop");
        await browser.PressAsync("Tab", "Tab", "Enter");
        await browser.UntilAsync("#question[open] :focus", "Cancel");
        await browser.PressAsync("Tab", "Enter");
        await browser.UntilAsync("#state", "stopped");
        Assert.Empty(await cluster[1].MainPidsAsync(unit));
        await browser.UntilAsync("#unit :focus", "Start");
        await browser.PressAsync("Enter");
        await browser.UntilAsync("#state", "running");
        await browser.PressAsync("Escape");
        await browser.UntilAsync("tbody button:focus", unit);

        await browser.ResizeAsync(320, 900);
        Assert.Equal("true", await browser.EvaluateAsync("document.documentElement.scrollWidth <= 320"));

        // The page admits an outage, and recovers from it and from a reload of fleetd.
        await cluster.KillEtcdAsync();
        await browser.UntilAsync("#connection", "Out of date: fleet server unable to communicate with etcd");
        await cluster.StartEtcdAsync();
        await browser.UntilAsync("#connection", "Live");
        await cluster[0].Process.SignalAsync("HUP");
        await cluster[1].UntilRegisteredAsync();
        (await cluster[1].FleetctlAsync("destroy", "db")).Of("destroy");
        await browser.UntilAsync("#counts", "wanted 4");
    }

    [Fact]
    public async Task The_link_of_the_dashboard_works_once_and_a_server_on_another_port_gets_no_credential()
    {
        await using var browser = await Browser.StartAsync(_directory["profile"]);
        await using var cluster = await FleetCluster.StartAsync(_directory, 1, _slow);
        await using var dashboard = await DashboardRun.StartAsync(cluster[0].Socket);
        using var other = new TcpListener(IPAddress.Loopback, 0);
        other.Start();

        // fleetctl gives the browser such a file, so the cookie must hold after a navigation from another site.
        await File.WriteAllTextAsync(_directory["open.html"], $"""<meta http-equiv="refresh" content="0; url={dashboard.Link}">""", Cancel);
        await browser.OpenAsync($"file://{_directory["open.html"]}", loads: 2);
        await browser.UntilAsync("#connection", "Live");
        var page = new Uri(await browser.EvaluateAsync("location.href"));
        await browser.OpenAsync(dashboard.Link);
        await browser.UntilAsync("body", "works once");
        await browser.OpenAsync($"{page}");
        await browser.UntilAsync("#connection", "Live");

        var reading = ReadRequestAsync().WaitAsync(_patience, Cancel);
        await browser.EvaluateAsync($"setTimeout(() => location = 'http://{other.LocalEndpoint}/')");
        Assert.StartsWith("GET / ", await reading, StringComparison.Ordinal);
        Assert.DoesNotMatch($"(?i)cookie|{page.AbsolutePath.Trim('/')}", await reading);
        using var withoutCookie = await Daemon.Http.GetAsync(new Uri(page, "fleet/v1/x-runs"), Cancel);
        Assert.Equal(HttpStatusCode.Forbidden, withoutCookie.StatusCode);

        async Task<string> ReadRequestAsync()
        {
            using var client = await other.AcceptSocketAsync(Cancel);
            byte[] head = new byte[8192];
            return Encoding.ASCII.GetString(head, 0, await client.ReceiveAsync(head, Cancel));
        }
    }

    [Fact]
    public async Task Neither_a_reader_nor_a_foreign_page_changes_anything()
    {
        await using var browser = await Browser.StartAsync(_directory["profile"]);
        var (reader, writer) = ($"http://127.0.0.1:{FreePorts.Next()}", $"http://127.0.0.1:{FreePorts.Next()}");
        await using var cluster = await FleetCluster.StartAsync(_directory, 1, [.. _slow, $"--listen=unix://{_directory["m1"]}/fleet.sock,{reader}?readonly=true,{writer}?insecure=true"]);
        string global = await cluster.WriteUnitAsync("a.service", $"{Service}[X-Fleet]\nGlobal=true\n");
        (await cluster[0].FleetctlAsync("start", global)).Of("start");
        const string Stop = "/fleet/v1/x-units/a.service/stop";
        const string TryStop = $"fetch('{Stop}', {{ method: 'POST' }}).then(reply => reply.status)";

        await browser.OpenAsync(reader);
        await browser.UntilAsync("#connection", "Live, read-only");
        await OpenUnitAsync(browser, "a.service");
        await browser.UntilAsync("#log", "hello");
        await browser.UntilAsync("#file", "ExecStart=");
        Assert.Equal(["button: Close"], await ReadButtonsAsync(browser));
        await browser.PressAsync("Escape");
        await browser.EvaluateAsync("document.querySelector('#filter').value = ''");
        (await cluster[0].FleetctlAsync("drain", cluster[0].Id)).Of("drain");
        await browser.UntilAsync("#machines", "drained");
        await browser.ClickAsync("#machines", Dns.GetHostName());
        await browser.UntilAsync("#drain-progress", "complete");
        Assert.Equal(["button: Close", "button: Show its units"], (await ReadButtonsAsync(browser)).Order(StringComparer.Ordinal));
        Assert.Equal("403", await browser.EvaluateAsync(TryStop));
        Assert.Contains("TrustedHTML", await browser.EvaluateAsync("document.body.innerHTML = '<b>'"), StringComparison.Ordinal);

        await browser.OpenAsync(writer.Replace("127.0.0.1", "evil.example", StringComparison.Ordinal));
        await browser.UntilAsync("body", "use the IP address");
        Assert.Equal("403", await browser.EvaluateAsync(TryStop));
        await browser.EvaluateAsync($"Object.assign(document.body.appendChild(document.createElement('form')), {{ method: 'POST', action: '{writer}{Stop}' }}).submit()");
        await browser.UntilAsync("body", "own web page");

        await UntilStatusAsync(cluster[0], "1 wanted, 1 running");
        using var plain = await Daemon.Http.GetAsync(new Uri(writer), Cancel);
        Assert.Equal(HttpStatusCode.MethodNotAllowed, plain.StatusCode);
    }

    [Fact]
    public async Task With_a_thousand_machines_the_page_and_status_stay_small_and_show_trouble_first()
    {
        await using var browser = await Browser.StartAsync(_directory["profile"]);
        await using var cluster = await FleetCluster.StartNamedAsync(_directory, 1, [.. _slow, "--agent-ttl=10m"]);
        (await cluster[0].FleetctlAsync("start", await cluster.WriteUnitAsync("exporter.service", $"{Service}[X-Fleet]\nGlobal=true\n"))).Of("start");

        // A leader records only the changes that follow its first event.
        await browser.OpenAsync($"http://localhost:{cluster[0].Port}/");
        await browser.UntilAsync("#events", "leads the cluster");
        using var http = new HttpClient();
        string version = (await File.ReadAllTextAsync(Path.Combine(Published.Root, "VERSION"))).Trim();
        await Parallel.ForAsync(1, 1000, new ParallelOptions { MaxDegreeOfParallelism = 16 }, async (number, _) =>
        {
            await SetAsync($"machines/{Id(number)}/object", $$"""
                {"PublicIP":"10.0.{{number / 250}}.{{(number % 250) + 1}}","Metadata":{"rack":"r{{number / 40}}"},
                 "x-instance":"1","x-version":"{{version}}","x-hostname":"node{{number}}"}
                """);
            await PublishAsync(number, "active", "running");
        });
        await browser.PreferAsync("dark");
        await browser.OpenAsync($"http://localhost:{cluster[0].Port}/");
        await browser.UntilAsync("#counts", "Machines up 1,000 Machines lost 0 Units wanted 1,000 Units running 1,000");

        await browser.PressAsync("Tab", "Enter");
        await browser.UntilAsync("#connection", "Paused");
        await browser.PressAsync("Enter");
        await browser.UntilAsync("#connection", "Live");
        await PublishAsync(777, "failed", "failed");

        await browser.UntilAsync("#units tbody tr", "failed node777");
        await browser.UntilAsync("#machines tbody tr", "node777 10.0.3.28 up 0 of 1");
        await browser.UntilAsync("#events", "failed");
        await browser.UntilAsync("#units", "MiB");
        await browser.PhotographAsync("overview-1000.png");
        Assert.Equal("true", await browser.EvaluateAsync("document.querySelectorAll('*').length < 900"));
        await browser.PressAsync("/", "Tab", "Tab", "Enter");
        await browser.UntilAsync("#found", "units: 31 to 60 of 1,000");
        await browser.TypeAsync("/rack=r24");
        await browser.UntilAsync("#found", "machines: 1 to 10 of 40");
        string text = await UntilStatusAsync(cluster[0], "and 990 more");
        Assert.Contains("10.0.3.28", text, StringComparison.Ordinal);
        Assert.InRange(text.Split('\n').Length, 10, 40);

        static string Id(int number) => $"{unchecked((uint)number * 2654435761):x8}{number:x24}";

        Task PublishAsync(int number, string active, string sub) =>
            SetAsync($"states/exporter.service/{Id(number)}", $$"""{"loadState":"loaded","activeState":"{{active}}","subState":"{{sub}}"}""");

        async Task SetAsync(string key, string value)
        {
            using var reply = await http.PutAsync(new Uri($"{cluster.Etcd}/v2/keys/_coreos.com/fleet/{key}?value={Uri.EscapeDataString(value)}"), null, Cancel);
            reply.EnsureSuccessStatusCode();
        }
    }

    /// <summary>Machines that share the name of this host are told apart by their IDs.</summary>
    private static string NameOf(FleetMachine machine) => machine.HostName ?? $"{Dns.GetHostName()}/{machine.Id[..8]}";

    private static async Task<IEnumerable<string>> ReadButtonsAsync(Browser browser) =>
        (await browser.ReadAccessibleAsync()).Where(node => node.StartsWith("button", StringComparison.Ordinal));

    private static async Task OpenUnitAsync(Browser browser, string filter)
    {
        await browser.TypeAsync($"/{filter}");
        await browser.PressAsync("Tab", "Enter");
    }

    private static async Task<string> UntilStatusAsync(FleetMachine machine, string part)
    {
        string text = "";
        await machine.Process.UntilAsync(async () => (text = (await machine.FleetctlAsync("status")).Output).Contains(part, StringComparison.Ordinal), _patience, $"status lacks {part}");
        return text;
    }

    private async Task StartUnitsAsync(FleetCluster cluster)
    {
        await cluster.WriteUnitAsync("web@.service", Service);
        string pending = await cluster.WriteUnitAsync("db.service", $"{Service}[X-Fleet]\nMachineMetadata=disk=ssd\n");
        string restarting = await cluster.WriteUnitAsync("mailer.service", "[Service]\nExecStart=/bin/false\nRestart=always\nRestartSec=1h\n");
        (await cluster[0].FleetctlAsync("start", _directory["web@1.service"], _directory["web@2.service"], _directory["web@3.service"])).Of("start");
        (await cluster[0].FleetctlAsync("start", "--no-block", pending, restarting)).Of("start");
    }
}
