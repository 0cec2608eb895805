using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Fleet;

/// <summary>fleetd(8), Services that come back, on a host with systemd.</summary>
public sealed class ComebackTests
{
    [Fact]
    public async Task What_is_wanted_runs_and_what_is_stopped_stays_stopped()
    {
        await using var network = await HostNetwork.StartAsync();
        var host = await network.BootInstalledAsync(1);
        await host.ShellAsync("coreutil setup");
        await host.ShellAsync("""
            mkdir -p /units /run/systemd/system/limited.service.d && cd /units
            printf '[Service]\nExecStartPre=/bin/test -e /run/go\nExecStart=/bin/sleep 1d\n' >/run/systemd/system/dep.service
            printf '[Unit]\nStartLimitBurst=5\n' >/run/systemd/system/limited.service.d/limit.conf
            unit() { printf "[Service]\nRestart=always\nExecStart=/bin/sleep 1d\n$2\n" >$1.service; }
            for name in app early late unseen; do unit $name '[Unit]\nRequires=dep.service\nAfter=dep.service'; done
            for name in flaky limited; do unit $name 'ExecStartPre=/bin/test -e /run/go'; done
            unit prevented 'Type=notify\nExecStart=\nExecStart=/bin/false\nRestartPreventExitStatus=1'
            unit side '[Unit]\nBindsTo=app.service\nAfter=app.service'
            unit fan '[Unit]\nWants=app.service'
            fleetctl load *.service && fleetctl start --no-block *.service
            """);

        // The start limit, and a first start that fails for its dependency.
        await host.UntilAsync("fleetctl why flaky | grep 'failed too often' && systemctl is-failed limited");
        await host.ShellAsync("touch /run/go");
        await host.UntilAsync("! systemctl is-active app early late unseen flaky side | grep -vx active");

        await host.ShellAsync("systemctl stop early && systemctl stop dep && systemctl stop late");
        await host.UntilAsync("fleetctl why app | grep 'needs dep.service'");
        await host.ShellAsync("! systemctl is-active dep && systemctl start dep");
        await host.UntilAsync("systemctl is-active side && systemctl is-active unseen");

        // Only the journal shows these stops.
        await host.ShellAsync("systemctl stop fleet && systemctl stop unseen && systemctl stop dep && systemctl start dep fleet");
        await host.UntilAsync("systemctl is-active side");
        await host.ShellAsync("! systemctl is-active early late unseen limited");
        await host.ShellAsync("! fleetctl why early late unseen limited prevented | grep 'is started again'");

        await host.ShellAsync("fleetctl stop app && ! fleetctl restart side && fleetctl restart fan && ! systemctl is-active app");
        await host.ShellAsync("fleetctl start app");
        await host.UntilAsync("systemctl is-active side");

        await host.ShellAsync("systemctl show -P MainPID side >/run/pid && systemctl kill -s KILL app");
        await host.UntilAsync("systemctl show -P MainPID side | grep -vx -e 0 -f /run/pid");
    }
}
