using System.Globalization;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Upgrades;

/// <summary>Three machines with systemd go from an earlier release to this tree, by the steps of docs/guides/upgrade.md.</summary>
public sealed class ClusterUpgradeTests
{
    private const string Units = "coreutil fleetctl list-units --no-legend --full";
    private const string Runs = "systemctl show -p Id,MainPID,InvocationID 'all.service' 'one@*' 'once@*'; cat /root/runs";

    /// <summary>Each host writes numbered keys through its own member, and notes those that were acknowledged.</summary>
    private const string Writer = """
        trap "" PIPE
        for i in $(seq 20000); do
          [ ! -e /root/stop ] || break
          key=/upgrade/$HOSTNAME-$i
          { printf "PUT /v2/keys$key?value=$i HTTP/1.1\r\nHost: etcd\r\nContent-Length: 0\r\n\r\n" >&3 && read -t 2 _ status _ <&3; } \
            3<>/dev/tcp/127.0.0.1/2379 && [[ $status = 20? ]] && echo $key >>/root/acknowledged
          sleep 0.05
        done
        touch /root/stopped
        """;

    private const string EnableV3 = "coreutil etcdctl --endpoint unix:///run/etcd-root/etcd.sock enable-v3";

    [Fact]
    public async Task No_write_is_lost_and_no_unit_restarts()
    {
        await using var network = await EarlierRelease.StartNetworkAsync();
        var hosts = await Task.WhenAll(Enumerable.Range(1, 3).Select(number => EarlierRelease.BootAsync(network, number)));
        bool hasSetup = (await hosts[0].RunAsync("coreutil setup --help")).ExitCode == 0;
        await (hasSetup ? SetUpAsync(hosts) : ConfigureByHandAsync(network, hosts));
        string units = await StartUnitsAsync(hosts[0]);
        string[] runs = await OnEachAsync(hosts, Runs);
        await Task.WhenAll(hosts.Select(host => host.StartInsideAsync(Writer)));
        await UntilWritesSucceedAsync(hosts);

        await (hasSetup ? UpgradeOneAtATimeAsync(hosts) : UpgradeTogetherAsync(hosts));

        await UntilWritesSucceedAsync(hosts);
        await UntilAnnouncedAsync(hosts[0], hosts.Length);
        await hosts[0].UntilAsync("coreutil etcdctl --strict cluster-health");
        await OnEachAsync(hosts, EarlierRelease.RunsInstalled("$(systemctl show -p MainPID --value etcd)"));
        await OnEachAsync(hosts, EarlierRelease.RunsInstalled("$(systemctl show -p MainPID --value fleet)"));
        await CheckWritesAsync(hosts);
        if (hasSetup)
        {
            await hosts[0].UntilAsync(EnableV3);
            await OnEachAsync(hosts, "systemctl restart fleet");
            await Task.WhenAll(hosts.Select(host => host.UntilAsync("coreutil fleetctl list-machines")));
        }

        // A new unit that runs everywhere shows that the engine and every agent have done their work since the upgrade.
        await hosts[1].ShellAsync("cp /dev/stdin /root/new.service <<<$'[Service]\\nExecStart=/bin/sleep 10000\\n[X-Fleet]\\nGlobal=true'");
        await hosts[1].ShellAsync("coreutil fleetctl start /root/new.service");
        await Task.WhenAll(hosts.Select(host => host.UntilAsync("systemctl is-active new.service")));
        Assert.Equal(units, await hosts[2].ShellAsync($"{Units} | grep -v new.service"));
        Assert.Equal(runs, await OnEachAsync(hosts, Runs));
        if (hasSetup)
        {
            await EveryMachineOpensASecretAsync(hosts);
            await RemovalRevokesAsync(hosts[0], hosts[2]);
        }
    }

    private static async Task RemovalRevokesAsync(NspawnHost member, NspawnHost leaving)
    {
        const string Call = "curl -fsk --cert /var/lib/coreutil/cluster/member.pem";
        const string OpenPorts =
            $"for url in 2380/v2/keys/ 2382/fleet/v1/units; do {Call} https://10.0.0.1:$url >/dev/null && echo; done | wc -l";
        Assert.Equal("2\n", await leaving.ShellAsync(OpenPorts));
        Assert.EndsWith(
            "'fleetctl secret set': word\n", await member.ShellAsync("coreutil setup remove 10.0.0.3"), StringComparison.Ordinal);
        Assert.Equal("0\n", await leaving.ShellAsync(OpenPorts));
    }

    /// <summary>The earlier release has passed on no key for secrets at its joins.</summary>
    private static async Task EveryMachineOpensASecretAsync(NspawnHost[] hosts)
    {
        await hosts[2].ShellAsync("""
            cd /root
            printf sesame | coreutil fleetctl secret set word
            printf '[Service]\nExecStart=/bin/cp %%d/word /root/word\n[X-Fleet]\nGlobal=true\nCredential=word\n' >word.service
            coreutil fleetctl start word.service
            """);
        await Task.WhenAll(hosts.Select(host => host.UntilAsync("grep sesame /root/word")));
    }

    private static Task<string[]> OnEachAsync(NspawnHost[] hosts, string command) =>
        Task.WhenAll(hosts.Select(host => host.ShellAsync(command)));

    private static async Task SetUpAsync(NspawnHost[] hosts)
    {
        await hosts[0].ShellAsync("coreutil setup");
        await SetupTests.JoinAsync(hosts[0], hosts[1..]);
    }

