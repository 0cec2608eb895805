using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Metrics;

/// <summary>The packaged units of etcd, fleetd and confd with a real systemd.</summary>
public sealed class PackagedUnitsTests
{
    private const string Scrape = "curl -sf http://127.0.0.1:9101/metrics";

    [Fact]
    public async Task The_address_has_all_sources_and_loses_a_killed_confd()
    {
        await using var network = await HostNetwork.StartAsync();
        var host = await network.BootAsync(1, binds: $"{Published.Binary}:/root/coreutil");

        await host.ShellAsync("echo FLEET_METRICS_LISTEN=127.0.0.1:9101 >/etc/default/fleet && /root/coreutil setup");

        await host.UntilAsync($"[ $({Scrape} | grep -c '^fleet_metrics_source_up.* 1$') = 5 ]");
        await host.ShellAsync("systemctl kill --signal KILL confd");
        await host.UntilAsync($"{Scrape} | grep 'source=.confd.. 0'");
    }
}
