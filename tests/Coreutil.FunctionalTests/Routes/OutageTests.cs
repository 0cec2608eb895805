using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Text.Json.Nodes;
using Coreutil.FunctionalTests.Fleet;

namespace Coreutil.FunctionalTests.Routes;

/// <summary>Breaks one site in each way, and compares what their visitors get with the alerts (docs/reference/alerts.md).</summary>
public sealed class OutageTests : IAsyncDisposable
{
    private const string Units = """
        web() {
          printf '%s\n' [Service] "ExecStart=$PROGRAM" "Environment=VERSION=a FAULT=$PWD/%N.fault" [X-Fleet] Port=auto Check=/up \
            MachineID=m2 "${@:2}" >$1.service
        }
        for name in hangs breaks pages flaps swings good burst; do web $name Route=http://$name; done
        web errors@ Route=http://errors Instances=2
        web sick
        printf '%s\n' [Service] 'ExecStart=/bin/sleep 62' Restart=always >worker.service
        fleetctl deploy --wait 0s *.service
        web secure Route=https://secure RouteCertificate=unset
        printf '%s\n' [Service] Type=oneshot 'ExecStart=/bin/sleep 1d' >stuck.service
        printf '%s\n' [Timer] OnCalendar=minutely AccuracySec=1 [X-Fleet] MachineOf=stuck.service >stuck.timer
        """;

    private const string Breaking = """
        for name in hangs breaks pages flaps swings sick; do echo $name >$name.fault; done
        echo errors >errors@2.fault
        fleetctl start secure.service
        fleetctl deploy --wait 0s stuck.service stuck.timer
        """;

    private static readonly string[] _hosts = ["hangs", "breaks", "pages", "errors", "flaps", "swings", "good"];

    private static readonly string[] _expected =
    [
        "CertificateMissing secure", "FleetTimerOverdue stuck.timer", "FleetUnitUnhealthy sick.service", "IngressIsDown m0",
        "RouteFails breaks", "RouteFails errors", "RouteFails hangs", "RouteFails pages", "RouteIsDown flaps", "RouteIsDown swings",
    ];

    private readonly RouteSite _site = new();
    private readonly HttpClient _client = new(new SocketsHttpHandler { UseProxy = false }) { Timeout = TimeSpan.FromSeconds(10) };

    public ValueTask DisposeAsync()
    {
        _client.Dispose();
        return _site.DisposeAsync();
    }

    [Fact]
    public async Task Each_outage_has_its_alert_and_a_good_day_has_none()
    {
        Assert.SkipUnless(TestSetting.Of("COREUTIL_SOAK", 0) == 1, "./build.sh soak --target visitors runs this test");
        await _site.StartAsync(StoreKind.BuiltIn, validity: null);
        await _site.RunAsync($"PROGRAM='{PageVisitor.Program}'\n{Units}");
        using var squatter = await TakePortOfFirstIngressAsync();

        var watching = WatchAsync(TimeSpan.FromSeconds(310));
        await _site.RunAsync(Breaking);
        await Task.WhenAll(Enumerable.Range(0, 5).Select(_ => SucceedsAsync("burst", "/", HttpMethod.Patch)));
        var polls = VisitAsync("good", watching, "/poll");
        await Task.WhenAll(_hosts.Select(host => VisitAsync(host, watching, "/", "/a.js", "/a.css")).Append(polls));

        Assert.Equal(_expected, await watching);
    }

    private static void Note(string text) => TestContext.Current.TestOutputHelper!.WriteLine(text);

    private async Task<TcpListener> TakePortOfFirstIngressAsync()
    {
        _site.Ports[0].Http = FreePorts.Next();
        var squatter = new TcpListener(IPAddress.Loopback, _site.Ports[0].Http);
        squatter.Start();
        await _site.Machines[0].EndAsync("TERM");
        await _site.StartMachineAsync(0);
        return squatter;
    }

    /// <summary>Returns all alerts of that time, but for those about the host of the tests.</summary>
    private async Task<SortedSet<string>> WatchAsync(TimeSpan duration)
    {
        var seen = new SortedSet<string>(StringComparer.Ordinal);
        for (var clock = Stopwatch.StartNew(); clock.Elapsed < duration; await Task.Delay(2000))
        {
            foreach (var alert in JsonNode.Parse(await _site.RunAsync("fleetctl alerts -o json || true"))!.AsArray())
            {
                if ($"{alert!["name"]}" is not ("DiskAlmostFull" or "OutOfMemory") && seen.Add($"{alert["name"]} {alert["subject"]}"))
                {
                    Note($"after {clock.Elapsed.TotalSeconds:0} s: {alert["name"]}: {alert["cause"]}");
                }
            }
        }

        return seen;
    }

    private async Task VisitAsync(string host, Task watching, params string[] paths)
    {
        List<bool> results = [];
        for (; !watching.IsCompleted; await Task.Delay(500))
        {
            results.Add(await SucceedsAsync(host, paths[results.Count % paths.Length], HttpMethod.Get));
        }

        Note($"{host}{paths[0]}: {results.Count(isGood => !isGood)} of {results.Count} requests failed");
        Assert.Equal((host, paths[0]) != ("good", "/"), results.Contains(false));
    }

    private async Task<bool> SucceedsAsync(string host, string path, HttpMethod method)
    {
        using var request = new HttpRequestMessage(method, $"http://127.0.0.1:{_site.Ports[1].Http}{path}") { Headers = { Host = host } };
        return await Record.ExceptionAsync(async () => (await _client.SendAsync(request)).EnsureSuccessStatusCode().Dispose()) is null;
    }
}
