namespace Coreutil.FunctionalTests.Fleet;

// The groups and figures of the page, and the same applications in logs, exec and top: docs/reference/states.md.
public sealed partial class OverviewTests
{
    private const string RowNames = "[...document.querySelectorAll('#units tbody :is(b, button)')].map(name => name.textContent).join()";

    [Fact]
    public async Task The_page_groups_applications_below_their_trouble_and_shows_their_cpu_and_memory()
    {
        await using var browser = await Browser.StartAsync(_directory["profile"]);
        await using var cluster = await FleetCluster.StartNamedAsync(_directory, 2, _slow);
        await DeployTwoApplicationsAsync(cluster);
        await using var dashboard = await DashboardRun.StartAsync(cluster[0].Socket);
        await browser.OpenAsync(dashboard.Link);
        await browser.UntilAsync("#units tbody", "staging 5 of 5 running");

        // The mailer ends three times, and then runs, as a unit in a loop does most of the time.
        (await cluster[0].FleetctlAsync("exec", "--app", "staging", "mailer", "sh", "-c", "touch $APP.1 $APP.2 $APP.3")).Of("exec");
        await browser.ClickAsync("#units", "staging-mailer.service");
        await browser.UntilAsync("#facts", "application staging, 3 restarts, CPU ");
        await browser.UntilAsync("#state", "keeps ending; at present active (running)");
        await browser.PhotographAsync("overview-crash-loop.png");
        await browser.PressAsync("Escape");

        await browser.UntilAsync("#counts", "Units restarting 1");
        await browser.UntilAsync("#units tbody", "staging 4 of 5 running, 1 listed above");
        Assert.Matches(
            "^Needs attention,staging-mailer.service,staging,(staging-[^,]+,){4}shop,(shop-[^,]+,){5}Without an application,cron.service$",
            await browser.EvaluateAsync(RowNames));
        await browser.UntilAsync("#machines tbody tr:last-child", "iB of ");
        await browser.EvaluateAsync("scrollTo(0, 0)");
        await PhotographLayoutsAsync(browser, "apps");

        foreach (string[] command in (string[][])[["top"], ["logs"], ["logs", "--since=1h"]])
        {
            string text = (await cluster[0].FleetctlAsync([.. command, "--app=shop"])).Of(command[0]);
            Assert.Contains("shop-web@3.service", text, StringComparison.Ordinal);
            Assert.DoesNotContain("staging", text, StringComparison.Ordinal);
        }

        string[] preview = ["deploy", "--app=shop-pr-7", "--expire=72h", "--wait=0s", _directory["app/db.service"]];
        (await cluster[0].FleetctlAsync(preview)).Of("deploy");
        await browser.UntilAsync("#units tbody", "shop-pr-7 1 of 1 running, preview until ");
        await browser.PhotographAsync("overview-preview.png");

        await cluster[1].EndAsync("KILL");
        await browser.UntilAsync("#machines", "? ? number=2; not measured: does not answer");
    }

    [Fact]
    public async Task The_dialog_of_a_unit_shows_its_snapshots_and_a_failed_backup()
    {
        const string Snapshot = """{"id":"5c0e9a41","time":"2026-01-01T00:00:00Z","generation":1,"files":2,"bytes":9,"pause":"00:00:00"}""";
        const string Proof = """ "lastSuccess":"2026-01-01T00:00:00Z","proof":{"error":"a pack is lost"}""";
        const string Record = $$"""{"unit":"db.service",{{Proof}},"error":"the store is away","snapshots":[{{Snapshot}}]}""";
        await using var browser = await Browser.StartAsync(_directory["profile"]);
        await using var cluster = await FleetCluster.StartNamedAsync(_directory, 1, _slow);
        string file = await cluster.WriteUnitAsync("db.service", $"{Service}StateDirectory=db\n[X-Fleet]\nBackup=vault\nMachineID=none\n");
        (await cluster[0].FleetctlAsync("start", "--no-block", file)).Of("start");
        string[] write = ["--endpoint", cluster.Etcd, "set", "/_coreos.com/fleet/x-backups/db.service", Record];
        (await Published.RunAsync(Published.Link("etcdctl"), write)).Of("set");

        await using var dashboard = await DashboardRun.StartAsync(cluster[0].Socket);
        await browser.OpenAsync(dashboard.Link);
        await browser.UntilAsync("#units tbody", "db.service");
        await browser.ClickAsync("#units", "db.service");
        await browser.UntilAsync("#snapshots", "The last backup has failed: the store is away 5c0e9a41, ");
        await browser.UntilAsync("#snapshots", "9 bytes in 2 files");
        await browser.UntilAsync("#snapshots", "Last proof: none yet. The last check has failed: a pack is lost");
        await browser.PhotographAsync("snapshots.png");
    }

    private async Task DeployTwoApplicationsAsync(FleetCluster cluster)
    {
        Directory.CreateDirectory(_directory["app"]);
        await cluster.WriteUnitAsync("app/web@.service", $"{Service}[X-Fleet]\nInstances=3\n");
        await cluster.WriteUnitAsync("app/db.service", Service);
        await cluster.WriteUnitAsync("app/mailer.service", $"""
            [Service]
            Environment=APP=@APP@
            WorkingDirectory={_directory.Path}
            ExecStart=/bin/sh -c 'until rm @APP@.3 || rm @APP@.2 || rm @APP@.1; do sleep 0.5; done 2>/dev/null; sleep 1; exit 1'
            Restart=always
            """);
        foreach (string app in (string[])["shop", "staging"])
        {
            (await cluster[0].FleetctlAsync("deploy", "--app", app, "--wait=0s", _directory["app"])).Of("deploy");
        }

        (await cluster[0].FleetctlAsync("start", await cluster.WriteUnitAsync("cron.service", Service))).Of("start");
    }
}
