using Coreutil.Fleet.Ingress.Proxies;
using Coreutil.Fleet.Jobs.Routes;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Settings;

namespace Coreutil.Tests.Fleet.Routing;

// What a machine says about its proxies, and how it ends them.
public sealed class MachineProxiesTests : IAsyncDisposable
{
    private readonly RoutingBench _bench = new(ProxyProcess.IngressRole);

    private FakeMachine Machine => _bench.Machine;

    public ValueTask DisposeAsync() => _bench.DisposeAsync();

    [Fact]
    public async Task A_machine_without_an_ingress_has_neither_its_state_nor_its_metrics()
    {
        var proxies = ProxiesOf(new());

        Assert.Equal((null, null), (proxies.IngressState, await proxies.ReadMetricsAsync()));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_new_ingress_tells_its_ports_whether_it_has_a_CA_and_that_it_does_not_serve_yet(bool hasAcme)
    {
        var proxies = ProxiesOf(new() { IsEnabled = true, AcmeUrl = hasAcme ? new("https://ca.invalid") : null });

        string options = hasAcme ? "--ingress --acme-url https://ca.invalid" : "--ingress";
        var expected = new IngressState(80, 443, hasAcme, IngressState.Starting) { Report = IngressReport.Empty, Options = options };
        var state = proxies.IngressState!;
        Assert.Equal(expected with { Addresses = state.Addresses }, state);
    }

    [Fact]
    public async Task A_machine_that_leaves_ends_both_proxies()
    {
        Directory.CreateDirectory(Machine.PathOf("proxy"));
        await _bench.StartPredecessorAsync("fleet-ingress-1.service", ProxyUnit.Heading);
        await _bench.StartPredecessorAsync("fleet-connect-1.service", ProxyUnit.Heading);

        await ProxiesOf(new()).StopAsync(CancellationToken.None);

        Assert.Empty(await Machine.Manager.ReadLoadedUnitsAsync(CancellationToken.None));
    }

    private MachineProxies ProxiesOf(IngressConfig ingress)
    {
        var config = new FleetConfig { StateDirectory = Machine.PathOf(""), Ingress = ingress };
        return new(config, "m1", Machine.Manager, _bench.Secrets, () => _bench.View, () => { }, Machine.Time, Machine.Log);
    }
}
