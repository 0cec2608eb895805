namespace Coreutil.FunctionalTests.Upgrades;

/// <summary>fleetctl and fleetd each work with the other one of the last release.</summary>
[NeedsEarlierRelease]
public sealed class MixedRollbackTests
{
    private const string Earlier = "/root/earlier/usr/bin/coreutil";

    [Theory]
    [InlineData(Earlier, "coreutil")]
    [InlineData("coreutil", Earlier)]
    public async Task A_rollback_brings_old_files_and_pruned_units_back(string server, string client)
    {
        string fleetctl = $"{client} fleetctl --endpoint unix:///root/node/fleet.sock";
        await using var network = await EarlierRelease.StartNetworkAsync();
        var host = await EarlierRelease.BootAsync(network, 1);
        await host.ShellAsync(EarlierRelease.Upgrade);
        await host.StartInsideAsync($"{server} node --data-dir /root/node >/root/node.log 2>&1 & echo $! >/root/node.pid");
        await host.ShellAsync("""
            mkdir /root/v1 /root/v2
            printf '[Service]\nExecStart=/bin/sleep 10001\n' | tee /root/v1/web.service >/root/v1/old.service
            printf '[Service]\nExecStart=/bin/sleep 10002\n' >/root/v2/web.service
            """);
        await host.UntilAsync($"{fleetctl} deploy --app a --wait 0s /root/v1");
        await host.ShellAsync($"{fleetctl} deploy --app a --wait 0s --prune /root/v2");

        await host.ShellAsync($"{fleetctl} rollback --app a --wait 0s");

        Assert.Equal("2\n", await host.ShellAsync("pgrep -cxf '/bin/sleep 10001'"));
    }
}
