using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Fleet;

/// <summary>
/// Deployments, drains and resources on hosts with systemd. docs/guides/deployments.md and examples/announce test the usual ways.
/// </summary>
public sealed class OperationTests
{
    private const string Sleep = @"[Service]\nExecStart=/bin/sleep 1001\n";

    [Fact]
    public async Task A_deployment_waits_for_readiness_keeps_sidekicks_and_outlives_its_client()
    {
        await using var network = await HostNetwork.StartAsync();
        var hosts = await SetupTests.StartClusterAsync(network);
        await Task.WhenAll(hosts.Select(host => host.ShellAsync("touch /run/go-1001")));
        await hosts[0].ShellAsync($"""
            mkdir /units && cd /units
            printf '[Service]\nType=notify\nNotifyAccess=all\nExecStart=/bin/sh -c "until [ -e /run/go-1001 ]; do sleep 0.2; done; systemd-notify --ready; sleep 1d"\n[X-Fleet]\nGlobal=true\n' >all.service
            printf '{Sleep}' >app.service
            printf '[Unit]\nBindsTo=app.service\nAfter=app.service\n{Sleep}[X-Fleet]\nMachineOf=app.service\n' >side.service
            fleetctl deploy --wait 1s . && sed -i s/1001/1002/ all.service app.service
            """);

        await hosts[0].ShellAsync("systemd-run -u client fleetctl deploy --wait 1s /units");
        await hosts[1].UntilAsync("fleetctl why all | grep 'waits because .* is activating'");
        await hosts[0].ShellAsync("systemctl kill -s KILL client && systemctl restart fleet");
        await hosts[1].ShellAsync("grep go-1001 /run/fleet/units/all.service");
        await Task.WhenAll(hosts.Select(host => host.ShellAsync("touch /run/go-1002")));

        await hosts[1].UntilAsync("fleetctl history --no-legend --fields number,state | grep '^2.done'");
        await Task.WhenAll(hosts.Select(host => host.ShellAsync("pgrep -f 'go-100[2]'")));
        await hosts[0].ShellAsync("pgrep -fx '/bin/sleep 1002' && systemctl is-active side");
    }

    [Fact]
    public async Task Operations_spare_sockets_running_commands_slow_services_and_sticky_instances()
    {
        await using var network = await HostNetwork.StartAsync();
        var host = await network.BootInstalledAsync(1);
        await host.ShellAsync("""
            coreutil setup && mkdir /units && cd /units
            printf '[Service]\nExecStart=/bin/sh -c "sleep 6; exec coreutil paas-monitor --port %%i"\n[X-Fleet]\nCheck=http://:%%i/status\nSticky=true\n' >web@81.service
            printf '[Service]\nExecStart=/lib/systemd/systemd-socket-proxyd 127.0.0.1:81\n' >proxy.service
            printf '[Socket]\nListenStream=82\n[X-Fleet]\nMachineOf=proxy.service\n' >proxy.socket
            printf '[Service]\nType=oneshot\nExecStart=/bin/sleep 1001\n' >backup.service
            printf '[Timer]\nOnActiveSec=1\nAccuracySec=1\n[X-Fleet]\nMachineOf=backup.service\n' >backup.timer
            fleetctl deploy --wait 0s . && fleetctl restart web@81 && curl -sf 127.0.0.1:82/status
            """);
        await host.UntilAsync("fleetctl list-units | grep 'proxy.service.*running' && fleetctl list-units | grep 'backup.service.*activating'");

        await RefuseAsync("cp web@81.service web@.service; fleetctl scale web 0", "has Sticky=true");
        await RefuseAsync("sed -i s/82/83/ proxy.socket; fleetctl deploy proxy.socket", "with Requires=proxy.socket");
        await RefuseAsync("fleetctl drain --dry-run 10.0.0.1", "backup.service has not finished");
        await RefuseAsync("sed -i s/1001/1002/ backup.service; fleetctl deploy --timeout 1s backup", "backup.service has not finished");

        await host.ShellAsync("cd /units; sed -i 's/127.0.0.1:81//' proxy.service; fleetctl deploy --wait 0s proxy | grep 'not tested'");
        await host.UntilAsync("curl -sm 2 127.0.0.1:82; systemctl is-failed proxy.socket");
        await host.ShellAsync("fleetctl rollback --wait 0s proxy");
        await host.UntilAsync("curl -sf 127.0.0.1:82/status && pgrep -fx '/bin/sleep 1001'");

        async Task RefuseAsync(string command, string reason)
        {
            var outcome = await host.RunAsync($"cd /units; {command}");
            Assert.Contains(reason, outcome.Error, StringComparison.Ordinal);
            Assert.Equal(1, outcome.ExitCode);
        }
    }

    [Fact]
    public async Task A_host_that_shuts_down_gives_away_all_units_that_are_not_sticky_and_fit()
    {
        await using var network = await HostNetwork.StartAsync();
        var hosts = await SetupTests.StartClusterAsync(network);

        // With this TTL, only the host itself can release its units within the test.
        await Task.WhenAll(hosts.Select(host => host.ShellAsync(@"printf 'FLEET_MEMORY=1G\nFLEET_AGENT_TTL=10m\n' >>/etc/default/fleet && systemctl restart fleet")));
        await Task.WhenAll(hosts.Select(host => host.UntilAsync("fleetctl list-machines")));
        await hosts[0].ShellAsync($"""
            cd; printf '{Sleep}[X-Fleet]\nMemory=700M\n' >big@.service
            printf '{Sleep}[X-Fleet]\nSticky=true\n' >data.service
            printf '{Sleep}MemoryMax=5G\n[X-Fleet]\nAnnounce=/services/web\nAnnouncePort=80\n' >web.service
            fleetctl drain 10.0.0.1 10.0.0.2 && fleetctl start big@3 data web && fleetctl undrain 10.0.0.1 10.0.0.2 && fleetctl start big@1 big@2
            """);

        var plan = await hosts[0].RunAsync("fleetctl drain --dry-run 10.0.0.3");
        Assert.Equal((1, "Would move web.service from 38635412.../10.0.0.3 to 15369045.../10.0.0.1\n"), (plan.ExitCode, plan.Output));
        Assert.StartsWith("big@3.service stays: no other machine fits\ndata.service stays: data.service has Sticky=true\n", plan.Error, StringComparison.Ordinal);
        Assert.Matches(@"10.0.0.2\s+1\s+700M/1G\s.*not enough memory: 700M needed, 324M of 1G free", await hosts[0].ShellAsync("fleetctl why big@3"));

        // The signal that stops fleetd sometimes ends its first question to systemd. This script makes it happen each time.
        await hosts[2].ShellAsync("""
            printf '#!/bin/sh\n[ $1 = is-system-running ] && mkdir /run/asked 2>/dev/null && kill $$\nexec /bin/systemctl "$@"\n' >/usr/local/bin/systemctl
            chmod +x /usr/local/bin/systemctl
            """);
        await hosts[2].RunAsync("systemctl poweroff --no-block");
        await hosts[0].UntilAsync("etcdctl get /services/web | grep -F 10.0.0.1");
        await hosts[0].UntilAsync("fleetctl list-units --all | grep 'data.service.*pending.*Sticky=true'");
        await hosts[0].UntilAsync("fleetctl list-units --all | grep 'big@3.service.*pending.*not enough memory'");
    }
}