    private static async Task ConfigureByHandAsync(HostNetwork network, NspawnHost[] hosts)
    {
        string cluster = string.Join(',', hosts.Select((_, at) => $"n{at + 1}=http://{network.AddressOf(at + 1)}:2380"));
        await Task.WhenAll(hosts.Select((host, at) => host.ShellAsync($"""
            address={network.AddressOf(at + 1)}
            cat >/etc/default/etcd <<SETTINGS
            ETCD_NAME=$HOSTNAME
            ETCD_INITIAL_CLUSTER={cluster}
            ETCD_LISTEN_PEER_URLS=http://$address:2380
            ETCD_INITIAL_ADVERTISE_PEER_URLS=http://$address:2380
            ETCD_LISTEN_CLIENT_URLS=http://$address:2379,http://127.0.0.1:2379
            ETCD_ADVERTISE_CLIENT_URLS=http://$address:2379
            SETTINGS
            systemctl start etcd fleet
            """)));
    }

    /// <summary>Starts a global service, and on each machine a service and a command that has ended. Returns the list of units.</summary>
    private static async Task<string> StartUnitsAsync(NspawnHost host)
    {
        await host.UntilAsync("[ $(coreutil fleetctl list-machines --no-legend | wc -l) = 3 ]");
        await host.ShellAsync("""
            cd /root
            printf '[Service]\nExecStart=/bin/sleep 10000\n[X-Fleet]\nGlobal=true\n' >all.service
            printf '[Service]\nExecStart=/bin/sleep 10000\n[X-Fleet]\nConflicts=one@*\n' >one@.service
            printf '[Service]\nType=oneshot\nExecStart=/bin/sh -c "echo ran >>/root/runs"\n[X-Fleet]\nConflicts=once@*\n' >once@.service
            coreutil fleetctl start once@{1,2,3} all.service one@{1,2,3}
            """);
        return await host.UntilAsync($"[ $({Units} | grep -c running) = 6 ] && [ $({Units} | grep -c dead) = 3 ] && {Units}");
    }

    private static async Task UpgradeOneAtATimeAsync(NspawnHost[] hosts)
    {
        // The v3 API came with 0.3.0, which this help tells from 0.2.0 (docs/reference/compatibility.md).
        bool hadV3 = (await hosts[0].ShellAsync("coreutil setup --help")).Contains("backup", StringComparison.Ordinal);
        foreach (var (at, host) in hosts.Index())
        {
            await host.UntilAsync("coreutil etcdctl --strict cluster-health");
            await host.ShellAsync($"{EarlierRelease.Upgrade} && systemctl stop etcd");
            await UntilWritesSucceedAsync([.. hosts.Where(other => other != host)]);
            await host.ShellAsync("coreutil setup");
            await UntilWritesSucceedAsync(hosts);
            await UntilAnnouncedAsync(host, at + 1);
            if (at == 0 && hadV3)
            {
                await host.UntilAsync(EnableV3);
            }
            else if (at == 0)
            {
                Assert.Contains("has no v3 API", (await host.RunAsync(EnableV3)).Error, StringComparison.Ordinal);
            }
        }
    }

    /// <summary>The first member is ahead of the others for a moment. It must say why it waits, and must not harm them.</summary>
    private static async Task UpgradeTogetherAsync(NspawnHost[] hosts)
    {
        const string Restart = "systemctl restart --no-block etcd";
        await OnEachAsync(hosts, $"echo ETCD_PROTECTED_KEYS= >>/etc/default/etcd && {EarlierRelease.Upgrade}");
        await hosts[0].ShellAsync(Restart);
        await hosts[0].UntilAsync("journalctl -u etcd | grep 'it runs release d8eabb7'");
        await UntilWritesSucceedAsync(hosts[1..]);
        await OnEachAsync(hosts[1..], Restart);
        await UntilAnnouncedAsync(hosts[0], hosts.Length);
        await OnEachAsync(hosts, "systemctl restart fleet");
    }

    /// <summary>An earlier release that announces its formats counts from the start.</summary>
    private static Task<string> UntilAnnouncedAsync(NspawnHost host, int members) =>
        host.UntilAsync($"[ $(curl -s 127.0.0.1:2379/v2/stats/formats | grep -o '\"announced\":true' | wc -l) -ge {members} ]");

    private static Task UntilWritesSucceedAsync(NspawnHost[] hosts) => Task.WhenAll(hosts.Select(async host =>
    {
        const string Count = "cat /root/acknowledged 2>/dev/null | wc -l";
        int before = int.Parse(await host.ShellAsync(Count), CultureInfo.InvariantCulture);
        await host.UntilAsync($"[ $({Count}) -gt {before + 5} ]");
    }));

    private static async Task CheckWritesAsync(NspawnHost[] hosts)
    {
        await OnEachAsync(hosts, "touch /root/stop");
        string[] noted = await Task.WhenAll(hosts.Select(host => host.UntilAsync("[ -e /root/stopped ] && cat /root/acknowledged")));
        string[] acknowledged = string.Concat(noted).Split('\n', StringSplitOptions.RemoveEmptyEntries);
        string[] listings = await OnEachAsync(hosts, "curl -fs '127.0.0.1:2379/v2/keys/upgrade?quorum=true&sorted=true'");

        var nodes = acknowledged.Select(key => $"\"{key}\",\"value\":\"{key.Split('-')[1]}\"");
        Assert.All(nodes, node => Assert.Contains(node, listings[0], StringComparison.Ordinal));
        Assert.Single(listings.Distinct());
        TestContext.Current.TestOutputHelper!.WriteLine($"all members have the {acknowledged.Length} acknowledged writes");
    }
}
