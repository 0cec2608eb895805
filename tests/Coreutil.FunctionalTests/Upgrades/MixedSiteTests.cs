using System.Net;
using Coreutil.FunctionalTests.Routes;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Upgrades;

/// <summary>A machine with an ingress goes from an earlier release to this tree, while clients keep their connections open.</summary>
public sealed class IngressUpgradeTests
{
    private const string Proxy = "pgrep -f '^coreutil proxy'";
    private const string Instance = "systemctl show -p MainPID,InvocationID shop-web@1";

    // The proxy of 0.4.0 can give one visitor's request to another, so it may not finish its connections (docs/guides/upgrade.md).
    [Fact]
    public async Task The_new_proxy_takes_all_requests_and_no_client_keeps_a_proxy_of_0_4_0_alive()
    {
        await using var network = await EarlierRelease.StartNetworkAsync(NspawnHost.WebRoot);
        var host = await EarlierRelease.BootAsync(network, 1, WebProgram.Bind);
        bool isAffected = (await host.ShellAsync("coreutil --version")).StartsWith("coreutil 0.4.0\n", StringComparison.Ordinal);
        Assert.SkipUnless(isAffected, "./build.sh upgrade 0.4.0 runs this test");
        await host.ShellAsync("coreutil setup --ingress --ingress-log");
        await using var site = await ProgramSite.OpenAsync(network);
        await site.StartAsync(WebProgram.Node, instances: 1);
        string earlier = (await host.ShellAsync(Proxy)).Trim();
        string instance = await host.ShellAsync(Instance);

        // Each client has an endless response, and a connection on which it can send more requests.
        using var http1 = site.CreateClient(HttpVersion.Version11);
        using var http2 = site.CreateClient(HttpVersion.Version20);
        await using var events1 = await http1.GetStreamAsync("/events");
        await using var events2 = await http2.GetStreamAsync("/events");
        Assert.Equal([earlier, earlier], await FindServingProxiesAsync(host, "/before", http1, http2));

        await host.ShellAsync($"{EarlierRelease.Upgrade} && coreutil setup");
        string[] serving = await FindServingProxiesAsync(host, "/after", http1, http2);

        Assert.DoesNotContain(earlier, serving);
        await host.UntilAsync($"test ! -e /proc/{earlier}");
        await host.ShellAsync(EarlierRelease.RunsInstalled($"$({Proxy})"));
        Assert.Equal(instance, await host.ShellAsync(Instance));
    }

    /// <summary>Sends one request with each client, and returns the IDs of the processes that have logged them.</summary>
    private static async Task<string[]> FindServingProxiesAsync(NspawnHost host, string path, params HttpClient[] clients)
    {
        string[] answers = await Task.WhenAll(clients.Select(client => client.GetStringAsync(path)));
        Assert.All(answers, answer => Assert.Equal("ok", answer));
        string find = $"journalctl -q -u 'fleet-ingress-*' --grep {path} -o cat --output-fields _PID";
        string found = await host.UntilAsync($"test $({find} | wc -l) -ge {clients.Length} && {find}");
        return found.Split('\n', StringSplitOptions.RemoveEmptyEntries);
    }
}
