using System.Globalization;
using System.Net;
using System.Text;

namespace Coreutil.FunctionalTests.Fleet;

// The buttons of the page, and its deployments, timers and drains: docs/guides/dashboard.md, "Change the cluster".
public sealed partial class OverviewTests
{
    private const int PhoneWidth = 360;

    // The elements that reach beyond the screen, or whose content needs sideways scrolling.
    private const string TooWide =
        """
        [...document.querySelectorAll('html, section, dialog[open], pre')]
          .filter(box => box.scrollWidth > box.clientWidth || box.getBoundingClientRect().right > innerWidth)
          .map(box => box.id || box.tagName).join()
        """;

    // A browser fails a request in this way when its network changes.
    private static string LoseNextRead(string resource) =>
        $$"""
        var hasLostRead = false;
        var realFetch = realFetch ?? fetch;
        fetch = (url, options) => {
          if (hasLostRead || !url.includes('{{resource}}')) return realFetch(url, options);
          hasLostRead = true;
          return Promise.reject(new TypeError('Failed to fetch'));
        };
        """;

    // The parts share one cluster, because most of their time is spent waiting until units have stayed healthy.
    [Fact]
    public async Task The_page_asks_before_anything_stops_and_follows_deployments_drains_and_restarts_also_on_a_phone()
    {
        await using var browser = await Browser.StartAsync(_directory["profile"]);
        await using var cluster = await FleetCluster.StartNamedAsync(_directory, 2, _slow);
        await StartApplicationAsync(cluster);
        await using var dashboard = await DashboardRun.StartAsync(cluster[0].Socket);
        await browser.OpenAsync(dashboard.Link);
        await browser.UntilAsync("#counts", "running 7 Units pending 0 Units restarting 0 Units unready 0 Units failed 2");
        var untouched = await cluster.MainPidsAsync("db.service", "api@1.service");
        string moving = (await cluster[1].MainPidsAsync("web@1.service", "web@2.service")).Keys.Single().Split('/')[1];

        // This deployment observes its first instance for an hour, and so holds the drain back.
        string template = await cluster.WriteUnitAsync("web@.service", $"{Service}Environment=VERSION=2\n");
        string[] deploy = [$"--endpoint=unix://{cluster[0].Socket}", "deploy", "--wait=1h", template];
        await using var deployment = await Daemon.StartAsync(Published.Link("fleetctl"), deploy, () => Task.FromResult(true));
        await DeclineStopsAsync(browser, cluster);
        await SeeRefusedRestartAsync(browser);
        await SeeDeploymentsAndTimersAsync(browser, cluster);
        await EndHaltedDrainAsync(browser, cluster, moving);
        await BeginDrainAsync(browser, cluster, moving);

        var rollback = cluster[0].FleetctlAsync("rollback");
        await RestartGlobalUnitAsync(browser, cluster);
        (await rollback).Of("rollback");

        await browser.UntilAsync("#deployments tbody", "2 web@.service restored 0 of 3");
        await browser.UntilAsync("#deployments tbody", "a user aborted it");
        await browser.ClickAsync("#machines", NameOf(cluster[1]));
        await browser.UntilAsync("#drain-progress", "The drain is complete.");
        Assert.Equal([$"{cluster[0].Id}/{moving}"], (await cluster.MainPidsAsync(moving)).Keys);
        await browser.PressAsync("Escape");
        await SeeRefusalOfStoreAsync(browser, cluster);
        Assert.Equal(untouched, await cluster.MainPidsAsync("db.service", "api@1.service"));
    }

    /// <summary>Neither Enter, nor Escape, nor a double click confirms.</summary>
    private static async Task DeclineStopsAsync(Browser browser, FleetCluster cluster)
    {
        await browser.ClickAsync("#units", "db.service");
        await browser.UntilAsync("#file", "echo \"<b>hello</b> from %n\"; exec sleep 1000' [X-Fleet] MachineMetadata=number=1");
        foreach (string key in (string[])["Enter", "Escape"])
        {
            await browser.ClickAsync("#unit", "Stop");
            await browser.UntilAsync("#question[open]", $"db.service on {NameOf(cluster[0])} api@1.service, which needs it");
            await browser.PressAsync(key);
            await browser.UntilAsync("#unit :focus", "Stop");
        }

        await browser.ClickAsync("#unit", "Stop");
        await browser.ClickAsync("#question", "Stop", count: 2);
        Assert.Contains($"alertdialog: Stop db.service on {NameOf(cluster[0])}?", await browser.ReadAccessibleAsync());
        await browser.ClickAsync("#question", "Cancel");
    }

