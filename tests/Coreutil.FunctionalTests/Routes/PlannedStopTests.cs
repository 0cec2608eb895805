using Coreutil.FunctionalTests.Fleet;

namespace Coreutil.FunctionalTests.Routes;

/// <summary>A <see cref="PageVisitor"/> beside each planned operation (docs/reference/ingress.md, "Stops").</summary>
public sealed class PlannedStopTests : IAsyncDisposable
{
    private const string LongRunOnly = "./build.sh soak --target visitors runs this test";
    private const string Deploy = "fleetctl deploy --wait 2s --app shop .";

    private readonly RouteSite _site = new();

    private static bool IsLongRun => TestSetting.Of("COREUTIL_SOAK", 0) == 1;

    public ValueTask DisposeAsync() => _site.DisposeAsync();

    [Theory]
    [InlineData("app@", "staff", "Instances=2")]
    [InlineData("app", "office", "Surge=true")]
    [Lengthy]
    public async Task No_planned_operation_fails_a_visit_or_opens_the_protected_path(string unit, string protectedUnit, string line)
    {
        Assert.SkipUnless(IsLongRun || unit == "app@", LongRunOnly);
        await _site.StartAsync(StoreKind.BuiltIn, validity: null);
        await WriteAsync(unit, $"Route=http://a.test\nRoutePassword=none\nCredential=key\n{line}");
        await WriteAsync(protectedUnit, "Route=http://a.test/admin\nRoutePassword=team\nMachineID=m2");
        await _site.RunAsync($"echo ann:open | fleetctl secret set team; echo 1 | fleetctl secret set key; {Deploy}");

        // The release adds a host to both files, and replaces the open unit first.
        await _site.RunAsync(@"sed -i -E 's/=first/=second/; s|^Route=http://(.*)|& http://www.\1|' *.service");
        await VisitBesideAsync(Deploy, changes: 1);
        await VisitBesideAsync("fleetctl rollback --wait 2s --app shop", changes: 1);
        await VisitBesideAsync("echo 2 | fleetctl secret set --wait 0s key");
        await VisitBesideAsync("fleetctl restart --wait 0s --app shop");
        await VisitBesideAsync("fleetctl drain m0 m1 | grep 'Moving shop-app'");
        await VisitBesideAsync("fleetctl undrain m0 m1; fleetctl rebalance | grep 'Moving shop-app'");
        if (unit == "app@")
        {
            await VisitBesideAsync("fleetctl scale --app shop app@ 1");
        }
    }

    [Theory]
    [InlineData("restarted", "restart --wait 0s restarted")]
    [InlineData("drained", "drain m0")]
    public async Task A_last_instance_serves_while_an_older_request_is_open(string unit, string command)
    {
        await _site.StartAsync(StoreKind.BuiltIn, validity: null);
        await WriteAsync(unit, "Route=http://127.0.0.1\nDrainTimeoutSec=600");
        await _site.RunAsync($"fleetctl deploy --wait 0s {unit}.service");

        // Only one ingress has the old request, which ends only when the other one has served.
        await _site.RunAsync($"""
            trap 'kill $(jobs -p) 2>/dev/null || true' EXIT
            curl -s --noproxy '*' 127.0.0.1:{_site.Ports[0].Http}/poll & poll=$!
            sleep 2
            fleetctl {command} & operation=$!
            until fleetctl why {unit} | grep 'requests under way'; do sleep 0.5; done
            sleep 5
            curl -fsS -m 30 --noproxy '*' 127.0.0.1:{_site.Ports[1].Http}
            kill $poll
            wait $operation
            """);
    }

    [Fact]
    public async Task An_abort_leaves_a_lingering_instance_running()
    {
        await _site.StartAsync(StoreKind.BuiltIn, validity: null);
        await WriteAsync("slow", "Route=http://127.0.0.1\nDrainTimeoutSec=600");

        await _site.RunAsync($"""
            trap 'kill $(jobs -p) 2>/dev/null || true' EXIT
            sed -i "/^ExecStart=/i ExecStopPost=/bin/touch $PWD/stopped" slow.service
            fleetctl deploy --wait 0s slow.service
            curl -s --noproxy '*' 127.0.0.1:{_site.Ports[0].Http}/poll &
            sleep 2
            sed -i s/=first/=second/ slow.service
            fleetctl deploy slow.service &
            until fleetctl why slow | grep 'requests under way'; do sleep 0.5; done
            fleetctl rollback --abort
            [ ! -e stopped ]
            """);
    }

