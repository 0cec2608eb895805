using Coreutil.FunctionalTests.Fleet;

namespace Coreutil.FunctionalTests.Routes;

/// <summary>docs/reference/ingress.md with real proxies, pebble, curl, h2load, Chromium and Redis.</summary>
public sealed class RouteTests : IAsyncDisposable
{
    private readonly RouteSite _site = new();

    public ValueTask DisposeAsync() => _site.DisposeAsync();

    [Fact]
    public async Task The_cluster_orders_one_certificate_and_another_machine_finishes_after_a_crash()
    {
        await _site.StartAsync(StoreKind.BuiltIn, TimeSpan.FromDays(90));
        string output = await DeployAsync("site", "Route=https://a.good.test https://unknown.test", exitCode: 1);

        Assert.Contains($"https://a.good.test:{_site.Ports[0].Https} is served by 127.0.0.1", output, StringComparison.Ordinal);
        Assert.Matches(@"https://unknown.test does not work: .*\(next attempt at ", output);
        await UntilAllServeAsync("a.good.test");
        Assert.Equal(2, CountOf("Added order"));

        await _site.Authority.SignalAsync("STOP");
        await _site.WriteAsync("late.service", Unit("Route=https://b.good.test"));
        await _site.RunAsync("fleetctl start late.service");
        await _site.UntilAsync($"etcdctl --endpoints {_site.Etcd} get /_coreos.com/fleet/x-certificates/b.good.test");
        await _site.Machines[0].EndAsync("KILL");
        await _site.Authority.SignalAsync("CONT");

        await _site.UntilAsync($"{_site.Curl(1)} https://b.good.test/status");
        await _site.RunAsync($"{_site.Curl(0)} https://a.good.test/status");
        Assert.Equal(2, CountOf("Issued certificate"));
        Assert.InRange(CountOf("Added order"), 3, 4);
        await OtherClientsAreServedAsync();

        string record = $"etcdctl --endpoints {_site.Etcd} get /_coreos.com/fleet/x-certificates/unknown.test";
        await _site.UntilAsync($"{record} | grep -i 'attempts\":[2-9]'");
        string attempts = $"{record} | grep -io 'attempts\":[0-9]*'";
        string before = (await _site.RunAsync(attempts)).Trim();
        await _site.RunAsync("fleetctl retry-certificate unknown.test");
        await _site.UntilAsync($"{attempts} | grep -vx '{before}'");
    }

    [Fact]
    public async Task Certificates_proxies_and_servers_change_below_a_running_unit()
    {
        await _site.StartAsync(StoreKind.Etcd35, TimeSpan.FromSeconds(45));
        await DeployAsync("web", "Route=https://a.good.test");
        string process = await _site.RunAsync("fleetctl status web | grep 'Main PID'");

        await AWrongCertificateLeavesTheRightOneAsync();
        await AClientFollowsItsServerAsync();

        await _site.Authority.UntilAsync(() => Task.FromResult(CountOf("Issued certificate") > 2), TimeSpan.FromMinutes(2), "no renewal");
        await UntilAllServeAsync("a.good.test");
        await ANewProxyTakesOverAsync();
        Assert.Equal(process, await _site.RunAsync("fleetctl status web | grep 'Main PID'"));
    }

    [Fact]
    public async Task Many_hosts_get_one_certificate_each_and_an_address_gets_none()
    {
        await _site.StartAsync(StoreKind.BuiltIn, TimeSpan.FromDays(90));
        string[] urls = [.. Enumerable.Range(0, 12).Select(number => $"https://h{number}.good.test")];

        string output = await DeployAsync("many", $"Route=https://127.0.0.1 {string.Join(' ', urls)}", exitCode: 1);
        Assert.Contains("nothing can provide a certificate for https://127.0.0.1", output, StringComparison.Ordinal);

        await DeployAsync("many", $"Route={string.Join(' ', urls)}");

        await _site.UntilAsync(string.Join(" && ", urls.Select(url => $"{_site.Curl(1)} {url}/status")));
        Assert.Equal(urls.Length, CountOf("Issued certificate"));
    }

    private static string Unit(string settings) =>
        $"[Service]\nExecStart={Published.Binary} paas-monitor\n[X-Fleet]\nPort=auto\nCheck=/status\nMachineID=m2\n{settings}\n";

