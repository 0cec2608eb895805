using Coreutil.FunctionalTests.Backups;

namespace Coreutil.FunctionalTests.Upgrades;

/// <summary>The last release reads what this tree stores (docs/reference/compatibility.md, "Releases in one cluster").</summary>
[NeedsEarlierRelease]
public sealed class MixedSiteTests
{
    private const string Visit = "curl -s -o /dev/null -w '%{http_code}' -H Host:a.test 127.0.0.1/hostname";

    [Fact]
    public async Task The_last_release_runs_and_protects_a_site_that_this_one_has_deployed()
    {
        Assert.SkipUnless(File.Exists("/bin/busybox"), "busybox is missing: install busybox-static");
        await using var network = await EarlierRelease.StartNetworkAsync();
        var hosts = await Task.WhenAll(
            Enumerable.Range(1, 2).Select(number => EarlierRelease.BootAsync(network, number, "/bin/busybox:/image/busybox")));
        var (earlier, later) = (hosts[0], hosts[1]);
        await earlier.ShellAsync("coreutil setup --ingress --metadata role=web");
        await later.ShellAsync($"{EarlierRelease.Upgrade} && {(await SetupTests.InviteAsync(earlier, 1))[0]}");

        await later.TypeAsync("""
            echo ann:open | coreutil fleetctl secret set team
            printf '%s\n' [Service] 'ExecStart=/image/busybox httpd -f -p ${PORT} -h /etc' [X-Fleet] Port=auto Check=/hostname \
              Route=http://a.test RoutePassword=team MachineMetadata=role=web >web.service
            coreutil fleetctl deploy --wait 0s web.service
            """);

        await earlier.UntilAsync($"test $({Visit} -u ann:open) = 200");
        Assert.Equal("401", await earlier.ShellAsync(Visit));
        Assert.Equal(await later.ShellAsync("coreutil fleetctl cat web"), await earlier.ShellAsync("coreutil fleetctl cat web"));
    }
}