    [Fact]
    public async Task Chromium_gets_all_files_of_a_Vite_build_during_ten_releases()
    {
        Assert.SkipUnless(IsLongRun, LongRunOnly);
        await _site.StartAsync(StoreKind.BuiltIn, validity: null);
        await BuildReleasesAsync();
        await _site.RunAsync($"{Deploy} --set RELEASE=0");
        await using var browser = await Browser.StartAsync(_site.PathOf("profile"));

        List<string> loads = [];
        foreach (int release in Enumerable.Range(1, 10))
        {
            var deployment = _site.RunAsync($"{Deploy} --set RELEASE={release}");
            for (; !deployment.IsCompleted; await Task.Delay(200, TestContext.Current.CancellationToken))
            {
                await browser.OpenAsync($"http://a.test:{_site.Ports[loads.Count % 2].Http}/?{loads.Count}");
                loads.Add(await browser.EvaluateAsync("[document.title, window.release, getComputedStyle(document.body).order].join(' ')"));
            }

            await deployment;
        }

        var byPage = loads.Select(load => load.Split(' ')).GroupBy(parts => parts[0], parts => parts.Distinct().Count() == 1).ToList();
        int broken = byPage.Sum(page => page.Count(isWhole => !isWhole));
        TestContext.Current.TestOutputHelper!.WriteLine($"{broken} of {loads.Count} loads broke");
        Assert.Equal(11, byPage.Count);
        Assert.All(byPage, page => Assert.DoesNotContain(false, page.SkipLast(1)));
    }

    private async Task BuildReleasesAsync() => await _site.RunAsync($$"""
        printf '%s\n' [Service] "ExecStart=/bin/busybox httpd -f -p \${PORT} -h $PWD/vite/@RELEASE@" [X-Fleet] Instances=2 Port=auto \
          Route=http://a.test 'RouteHeader=Cache-Control: no-store' AnnounceDelaySec=1 >pages@.service
        mkdir vite; cd vite
        for release in $(seq 0 10); do
          echo "<title>$release</title><script type=module src=/main.js></script>" >index.html
          echo "import './main.css'; window.release = $release" >main.js
          echo "body { order: $release }" >main.css
          node {{await NpmPackages.InstallAsync("vite@5.4.21")}}/vite/bin/vite.js build --outDir ./$release
        done
        """);

    private Task WriteAsync(string unit, string lines) => _site.WriteAsync($"{unit}.service", $"""
        [Service]
        Environment=VERSION=first
        ExecStart={PageVisitor.Program}
        [X-Fleet]
        Port=auto
        Check=/up
        CheckTimeoutSec=20
        {lines}
        """);

    private async Task VisitBesideAsync(string command, int changes = 0)
    {
        string[] ingresses = [.. _site.Ports.Select(port => $"127.0.0.1:{port.Http}")];
        using var visitor = new PageVisitor(ingresses, "a.test", new() { UseProxy = false });
        var operation = _site.RunAsync($"set -o pipefail; sleep 1; {command}");
        var visits = visitor.RunBesideAsync(operation);
        using var timer = new PeriodicTimer(TimeSpan.FromSeconds(5));
        while (await Task.WhenAny(visits, timer.WaitForNextTickAsync().AsTask()) != visits)
        {
            // An alert stays for 15 seconds. Those of the disks and the memory would be about the host of the tests.
            Assert.DoesNotMatch("Route|Ingress|Instance|Fleet", await _site.RunAsync("fleetctl alerts || true"));
        }

        await visits;
        TestContext.Current.TestOutputHelper!.WriteLine($"{command}: {visitor}");
        Assert.Empty(visitor.Failures);
        Assert.Equal((changes, 0), (visitor.Changes, visitor.BrokenLoads));
    }
}
