using System.Net;
using System.Net.Sockets;
using Coreutil.Fleet.Ingress.Proxies;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Fleet.Routing;

// docs/reference/ingress.md, "What deploy reports"
public sealed class EndpointProbesTests
{
    [Fact]
    public async Task An_endpoint_is_unreachable_only_while_it_accepts_no_connection()
    {
        var cancel = TestContext.Current.CancellationToken;
        using var program = new TcpListener(IPAddress.Loopback, FreePorts.Next());
        string[] endpoints = [$"{program.LocalEndpoint}"];
        var probes = new EndpointProbes(TimeProvider.System);

        await UntilAsync(unreachable: endpoints, suspects: []);
        program.Start();
        await UntilAsync(unreachable: [], suspects: []);
        program.Stop();
        await UntilAsync(unreachable: endpoints, suspects: endpoints);

        async Task UntilAsync(string[] unreachable, string[] suspects)
        {
            for (int attempt = 0; !probes.Unreachable.SequenceEqual(unreachable); await Task.Delay(100, cancel))
            {
                Assert.True(++attempt < 300, "the change is not noticed");
                await probes.UpdateAsync(endpoints, suspects, cancel);
            }
        }
    }
}
