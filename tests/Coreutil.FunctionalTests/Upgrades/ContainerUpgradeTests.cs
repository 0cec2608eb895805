namespace Coreutil.FunctionalTests.Upgrades;

/// <summary>A container from a shipped image goes through an upgrade and a deployment of the same files.</summary>
[NeedsEarlierRelease]
public sealed class ContainerUpgradeTests
{
    private const string Deploy = "coreutil fleetctl deploy --wait 0s /root/web.container 2>&1";
    private const string Run = "docker ps -q; systemctl show -p MainPID,InvocationID web; coreutil fleetctl cat web";
    private const string Exports = "docker events --since 1 --until $(date +%s.%N) -f event=save | wc -l";

    [Fact]
    public async Task It_keeps_running_with_its_hash_and_is_not_exported_again()
    {
        Assert.SkipUnless(File.Exists("/bin/busybox"), "busybox is missing: install busybox-static");
        await using var network = await EarlierRelease.StartNetworkAsync();
        var host = await EarlierRelease.BootAsync(network, 1, "/bin/busybox:/image/busybox");
        await host.ShellAsync($"""
            set -e; systemctl start docker; coreutil setup
            tar -C /image -c . | docker import - web
            printf '%s\n' [Container] Image=localhost/web 'Exec=/busybox sleep 1000' StopTimeout=0 >/root/web.container
            {Deploy}
            """);
        string before = await host.ShellAsync(Run);

        await host.ShellAsync($"{EarlierRelease.Upgrade} && coreutil setup");

        Assert.Contains("Nothing to do", await host.ShellAsync(Deploy), StringComparison.Ordinal);
        Assert.Equal(before, await host.ShellAsync(Run));
        Assert.Equal("1\n", await host.ShellAsync(Exports));
    }
}
