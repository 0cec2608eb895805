using System.Text.RegularExpressions;
using Coreutil.FunctionalTests.Fleet;

namespace Coreutil.FunctionalTests.Routes;

/// <summary>docs/guides/load-balancer.md with its own configuration for HAProxy, and nginx as the cache of a CDN.</summary>
public sealed partial class BalancerTests : IAsyncDisposable
{
    private const string Curl = "curl -sS --noproxy '*' --interface 127.0.0.7";

    private readonly RouteSite _site = new() { Options = ["--ingress-trusted-proxies=127.0.0.1", "--ingress-proxy-protocol=true"] };
    private readonly (int Http, int Https, int Cache) _ports = (FreePorts.Next(), FreePorts.Next(), FreePorts.Next());

    public ValueTask DisposeAsync() => _site.DisposeAsync();

    [Fact]
    public async Task A_balancer_names_its_clients_and_follows_a_drain_and_a_cache_keeps_no_protected_page()
    {
        await _site.StartAsync(StoreKind.BuiltIn, validity: null);
        await _site.RunAsync($"""
            printf '%s\n' [Service] 'ExecStart={PageVisitor.Program}' [X-Fleet] Port=auto Route=http://a.test RoutePassword=team \
              MachineID=m2 >app.service
            echo ann:open | fleetctl secret set team
            fleetctl deploy --wait 0s app.service
            """);
        var balancer = await StartBalancerAsync();
        Assert.Equal("127.0.0.7", await _site.UntilAsync($"{Curl} -fu ann:open -H Host:a.test 127.0.0.1:{_ports.Http}/client"));
        Assert.Equal("127.0.0.7", await _site.RunAsync($"{Curl} -ku ann:open -H Host:a.test https://127.0.0.1:{_ports.Https}/client"));

        await _site.RunAsync("fleetctl drain m0 m1");
        await UntilLoggedAsync("https/n1 is DOWN, reason: Layer7 wrong status, code: 503");
        await _site.RunAsync("fleetctl drain m2");
        await UntilLoggedAsync("https/n1 is UP");

        await StartCacheAsync();
        Assert.Equal("secret", await _site.UntilAsync($"{Curl} -fu ann:open 127.0.0.1:{_ports.Cache}/admin"));
        Assert.Equal("This address needs a password.\n", await _site.RunAsync($"{Curl} 127.0.0.1:{_ports.Cache}/admin"));

        Task UntilLoggedAsync(string text) => balancer.UntilAsync(
            () => Task.FromResult(balancer.Log.Contains(text, StringComparison.Ordinal)), TimeSpan.FromMinutes(2), text);
    }

    [GeneratedRegex(@"10\.0\.0\.(\d):(80|443 port 80)")]
    private static partial Regex Server();

    private async Task<Daemon> StartBalancerAsync()
    {
        string config =
            (await File.ReadAllTextAsync($"{Published.Root}/docs/guides/load-balancer.md")).Split("```haproxy")[1].Split("```")[0];
        config = Server().Replace(config, server =>
        {
            var (http, https) = _site.Ports[server.Groups[1].Value[0] - '1'];
            return server.Groups[2].Value == "80" ? $"127.0.0.1:{http}" : $"127.0.0.1:{https} port {http}";
        });
        await _site.WriteAsync("haproxy.cfg", config
            .Replace("bind :80", $"bind 127.0.0.1:{_ports.Http}", StringComparison.Ordinal)
            .Replace("bind :443", $"bind 127.0.0.1:{_ports.Https}", StringComparison.Ordinal));
        return await _site.StartPeerAsync(PeerFiles.Command("haproxy"), "-f", _site.PathOf("haproxy.cfg"));
    }

    private async Task StartCacheAsync()
    {
        string[] nginx = [.. ProxyCommands.Nginx(Directory.CreateDirectory(_site.PathOf("nginx")).FullName, 1, $$"""
            proxy_cache_path {{_site.PathOf("nginx/cache")}} keys_zone=all:1m;
            server {
              listen 127.0.0.1:{{_ports.Cache}};
              location / { proxy_cache all; proxy_set_header Host a.test; proxy_pass http://127.0.0.1:{{_site.Ports[2].Http}}; }
            }
            """)];
        await _site.StartPeerAsync(nginx[0], [.. nginx[1..], "-g", $"user {Environment.UserName};"]);
    }
}