    private async Task OtherClientsAreServedAsync()
    {
        int port = _site.Ports[1].Https;
        string load = await _site.RunAsync($"h2load -n 1000 -c 4 -m 8 --connect-to 127.0.0.1:{port} https://a.good.test/status");
        Assert.Matches("(?s)protocol: h2.* 1000 2xx", load);

        await using var browser = await Browser.StartAsync(_site.PathOf("profile"));
        await browser.TrustAllAsync();
        await browser.OpenAsync($"http://a.good.test:{_site.Ports[1].Http}/status");
        await browser.UntilAsync("body", "Hello World");
        Assert.Equal("h2", await browser.EvaluateAsync("performance.getEntriesByType('navigation')[0].nextHopProtocol"));

        await browser.OpenAsync($"http://127.0.0.1:{_site.Machines[^1].Port}/");
        await browser.UntilAsync("#routes tbody tr:first-child", "could not resolve");
        await browser.UntilAsync("#routes tbody tr:last-child", "https://b.good.test 1 healthy late.service");
        await browser.PhotographAsync("overview-routes.png");
    }

    private async Task AWrongCertificateLeavesTheRightOneAsync()
    {
        await _site.RunAsync("""
            openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=own -addext 'subjectAltName=DNS:*.own.test' -keyout own.key -out own.pem
            cat own.pem >>roots.pem
            cat own.key own.pem | sed 's/$/\r/' | fleetctl secret set own
            """);
        string lack = await DeployAsync("own", "Route=https://www.own.test https://other.test\nRouteCertificate=own", exitCode: 1);
        Assert.Contains("could not use this value of own: it is not for other.test", lack, StringComparison.Ordinal);

        // This driver cannot read the secret.
        await _site.RunAsync($"fleetctl --driver=etcd --endpoint {_site.Etcd} start own.service");

        string refusal = await _site.RunAsync("! cat server.pem server.key | fleetctl secret set own 2>&1");

        Assert.Contains("could not use this value of own: it is not for www.own.test", refusal, StringComparison.Ordinal);
        await _site.UntilAsync("fleetctl status | grep 'the secret own is not for other.test'");
        await UntilAllServeAsync("www.own.test");
    }

    /// <summary>Another port for HTTP needs another process, as another release does.</summary>
    private async Task ANewProxyTakesOverAsync()
    {
        string earlier = (await _site.RunAsync("pgrep -f \"control $PWD/m1/proxy/ingress\"")).Trim();
        Assert.DoesNotMatch(@"Uid:.*\s0\s", await File.ReadAllTextAsync($"/proc/{earlier}/status"));
        var requests = _site.RunAsync($"while [ -e /proc/{earlier} ]; do {_site.Curl(1)} https://www.own.test/status; sleep 0.02; done");

        await _site.Machines[1].EndAsync("TERM");
        _site.Ports[1].Http = FreePorts.Next();
        await _site.StartMachineAsync(1);
        await requests;
    }

    private async Task AClientFollowsItsServerAsync()
    {
        int port = FreePorts.Next();
        await _site.WriteAsync("cache.service", $$"""
            [Service]
            ExecStart={{PeerFiles.Command("redis-server")}} --port ${PORT} --bind 127.0.0.1 --save ""
            [X-Fleet]
            Port=auto
            MachineID=@MACHINE@
            """);
        await _site.WriteAsync("user.service", $"[Service]\nExecStart=/bin/sleep 1000\n[X-Fleet]\nMachineID=m2\nConnect=cache:{port}\n");
        const string Deploy = "fleetctl deploy --wait 0s --app a cache.service user.service --set";
        string ask = $"redis-cli -h localhost -p {port} info server | grep run_id";

        string first = await _site.RunAsync($"{Deploy} MACHINE=m0 >&2; {ask}");
        string second = await _site.RunAsync($"{Deploy} MACHINE=m1 >&2; {ask}");

        Assert.NotEqual(first, second);
        await _site.RunAsync("fleetctl destroy --app a");
        await _site.UntilAsync("! pgrep -f \"control $PWD/m2/proxy/connect\"");
    }

    private async Task<string> DeployAsync(string name, string settings, int exitCode = 0)
    {
        await _site.WriteAsync($"{name}.service", Unit(settings));
        return await _site.RunAsync($"code=0; fleetctl deploy --wait 0s {name}.service 2>&1 || code=$?; test $code = {exitCode}");
    }

    private Task<string> UntilAllServeAsync(string host) =>
        _site.UntilAsync(string.Join(" && ", Enumerable.Range(0, 3).Select(machine => $"{_site.Curl(machine)} https://{host}/status")));

    private int CountOf(string words) => _site.Authority.Log.Split(words).Length - 1;
}
