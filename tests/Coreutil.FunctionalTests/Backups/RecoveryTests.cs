using Coreutil.FunctionalTests.Units;
using static Coreutil.FunctionalTests.Backups.BackupSite;

namespace Coreutil.FunctionalTests.Backups;

/// <summary>Drills, small disks and slow starts on real hosts.</summary>
public sealed class RecoveryTests
{
    [Theory]
    [InlineData("coreutil setup")]
    [InlineData("systemd-run -u node -p Delegate=yes coreutil node --data-dir /var/lib/node; ln -s /var/lib/node/fleet.sock /run/")]
    public async Task A_queued_start_is_awaited_and_vanished_data_is_not_begun_anew(string start)
    {
        await using var network = await HostNetwork.StartAsync();
        var host = await BootAsync(network, 1);
        await host.TypeAsync(start);
        await host.UntilAsync("fleetctl list-machines");

        await host.TypeAsync("""
            printf '%s\n' [Service] Type=oneshot "ExecStart=/bin/sh -c 'until grep -q first.service /run/told; do sleep 0.2; done'" \
              >first.service
            printf '%s\n' [Unit] {Requires,After}=first.service [Service] Type=oneshot ExecStart=/bin/false >second.service
            fleetctl load first
            if fleetctl start second &>/run/told; then exit 1; fi
            grep 'is queued, and waits for first.service' /run/told
            printf '%s\n' [Service] StateDirectory=db 'ExecStart=/bin/sh /image/count /var/lib/db/log' [X-Fleet] Backup=none >db.service
            fleetctl start db; fleetctl stop db; mv /var/lib/db /var/lib/away
            """);

        await host.FailsAsync("fleetctl start db", "state:db, which has vanished");
        await host.TypeAsync("[ ! -e /var/lib/db ]; fleetctl data use --empty db; [ -d /var/lib/db ]");
        await host.UntilAsync("[ -s /var/lib/db/log ]");
    }

    [Fact]
    public async Task Data_on_most_of_a_disk_is_saved_verified_and_restored_behind_slow_reloads()
    {
        SkipUnlessSoaking();
        await using var network = await HostNetwork.StartAsync();
        var host = (await Task.WhenAll(BootAsync(network, 1), StartStoreAsync(network)))[0];
        await host.TypeAsync($"""
            mkdir /var/lib/disk; mount -t tmpfs -o size=50M,mode=755 disk /var/lib/disk
            coreutil setup; {SetVault}; {WriteCounter("db", "disk/db")}; {WriteCounter("other", "other")}
            fleetctl deploy --wait 0s db.service other.service
            head -c 30M /dev/urandom | tee large >/var/lib/disk/db/large
            """);
        await host.FailsAsync("fleetctl data backup db", "or stop the unit");
        await host.TypeAsync("fleetctl stop db; fleetctl data backup db; fleetctl start db; fleetctl data verify db");
        await host.FailsAsync("fleetctl data restore db", "--in-place");

        await host.TypeAsync($"""
            echo spoilt >>/var/lib/disk/db/large
            printf '%s\n' '#!/bin/sh' 'sleep 4' | install -D /dev/stdin /etc/systemd/system-generators/slow
            fleetctl data restore other & fleetctl data restore --in-place db; wait $!
            cmp large /var/lib/disk/db/large; {Counts}
            fleetctl data list 2>&1 | grep 'Set aside on .*/other/old-'
            """);
    }

    [Fact]
    public async Task A_deployment_is_saved_soon_and_a_drill_takes_nothing_from_the_original()
    {
        SkipUnlessSoaking();
        await using var network = await HostNetwork.StartAsync();
        var hosts = await Task.WhenAll(BootAsync(network, 1), BootAsync(network, 2), BootAsync(network, 3), StartStoreAsync(network));
        var (original, drill, spare) = (hosts[0], hosts[1], hosts[2]);
        string id = (await original.TypeAsync($"""
            coreutil setup --ingress --ingress-log; {SetVault} cluster-vault cluster.env; coreutil setup --backup cluster-vault
            {WriteCounter("db", "disk/db")}; fleetctl deploy --wait 0s db.service
            until journalctl -u fleet | grep 'saved the backup of the cluster'; do sleep 2; done
            [ $(ls /var/backups/coreutil | wc -l) = 1 ]
            """)).Split("has the ID ")[1][..8];

        string told = await drill.TypeAsync($"""
            ip route add blackhole 10.0.0.1
            coreutil setup restore --from cluster.env; fleetctl data restore --lost
            echo drill >>{Log}; fleetctl data backup db; coreutil setup backup
            """);
        Assert.Matches("(?s)stops each old member.*built the store.*coreutil setup --ingress --ingress-log", told);
        await original.TypeAsync($"echo original >>{Log}; fleetctl data backup db");
        await original.CrashAsync();

        await spare.FailsAsync("coreutil setup restore --from cluster.env", $"--cluster {id}");
        await spare.TypeAsync($"coreutil setup restore --from cluster.env --cluster {id}; fleetctl data restore --lost");
        Assert.Equal("original\n", await spare.ShellAsync($"grep -E 'drill|original' {Log}"));
    }
}