    /// <summary>The restart of the database would stop the last healthy instance of api.</summary>
    private static async Task SeeRefusedRestartAsync(Browser browser)
    {
        await browser.EvaluateAsync(LoseNextRead("x-runs?unitName="));
        await browser.ClickAsync("#unit", "Restart");
        await browser.UntilAsync("#question[open] :focus", "Cancel");
        await PhotographLayoutsAsync(browser, "question");
        await browser.ClickAsync("#question", "Restart");
        await browser.UntilAsync("#refusal", "Cannot restart db.service: db.service may not stop: api@2.service is failed");
        await browser.PressAsync("Escape");
    }

    private static async Task SeeDeploymentsAndTimersAsync(Browser browser, FleetCluster cluster)
    {
        await browser.UntilAsync("#timers tbody", "report.timer failed");
        await browser.UntilAsync("#timers tbody", $"Mar 15, 12:00:00 {NameOf(cluster[0])} report.service exit code 3");
        await browser.UntilAsync("#deployments tbody", "2 web@.service running 0 of 3");
        await browser.UntilAsync("#deployments tbody", "observing web@1.service 1 web@.service done 1 of 1");
        await browser.UntilAsync("#deployments tbody", $"@{cluster[0].HostName ?? Dns.GetHostName()} observing");
        await browser.EvaluateAsync("scrollTo(0, 0)");
        await PhotographLayoutsAsync(browser, "deployment");
    }

    /// <summary>The question for a halted drain names what its next attempt stops.</summary>
    private static async Task EndHaltedDrainAsync(Browser browser, FleetCluster cluster, string moving)
    {
        string halt = Uri.EscapeDataString("""{"limits":{"maxUnavailable":1,"timeout":"00:05:00"},"failure":"<b>it</b> failed"}""");
        var key = new Uri($"{cluster.Etcd}/v2/keys/_coreos.com/fleet/x-drained/{cluster[1].Id}?value={halt}");
        using var reply = await Daemon.Http.PutAsync(key, null, Cancel);
        await browser.UntilAsync("#machines", "the drain is halted: <b>it</b> failed");
        await browser.ClickAsync("#machines", NameOf(cluster[1]));
        await browser.ClickAsync("#machine", "Drain again");
        await browser.UntilAsync("#question[open]", "1 unit will stop here");
        await browser.UntilAsync("#question[open]", $"Move {moving}");
        await browser.ClickAsync("#question", "Cancel");
        await browser.ClickAsync("#machine", "Undrain");
        await browser.UntilAsync("#machine-state", "up: 2 of 2 units running");
        await browser.UntilAsync("#outages", "Nothing goes down.");
        await browser.PressAsync("Escape");
        await browser.ClickAsync("#machines", NameOf(cluster[0]));
        await browser.UntilAsync("#outages", "db.service, until the machine is back: no other machine fits");
        await PhotographLayoutsAsync(browser, "failover");
        await browser.PressAsync("Escape");
        await browser.ClickAsync("#machines", NameOf(cluster[1]));
    }

    private static async Task BeginDrainAsync(Browser browser, FleetCluster cluster, string moving)
    {
        await browser.ClickAsync("#machine", "Drain");
        await browser.UntilAsync("#question[open] :focus", "Cancel");
        await browser.UntilAsync("#question[open]", $"Move {moving} to {NameOf(cluster[0])}");
        await browser.ClickAsync("#question", "Drain");
        await browser.UntilAsync("#drain-progress", "1 unit still to move. Waiting: deployment 2 is under way");
        await PhotographLayoutsAsync(browser, "drain");
        await browser.PressAsync("Escape");
        await browser.UntilAsync("#events", $"{NameOf(cluster[1])} drain {Environment.UserName}@");
    }

