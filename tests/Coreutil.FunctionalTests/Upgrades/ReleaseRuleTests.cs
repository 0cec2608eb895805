using Coreutil.FunctionalTests.Backups;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Upgrades;

/// <summary>docs/reference/compatibility.md, "Releases in one cluster". A key stands for the fleetd of an old release.</summary>
public sealed class ReleaseRuleTests
{
    private const string Etcdctl = "coreutil etcdctl --endpoint unix:///run/etcd-root/etcd.sock";
    private const string OldMachine = "/_coreos.com/fleet/machines/old/object";
    private const string Runs = "systemctl show -P InvocationID etcd job";
    private const string Refusal = "cannot work beside 0.4.0 on 10.0.0.9";

    [Fact]
    [Lengthy]
    public async Task Setup_and_fleetd_wait_for_a_machine_of_an_old_release_and_stop_no_unit()
    {
        await using var network = await HostNetwork.StartAsync();
        var host = await network.BootAsync(1, binds: [$"{await Published.Release}:/root/release"]);
        await host.TypeAsync($$"""
            release/install.sh release; coreutil setup
            printf '%s\n' [Service] 'ExecStart=/bin/sleep 9999' >job.service; fleetctl start job.service
            {{Etcdctl}} set {{OldMachine}} '{"PublicIP":"10.0.0.9","Version":"1.0.0","x-instance":"1","x-version":"0.4.0"}'
            """);
        string runs = await host.UntilAsync($"systemctl -q is-active job && {Runs}");

        await host.FailsAsync("coreutil setup --metadata rack=2", Refusal);
        await host.ShellAsync("! grep rack /etc/default/fleet && systemctl restart --no-block fleet");
        await host.UntilAsync($"journalctl -u fleet | grep 'does not register.*{Refusal}'");
        await host.UntilAsync($"fleetctl list-units 2>&1 | grep '{Refusal}'");
        await host.FailsAsync("coreutil setup check", Refusal);

        await host.ShellAsync($"{Etcdctl} rm {OldMachine}");
        await host.ShellAsync("set -C; echo ETCD_ENABLE_V2=false >/etc/default/etcd");
        await host.FailsAsync("coreutil setup", "ETCD_ENABLE_V2 in /etc/default/etcd would close");
        await host.ShellAsync("rm /etc/default/etcd");
        await host.TypeAsync("coreutil setup --metadata rack=2; fleetctl list-machines | grep rack=2");
        Assert.Equal(runs, await host.ShellAsync(Runs));
    }
}
