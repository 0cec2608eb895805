using Coreutil.FunctionalTests.Fleet;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Alerts;

/// <summary>docs/reference/alerts.md, with the alerts that have short delays. <see cref="AlertSoakTests"/> has the others.</summary>
public sealed class AlertTests
{
    [Fact]
    public async Task An_outage_is_reported_although_the_leader_dies_and_fleetctl_still_helps_without_a_quorum()
    {
        await using var site = new AlertSite(await HostNetwork.StartAsync());
        await site.StartAsync();
        await site.LetFirstLeadAsync();
        await site.RunAsync(2, "web shop n2 Route=http://shop.test; fleetctl deploy --wait 0s shop.service");
        await site.Network["n2"].StartInsideAsync("while sleep 1; do curl -m 2 -H Host:shop.test 10.0.0.2/up; done");

        long begun = AlertSite.Now;
        await site.RunAsync(3, "mkdir -p /var/lib/containers; mount -t tmpfs -o size=1m tmpfs /var/lib/containers");
        await site.RunAsync(3, "fallocate -l 1000K /var/lib/containers/image");
        await site.RunAsync(2, "rm /srv/shop/up");
        await site.Network["n1"].CrashAsync();

        AlertSite.Note($"RouteIsDown after {(await site.UntilToldAsync("firing", "RouteIsDown")).Time - begun} s");
        await site.UntilAsync(2, "! fleetctl alerts >list && grep 'containers on n3 uses 98% of its space' list && grep shop.test list");
        await site.UntilPrometheusHasAsync("RouteIsDown");
        await site.UntilPrometheusHasAsync("DiskAlmostFull");
        await LookAtDashboardAsync(site);

        await site.Network["n3"].CrashAsync();
        await UseLocalUnitAsync(site);
        await site.RunAsync(2, "systemctl restart fleet");
        await UseLocalUnitAsync(site);
        Assert.DoesNotContain("hush", await site.RunAsync(2, "journalctl"), StringComparison.Ordinal);
    }

    private static async Task LookAtDashboardAsync(AlertSite site)
    {
        await using var browser = await Browser.StartAsync(site.Network.Directory["profile"]);
        await browser.OpenAsync(await site.OpenDashboardAsync());
        await browser.UntilAsync("main > :first-child", "http://shop.test has no healthy instance");
        await browser.UntilAsync("#alerts", "fleetctl logs shop.service");
        await browser.UntilAsync("#machines", "98% of 1.0 MiB at /var/lib/containers");
        await browser.UntilAsync("#units", "state:shop");
        await browser.UntilAsync("#routes", " ms");
        Assert.Equal("drawn", await browser.EvaluateAsync("document.querySelector('.chart.bad path').getBBox().height > 0 ? 'drawn' : ''"));
        await AssertFitsAsync(browser, "overview-alerts.png");
        await browser.ResizeAsync(360, 1800);
        await AssertFitsAsync(browser, "overview-alerts-phone.png");
    }

    private static async Task AssertFitsAsync(Browser browser, string picture)
    {
        await browser.PhotographAsync(picture);
        const string TooWide = "[...document.querySelectorAll('html, section')].filter(one => one.scrollWidth > one.clientWidth)";
        Assert.Equal("", await browser.EvaluateAsync($"{TooWide}.map(one => one.tagName + one.id).join()"));
    }

    private static async Task UseLocalUnitAsync(AlertSite site)
    {
        string status = await site.UntilAsync(2, "! fleetctl status >list 2>&1 && cat list && grep -Eq 'Missing.*n[13].*n[13]' list");
        AlertSite.Note(status);
        Assert.Matches(@"(?s)shop.service\s+n2\s+active.*Error 503", status);
        Assert.Contains("shop.service", await site.RunAsync(2, "fleetctl logs shop"), StringComparison.Ordinal);
        Assert.Equal("/var/lib/shop\n", await site.RunAsync(2, "fleetctl exec shop printenv STATE_DIRECTORY </dev/null"));
    }
}