    private static async Task RestartGlobalUnitAsync(Browser browser, FleetCluster cluster)
    {
        var before = await cluster.MainPidsAsync("exporter.service");
        await browser.ClickAsync("#units", "exporter.service");
        await browser.ClickAsync("#unit", "Restart");
        await browser.UntilAsync("#question[open]", $"exporter.service on {NameOf(cluster[0])}, {NameOf(cluster[1])}");
        await browser.ClickAsync("#question", "Restart");
        await browser.UntilAsync("#progress", $"Restart on {NameOf(cluster[1])} (2 of 2)");
        await browser.EvaluateAsync(LoseNextRead("x-operations/"));
        await browser.UntilAsync("#progress", "Restarted on 2 machines.");
        Assert.Equal("true", await browser.EvaluateAsync("hasLostRead"));
        var after = await cluster.MainPidsAsync("exporter.service");
        Assert.Equal(before.Keys, after.Keys);
        Assert.Empty(before.Values.Intersect(after.Values));
        await browser.PressAsync("Escape");
    }

    /// <summary>As on a worker, fleetd may read the registry, but not change a unit.</summary>
    private static async Task SeeRefusalOfStoreAsync(Browser browser, FleetCluster cluster)
    {
        await RevokeWritesAsync(cluster);
        await browser.ClickAsync("#units", "db.service");
        await browser.ClickAsync("#unit", "Stop");
        await browser.ClickAsync("#question", "Stop");
        await browser.UntilAsync("#refusal", "Cannot stop db.service: ");
        await browser.UntilAsync("#refusal", "requires user authentication");
        await PhotographLayoutsAsync(browser, "unit");
    }

    /// <summary>Checks width and contrast on a phone in dark mode and on a desktop in light mode, and saves both pictures.</summary>
    private static async Task PhotographLayoutsAsync(Browser browser, string name)
    {
        foreach (var (width, height, scheme, suffix) in new[] { (PhoneWidth, 780, "dark", "-phone"), (1280, 920, "light", "") })
        {
            await browser.ResizeAsync(width, height);
            await browser.PreferAsync(scheme);
            await browser.PhotographAsync($"overview-{name}{suffix}.png");
            Assert.Equal("", await browser.EvaluateAsync(TooWide));
            Assert.InRange(double.Parse(await browser.EvaluateAsync(Contrast), CultureInfo.InvariantCulture), 4.5, 21);
        }
    }

    /// <summary>Leaves the machines the keys that keep them registered.</summary>
    private static async Task RevokeWritesAsync(FleetCluster cluster)
    {
        (string Path, string Body)[] changes =
        [
            ("users/root", """{"user":"root","password":"secret"}"""),
            ("roles/guest", """
                {"role":"guest","permissions":{"kv":{"read":["/*"],"write":["/_coreos.com/fleet/machines/*","/_coreos.com/fleet/lease/*"]}}}
                """),
            ("enable", ""),
        ];
        foreach (var (path, body) in changes)
        {
            using var content = new StringContent(body, Encoding.UTF8, "application/json");
            using var reply = await Daemon.Http.PutAsync(new Uri($"{cluster.Etcd}/v2/auth/{path}"), content, Cancel);
            reply.EnsureSuccessStatusCode();
        }
    }

    /// <summary>The second machine gets only one instance of web and the global unit.</summary>
    private async Task StartApplicationAsync(FleetCluster cluster)
    {
        const string OnFirst = "[X-Fleet]\nMachineMetadata=number=1\n";
        (await cluster[0].FleetctlAsync("deploy", "--wait=0s", await cluster.WriteUnitAsync("web@.service", Service))).Of("deploy");
        string job = await cluster.WriteUnitAsync("report.service", $"[Service]\nType=oneshot\nExecStart=/bin/sh -c 'exit 3'\n{OnFirst}");
        (await cluster[0].FleetctlAsync("load", job)).Of("load");
        string[] units =
        [
            _directory["web@1.service"],
            _directory["web@2.service"],
            await cluster.WriteUnitAsync("report.timer", "[Timer]\nOnActiveSec=1\nOnCalendar=*-03-15 12:00\nAccuracySec=1ms\n"),
            await cluster.WriteUnitAsync("db.service", $"{Service}{OnFirst}"),
            await cluster.WriteUnitAsync("api@1.service", $"[Unit]\nRequires=db.service\n{Service}{OnFirst}"),
            await cluster.WriteUnitAsync("api@2.service", $"[Service]\nExecStart=/bin/false\n{OnFirst}"),
            await cluster.WriteUnitAsync("exporter.service", $"{Service}[X-Fleet]\nGlobal=true\n"),
        ];
        (await cluster[0].FleetctlAsync(["start", "--no-block", .. units])).Of("start");
    }
}
