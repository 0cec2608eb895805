using Coreutil.FunctionalTests.Backups;
using Coreutil.FunctionalTests.Units;
using Coreutil.FunctionalTests.Upgrades;

namespace Coreutil.FunctionalTests.Laptop;

/// <summary>docs/guides/upgrade.md, "Downgrade".</summary>
[NeedsEarlierRelease]
public sealed class DowngradeTests
{
    private const string Up = "fleetctl setup --release /root/release root@n1,n2,n3";
    private const string Earlier = "fleetctl setup --release /root/earlier root@n1,n2,n3";
    private const string Down = "fleetctl setup --downgrade --release /root/earlier root@n1,n2,n3";

    // The database's file gets a line at each stage, and another at each start.
    private const string Deploy = """
        fleetctl secret set vault vault.env cluster cluster.env
        printf '%s\n' [Service] StateDirectory=db 'ExecStart=/bin/sh -c "echo start >>/var/lib/db/rows; exec sleep 9999"' Restart=always \
          [X-Fleet] Backup=vault MachineMetadata=role=db >db.service
        printf '%s\n' [Service] 'ExecStart=/image/busybox httpd -f -p ${PORT} -h /etc' \
          [X-Fleet] Port=auto Check=/hostname Route=http://a.test Instances=3 >web@.service
        coreutil setup --metadata role=db --backup cluster; fleetctl deploy --wait 0s *.service
        """;

    [Fact]
    public async Task A_cluster_goes_up_down_and_up_and_then_recovers_from_its_last_backups()
    {
        Assert.SkipUnless(TestSetting.Of("COREUTIL_SOAK", 0) == 1, "./build.sh soak --target downgrade runs this test");
        await using var network = await EarlierRelease.StartNetworkAsync(NspawnHost.NetworkRoot);
        var (laptop, hosts) = await BootAsync(network);
        var db = hosts[0];
        await laptop.TypeAsync($"{Earlier} -- --ingress --private-ports");
        await db.TypeAsync(Deploy);
        await SaveStageAsync(db, "first");

        await laptop.TypeAsync(Up);
        await SaveStageAsync(db, "up");
        await laptop.FailsAsync(Earlier, "add --downgrade");

        string runs = await ListRunsAsync(hosts);
        await laptop.TypeAsync(Down);
        Assert.Equal(runs, await ListRunsAsync(hosts));
        await laptop.TypeAsync($"test $({Down} 2>&1 | grep -c 'nothing was changed') = 3");
        await CheckEarlierReleaseAsync(laptop, hosts);
        await db.FailsAsync("etcdctl get /_coreos.com/fleet/x-registry/unconfined-files", "Key not found");
        await SaveStageAsync(db, "down");

        await laptop.TypeAsync(Up);
        await db.ShellAsync("systemctl show -P Environment fleet | grep WATCHDOG && test -f /var/lib/coreutil/cluster/spare");
        await SaveStageAsync(db, "again");

        string rows = await db.ShellAsync("cat /var/lib/db/rows");
        await Task.WhenAll(hosts.Select(host => host.CrashAsync()));
        var spare = await BootServerAsync(network, 5);
        await spare.TypeAsync("release/install.sh release; coreutil setup restore --from cluster.env --metadata role=db");
        await spare.TypeAsync("fleetctl data restore --lost");
        Assert.Equal($"{rows}start\n", await spare.UntilAsync("tail -n 1 /var/lib/db/rows | grep -qx start && cat /var/lib/db/rows"));
        await spare.TypeAsync("for stage in first up down again; do fleetctl secret list | grep ^$stage; done");
    }

    private static Task<string> SaveStageAsync(NspawnHost db, string stage) => db.TypeAsync($"""
        echo {stage} >>/var/lib/db/rows; echo value | fleetctl secret set {stage}
        fleetctl data backup db; coreutil setup backup
        """);

    private static async Task<string> ListRunsAsync(NspawnHost[] hosts) => string.Concat(await Task.WhenAll(hosts.Select(host =>
        host.ShellAsync("cd /run/fleet/units; systemctl show -P InvocationID $(ls | grep -E '^(db|web@[0-9])')"))));

    /// <summary>Each machine keeps its protection, and the units that the later release has loaded survive a restart and a boot.</summary>
    private static async Task CheckEarlierReleaseAsync(NspawnHost laptop, NspawnHost[] hosts)
    {
        await Task.WhenAll(hosts.Select(host => host.TypeAsync($"""
            sleep 20; coreutil --version | grep -F $(/root/earlier/coreutil --version | head -n 1 | cut -d' ' -f2)
            for service in etcd fleet; do {EarlierRelease.RunsInstalled("$(systemctl show -P MainPID $service)")}; done
            test -z "$(journalctl -q -u etcd -u fleet -g '[Ww]atchdog timeout|reception only permitted')"
            for service in etcd fleet; do systemctl show -P WatchdogUSec $service | grep -xE '[0-9]+s'; done
            test -f /etc/needrestart/conf.d/coreutil.conf
            test -f /var/lib/coreutil/cluster/spare
            """)));
        await hosts[0].TypeAsync("systemctl restart db; sleep 1; systemctl is-active db; systemctl restart etcd fleet");
        await hosts[0].RestartAsync();
        await hosts[0].UntilAsync("systemctl is-active db");
        await laptop.UntilAsync("for n in 1 2 3; do curl -sf -H Host:a.test n$n/hostname || exit; done");
    }

    private static async Task<NspawnHost> BootServerAsync(HostNetwork network, int number, string? name = null)
    {
        string[] releases = [$"{await Published.Release}:/root/release", $"{network.Directory["earlier"]}:/root/earlier"];
        var host = await network.BootAsync(number, name, [.. releases, BackupSite.ResticOf(number), "/bin/busybox:/image/busybox"]);
        await host.ShellAsync(BackupSite.WriteLogins);
        return host;
    }

    private static async Task<(NspawnHost Laptop, NspawnHost[] Hosts)> BootAsync(HostNetwork network)
    {
        await Task.WhenAll(EarlierRelease.PackAsync(network.Directory["earlier"]), BackupSite.StartStoreAsync(network));
        var laptop = await BootServerAsync(network, 7, "laptop");
        var hosts = await Task.WhenAll(Enumerable.Range(1, 3).Select(number => BootServerAsync(network, number)));
        string key = await laptop.ShellAsync("""
            release=/root/release; $release/install.sh $release >&2; for n in 1 2 3; do echo 10.0.0.$n n$n; done >>/etc/hosts
            ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519; cat /root/.ssh/*.pub
            """);
        await Task.WhenAll(hosts.Select(host => host.ShellAsync($"echo '{key}' >/root/.ssh/authorized_keys; systemctl enable --now ssh")));
        await laptop.ShellAsync("ssh-keyscan n1 n2 n3 >/root/.ssh/known_hosts");
        return (laptop, hosts);
    }
}
