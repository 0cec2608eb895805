using Coreutil.FunctionalTests.Units;
using static Coreutil.FunctionalTests.Backups.BackupSite;

namespace Coreutil.FunctionalTests.Backups;

/// <summary>Kills and full disks on real hosts. <c>./build.sh soak --target backups</c> runs these tests.</summary>
public sealed class BackupFaultTests
{
    public BackupFaultTests() => SkipUnlessSoaking();

    [Theory]
    [InlineData("coreutil setup")]
    [InlineData("systemd-run -u node -p Delegate=yes coreutil node --data-dir /var/lib/node; ln -s /var/lib/node/fleet.sock /run/")]
    public async Task The_pause_ends_at_its_limit_and_without_the_task_or_fleetd(string start)
    {
        await using var network = await HostNetwork.StartAsync();
        var host = (await Task.WhenAll(BootAsync(network, 1), StartStoreAsync(network)))[0];
        await host.TypeAsync($"echo COREUTIL_WATCHDOG_SEC=0 >>/etc/default/fleet; {start}");
        await host.UntilAsync("fleetctl list-machines");
        await host.TypeAsync($"""
            {SetVault}; {WriteCounter("db", "disk/db", "DynamicUser=yes", "BackupPause=5s")}
            fleetctl deploy --wait 0s db.service; fleetctl data restore db
            printf '%s\n' '#!/bin/sh' 'echo $PPID >/run/task; exec sleep 100' | install /dev/stdin /usr/local/bin/cp
            """);
        await host.FailsAsync("fleetctl data backup db", "longer than BackupPause=5s");
        await host.UntilAsync(Counts);

        // A node has its fleetd and its unitd in one process.
        await host.TypeAsync($"""
            rm /run/task; fleetctl data backup db &>/run/told &
            until [ -s /run/task ]; do sleep 0.1; done
            if {Counts}; then exit 1; fi
            ! systemctl is-active -q fleet || systemctl kill -s STOP fleet
            kill -KILL $(cat /run/task)
            """);
        await host.UntilAsync(Counts);
        await host.TypeAsync("! systemctl is-active -q fleet || systemctl kill -s CONT fleet; rm /usr/local/bin/cp");
        await host.UntilAsync("grep 'without a result' /run/told");
        await host.TypeAsync("fleetctl data backup db; fleetctl data verify db; [ -z \"$(find /var/lib -name scratch)\" ]");
    }

    [Fact]
    public async Task No_full_disk_and_no_absent_store_stops_the_unit_or_loses_a_write()
    {
        const string Fill = "! cat /dev/zero >/var/lib/disk/filler; truncate -s -2M /var/lib/disk/filler";
        await using var network = await HostNetwork.StartAsync();
        var hosts = await Task.WhenAll(BootAsync(network, 1), BootAsync(network, 2), StartStoreAsync(network));
        var (source, target, store) = (hosts[0], hosts[1], hosts[2]);
        const string Mount = "mkdir /var/lib/disk; mount -t tmpfs -o size=64M,mode=755 disk /var/lib/disk";
        await Task.WhenAll(hosts.Select(host => host.TypeAsync(Mount)));
        await store.TypeAsync("mount --bind /var/lib/disk /store/backups");
        await source.TypeAsync($"coreutil setup; {SetVault}; {WriteCounter("db", "disk/db")}; fleetctl deploy --wait 0s db.service");
        await target.ShellAsync((await SetupTests.InviteAsync(source, 1, "--worker"))[0]);
        await source.TypeAsync("head -c 8M /dev/urandom >/var/lib/disk/db/large");

        await store.TypeAsync(Fill);
        await source.FailsAsync("fleetctl data move db n2", "Nothing was stopped");
        await store.TypeAsync("rm /var/lib/disk/filler; systemctl kill -s STOP store");
        await source.FailsAsync("fleetctl data backup db", "has not answered");
        await store.TypeAsync("systemctl kill -s CONT store");

        await target.TypeAsync(Fill);
        await source.FailsAsync("fleetctl data move db n2", "make room");
        await target.TypeAsync("rm /var/lib/disk/filler");
        await source.TypeAsync(Fill);
        await source.FailsAsync("fleetctl data backup db", "make room");
        await source.FailsAsync("fleetctl data restore db", "make room");
        await source.TypeAsync($"{Counts}; [ $(grep -c first {Log}) = 1 ]; fleetctl drain --with-data n1");
        await AssertContinuesAsync(source, Log, target, Log);
    }
}
