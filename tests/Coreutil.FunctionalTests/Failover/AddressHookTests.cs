using Coreutil.FunctionalTests.Backups;
using static Coreutil.FunctionalTests.Failover.FailoverSite;

namespace Coreutil.FunctionalTests.Failover;

/// <summary>examples/address/hook with a mock of a provider.</summary>
public sealed class AddressHookTests
{
    private const string DeployHook = "fleetctl deploy --app address examples/address/hook";
    private const string StartProvider = """
        echo 'server { listen 8080; root /tmp; dav_methods PUT; if ($http_authorization != "Bearer right") { return 401; } }' \
            >/etc/nginx/conf.d/provider.conf
        systemctl restart nginx
        """;

    [Fact]
    public async Task The_script_keeps_the_address_of_a_provider_on_a_ready_ingress()
    {
        SkipUnlessSoaking();
        await using var site = await CreateAsync();
        await site.FormClusterAsync();
        await StartProviderAsync(site);
        await SetTokenAsync(site, "address", "wrong");
        await site.First.FailsAsync(DeployHook, "401");
        await SetTokenAsync(site, "address", "right");
        await site.First.TypeAsync(DeployHook);

        int drained = await AwaitHolderAsync(site, except: 0);
        await site.First.TypeAsync($"fleetctl drain n{drained}");
        int dead = await AwaitHolderAsync(site, except: drained);
        await site.First.TypeAsync($"fleetctl undrain n{drained}");
        await site.Faults[dead].CutPowerAsync();
        double begun = Now;
        int last = await AwaitHolderAsync(site, except: dead);
        Report($"the provider is told after {Now - begun:0.0} s");

        // The address stays without a quorum.
        await site.Faults[site.Members.Except([dead, last]).Single()].CutPrivateLinkAsync();
        await Task.Delay(TimeSpan.FromSeconds(10), TestContext.Current.CancellationToken);
        Assert.Equal(last, await AwaitHolderAsync(site, except: 0));
        await site.Outside.ShellAsync($"curl -sf 10.0.0.{last}/.well-known/fleet/ready");
    }

    internal static Task StartProviderAsync(FailoverSite site) => site.Outside.ShellAsync(StartProvider);

    internal static Task SetTokenAsync(FailoverSite site, string app, string token) => site.First.TypeAsync(
        $"printf '%s\\n' PROVIDER_URL=http://10.0.0.8:8080/holder PROVIDER_TOKEN={token} | fleetctl secret set {app}-provider");

    internal static async Task<int> AwaitHolderAsync(FailoverSite site, int except) =>
        (await site.Outside.UntilAsync($"grep -o 'n[^{except}]' /tmp/holder"))[1] - '0';
}
