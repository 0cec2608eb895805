using Coreutil.FunctionalTests.Fleet;

namespace Coreutil.FunctionalTests.Routes;

/// <summary>docs/reference/ingress.md, "A route without a check", and operations.md, "Killed units", with unitd and real proxies.</summary>
public sealed class FalseSuccessTests : IAsyncDisposable
{
    private const string Units = """
        cat >server.js <<'END'
        require('http').createServer((_, response) => response.writeHead(+process.argv[2]).end()).listen(process.env.PORT)
        END
        web() {
          printf '%s\n' [Service] "ExecStart=$(command -v node) $PWD/server.js $1" [X-Fleet] Instances=2 Port=auto AnnounceDelaySec=0 \
            "${@:2}" >answer@.service
        }
        """;

    private readonly RouteSite _site = new();

    public ValueTask DisposeAsync() => _site.DisposeAsync();

    [Fact]
    public async Task Neither_a_500_nor_a_missing_certificate_nor_a_kill_passes_in_silence()
    {
        await _site.StartAsync(StoreKind.BuiltIn, validity: null);
        string refusal = await _site.RunAsync($"{Units}\nweb 404 Route=https://a.test; ! fleetctl deploy answer@.service 2>&1");
        Assert.Contains("nothing can provide a certificate for https://a.test", refusal, StringComparison.Ordinal);

        string failure = await _site.RunAsync($"""
            {Units}
            web 404 Route=http://a.test; fleetctl deploy --wait 0s answer@.service
            web 500 Route=http://a.test DeployTimeoutSec=15; ! fleetctl deploy answer@.service 2>&1
            """);
        Assert.Matches("failed: .* fails the check of its route http://a.test: status 500", failure);
        string visit = $"curl -s --noproxy '*' -H Host:a.test -w '%{{http_code}}' 127.0.0.1:{_site.Ports[0].Http}";
        Assert.Equal("404404", await _site.RunAsync($"{visit}; {visit}"));

        string told = await _site.RunAsync("""
            printf '%s\n' [Service] "ExecStart=/bin/sh -c 'trap \"\" TERM; sleep 1000'" TimeoutStopSec=1 >busy.service
            fleetctl deploy --wait 1s busy.service
            sed -i s/1000/2000/ busy.service; fleetctl deploy --wait 1s busy.service 2>&1
            fleetctl stop busy 2>&1
            """);
        Assert.Equal(2, told.Split('\n').Count(line => line.Contains("was killed", StringComparison.Ordinal)));
    }
}
