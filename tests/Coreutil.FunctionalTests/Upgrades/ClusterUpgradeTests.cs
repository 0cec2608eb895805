using System.Globalization;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Upgrades;

/// <summary>Three machines with systemd go from the last release to this tree, by the steps of docs/guides/upgrade.md.</summary>
[NeedsEarlierRelease]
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
        await hosts[0].ShellAsync("coreutil setup");
        await SetupTests.JoinAsync(hosts[0], hosts[1..]);
        string units = await StartUnitsAsync(hosts[0]);
        string[] runs = await OnEachAsync(hosts, Runs);
        await Task.WhenAll(hosts.Select(host => host.StartInsideAsync(Writer)));
        await UntilWritesSucceedAsync(hosts);

        await UpgradeOneAtATimeAsync(hosts);

        await UntilWritesSucceedAsync(hosts);
        await hosts[0].UntilAsync("coreutil etcdctl --strict cluster-health");
        await OnEachAsync(hosts, EarlierRelease.RunsInstalled("$(systemctl show -p MainPID --value etcd)"));
        await OnEachAsync(hosts, EarlierRelease.RunsInstalled("$(systemctl show -p MainPID --value fleet)"));
        await CheckWritesAsync(hosts);
        await OnEachAsync(hosts, "systemctl restart fleet");
        await Task.WhenAll(hosts.Select(host => host.UntilAsync("coreutil fleetctl list-machines")));

        // A new unit that runs everywhere shows that the engine and every agent have done their work since the upgrade.
        await hosts[1].ShellAsync("cp /dev/stdin /root/new.service <<<$'[Service]\\nExecStart=/bin/sleep 10000\\n[X-Fleet]\\nGlobal=true'");
        await hosts[1].ShellAsync("coreutil fleetctl start /root/new.service");
        await Task.WhenAll(hosts.Select(host => host.UntilAsync("systemctl is-active new.service")));
        Assert.Equal(units, await hosts[2].ShellAsync($"{Units} | grep -v new.service"));
        Assert.Equal(runs, await OnEachAsync(hosts, Runs));
        await EveryMachineOpensASecretAsync(hosts);
        await RemovalRevokesAsync(hosts[0], hosts[2]);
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
        foreach (var host in hosts)
        {
            await host.UntilAsync("coreutil etcdctl --strict cluster-health");
            await host.ShellAsync($"{EarlierRelease.Upgrade} && systemctl stop etcd");
            await UntilWritesSucceedAsync([.. hosts.Where(other => other != host)]);
            await host.ShellAsync("coreutil setup");
            await UntilWritesSucceedAsync(hosts);
            await host.UntilAsync(EnableV3);
        }
    }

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
