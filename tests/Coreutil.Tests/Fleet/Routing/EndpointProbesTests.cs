using System.Net;
using System.Net.Sockets;
using Coreutil.Fleet.Ingress.Proxies;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Fleet.Routing;

// docs/reference/ingress.md, "What deploy reports"
public sealed class EndpointProbesTests
{
    [Fact]
    [SlowTest]
    public async Task An_endpoint_is_unreachable_only_while_it_accepts_no_connection()
    {
        var cancel = TestContext.Current.CancellationToken;
        using var program = new TcpListener(IPAddress.Loopback, FreePorts.Next());
        string[] endpoints = [$"{program.LocalEndpoint}"];
        var probes = new EndpointProbes(patrol: null, TimeProvider.System);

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

    [Fact]
    public async Task A_silent_endpoint_is_pending_until_its_timeout_and_then_unreachable_also_during_the_next_probe()
    {
        var (time, cancel) = (new SteppedTime(), TestContext.Current.CancellationToken);
        using var program = new TcpListener(IPAddress.Loopback, 0);
        program.Start(backlog: 0);

        // This connection fills the queue, so the kernel ignores the later ones.
        using var first = new TcpClient();
        await first.ConnectAsync((IPEndPoint)program.LocalEndpoint, cancel);
        Assert.True(program.Server.Poll(Eventually.Timeout, SelectMode.SelectRead));
        string[] endpoints = [$"{program.LocalEndpoint}"];
        var probes = new EndpointProbes(patrol: null, time);

        await time.PassUntilAsync(probes.UpdateAsync([.. endpoints, .. endpoints], [], cancel), TimeSpan.FromMilliseconds(50));
        Assert.Equal(endpoints, probes.Pending);

        time.Advance(TimeSpan.FromSeconds(2));
        await Eventually.IsTrueAsync(() => probes.Pending is [], "the probe goes on");
        await probes.UpdateAsync(endpoints, [], cancel).Soon();
        Assert.Equal(endpoints, probes.Unreachable);

        await probes.UpdateAsync([], [], cancel).Soon();
        Assert.Empty(probes.Unreachable);
        time.Advance(TimeSpan.FromSeconds(2));
    }
}
