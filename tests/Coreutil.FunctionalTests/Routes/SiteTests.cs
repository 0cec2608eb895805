using Coreutil.FunctionalTests.Fleet;

namespace Coreutil.FunctionalTests.Routes;

/// <summary>docs/reference/sites.md with three ingresses, curl, Chromium and the client of Socket.IO.</summary>
public sealed class SiteTests : IAsyncDisposable
{
    /// <summary>The password "open", as libcrypt hashes it.</summary>
    private const string Hash = "$2y$05$abcdefghijklmnopqrstuuHht.eX4c4.6L4U2yZy2dnIc7O6f3QYO";

    private const string Status = "--no-fail -o /dev/null -w '%{http_code}'";
    private readonly RouteSite _site = new();
    private string _chat = "";

    public ValueTask DisposeAsync() => _site.DisposeAsync();

    [Fact]
    [Repetitions]
    public async Task Real_clients_get_each_setting()
    {
        string modules = await NpmPackages.InstallAsync("socket.io@4.8.4", "socket.io-client@4.8.4");
        _chat = $"/usr/bin/env NODE_PATH={modules} /usr/bin/node {Published.Root}/tests/Coreutil.FunctionalTests/Routes/Programs/chat.js";
        await _site.StartAsync(StoreKind.BuiltIn, TimeSpan.FromDays(90));
        await DeployAsync();

        string process = await CurlIsServedAsync();
        await ChromiumIsServedAsync();
        Assert.Equal("20\n", await _site.RunAsync($"{_chat} http://127.0.0.1:{_site.Ports[1].Http} ann:open"));

        await _site.RunAsync("echo '# nobody' | fleetctl secret set users");
        await _site.UntilAsync("fleetctl status | grep 'it is closed: in the secret users'");
        await _site.UntilAsync($"{_site.Curl(1)} {Status} -u ann:open https://good.test | grep 503");
        await _site.RunAsync("echo bob:new | fleetctl secret set users");
        Assert.Equal(process, await _site.UntilAsync($"{_site.Curl(1)} -u bob:new https://good.test/process"));
    }

    private async Task DeployAsync()
    {
        string start = $"[Service]\nExecStart={_chat}\n[X-Fleet]\nPort=auto\nCheck=/\nMachineID=m2";
        await _site.WriteAsync("tenants.service", $"{start}\nRoute=https://*.good.test\nRouteCertificate=own\n");
        await _site.WriteAsync("chat@.service", $"""
            {start}
            Instances=2
            Route=https://good.test http://127.0.0.1
            RouteRedirect=www.good.test
            RoutePassword=users
            RouteCompression=true
            RouteAffinity=true
            RouteHeader=Content-Security-Policy: img-src 'self'; frame-ancestors 'none'
            """);
        string output = await _site.RunAsync($"""
            openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=own -addext 'subjectAltName=DNS:*.good.test' -keyout own.key -out own.pem
            cat own.pem own.key | fleetctl secret set own
            echo 'ann:{Hash}' | fleetctl secret set users
            fleetctl deploy --wait 0s chat@.service tenants.service
            """);
        Assert.Contains($"https://*.good.test:{_site.Ports[2].Https} is served by", output, StringComparison.Ordinal);
    }

    /// <summary>Returns the one process that this client reaches.</summary>
    private async Task<string> CurlIsServedAsync()
    {
        var processes = new HashSet<string>();
        foreach (string curl in Enumerable.Range(0, 3).Select(_site.Curl))
        {
            string redirect = await _site.UntilAsync($"{curl} -w '%{{redirect_url}}' 'https://www.good.test/a%20b?c'");
            Assert.Equal("https://good.test/a%20b?c", redirect);
            processes.Add(await _site.UntilAsync($"{curl} -u ann:open https://good.test/process"));
            processes.Add(await _site.RunAsync($"{curl} -u ann:open https://good.test/process"));
            Assert.Equal("401", await _site.RunAsync($"{curl} {Status} -u ann:wrong https://good.test"));
            await _site.UntilAsync($"{curl} --cacert own.pem https://tenant.good.test");
        }

        string page = await _site.RunAsync($"{_site.Curl(0)} -iu ann:open --compressed -H 'Accept-Encoding: gzip' https://good.test");
        Assert.Matches("(?s)content-encoding: gzip.*Some text.*</script>$", page);
        Assert.Contains("content-security-policy: img-src 'self'; frame-ancestors 'none'\r\n", page, StringComparison.Ordinal);
        return Assert.Single(processes);
    }

    private async Task ChromiumIsServedAsync()
    {
        await using var browser = await Browser.StartAsync(_site.PathOf("profile"));
        await browser.TrustAllAsync();
        await browser.OpenAsync($"https://ann:open@good.test:{_site.Ports[1].Https}/process");
        await browser.OpenAsync($"http://www.good.test:{_site.Ports[1].Http}/room?a=1");

        await browser.UntilAsync("#state", "websocket");
        Assert.Equal($"https://good.test:{_site.Ports[1].Https}/room?a=1", await browser.EvaluateAsync("location.href"));
        Assert.Equal("br", await browser.EvaluateAsync("fetch('/').then(page => page.headers.get('content-encoding'))"));
    }
}
