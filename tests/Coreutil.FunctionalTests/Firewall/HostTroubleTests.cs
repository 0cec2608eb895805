using Coreutil.FunctionalTests.Containers;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Firewall;

/// <summary>One host with systemd, Docker and ufw, whose firewall, memory and shutdown stand in the way of its site.</summary>
public sealed class HostTroubleTests
{
    private const string Setup = """
        set -e
        mkdir /image/bin; for name in $(/image/busybox --list); do ln -s /busybox /image/bin/$name; done
        echo served >/image/index.html
        tar -C /image -c . | docker import - box
        coreutil --install /usr/bin
        ufw allow 80/tcp; ufw --force enable
        coreutil setup --ingress
        mkdir /units; cd /units
        unit() { file=$1; shift; printf '%s\n' "$@" >$file; }
        unit db.service [Service] 'ExecStart=/image/busybox httpd -f -p 7000 -h /image' [X-Fleet] Port=7000 Route=http://10.0.0.1
        unit app.container [Container] Image=localhost/box ContainerName=app 'Exec=sleep 1d' StopTimeout=0 [X-Fleet] Connect=db:5432
        unit own.service [Service] 'ExecStart=/usr/bin/docker run --stop-timeout 0 --name own -p 7004:80 box httpd -f' TimeoutStopSec=1 \
          [X-Fleet] Port=7004
        unit worker.service [Service] 'ExecStart=/bin/sleep 1d' OOMScoreAdjust=7 Restart=always
        unit echo.service [Service] 'ExecStart=/bin/sleep 1d'
        unit echo.socket [Socket] ListenStream=7005 [X-Fleet] MachineOf=echo.service
        fleetctl deploy --wait 0s *
        """;

    private const string Functions = """
        pid() { systemctl show --value -p MainPID "$1"; }
        lead() { echo $(($(cat /proc/$1/oom_score_adj) - $(cat /proc/$(pid fleet)/oom_score_adj))); }
        """;

    [Fact]
    [Lengthy]
    public async Task The_missing_rule_is_printed_and_the_platform_looks_after_itself()
    {
        await using var network = await HostNetwork.StartAsync(root: NspawnHost.NetworkRoot);
        var host = await StartAsync(network);

        await MendFirewallAsync(host);
        await AssertApplicationsDieFirstAsync(host);
        await AssertEndsAreToldApartAsync(host);

        string ingress = (await host.ShellAsync($"{Functions}; pid 'fleet-ingress-*'")).Trim();
        await host.ShellAsync($"kill -STOP {ingress}; fleetctl destroy own");
        await host.UntilAsync($"[ ! -e /proc/{ingress} ] && curl -sf -m 2 10.0.0.1");

        // The container has ignored the SIGTERM of its unit.
        await host.ShellAsync("[ ! -e /run/fleet/units/own.service ] && curl -sf 127.0.0.1:7004");
        await network.ShellAsync("! curl -s --noproxy '*' -m 2 10.0.0.1:7004");
        await host.ShellAsync("docker rm -f own");
        await host.UntilAsync("! nft list table inet coreutil | grep 7004");

        await AssertShutdownIsCompleteAsync(host);
    }

    /// <summary>The kills would raise an alert in each other cluster on this kernel, so the test does not run beside the others.</summary>
    [Fact]
    public async Task A_greedy_unit_kills_no_daemon_and_is_named()
    {
        Assert.SkipUnless(TestSetting.Of("COREUTIL_SOAK", 0) == 1, "./build.sh soak --target visitors runs this test");
        using var directory = new TemporaryDirectory();
        using var cgroup = new MemoryCgroup(300 << 20);
        using var ports = await NodePorts.TakeAsync();
        string script = $$"""
            (echo $BASHPID >{{cgroup.Directory}}/cgroup.procs; exec {{Published.Binary}} node --data-dir node --address 127.0.0.1 \
              --ingress --ingress-ports {{FreePorts.Next()}},{{FreePorts.Next()}}) &
            trap "kill $!; wait" EXIT
            export PATH={{Published.Links}}:$PATH FLEETCTL_ENDPOINT=unix://$PWD/node/fleet.sock
            until fleetctl status | grep serving; do sleep 1; done
            daemons=$(cat {{cgroup.Directory}}/cgroup.procs | xargs ps -o pid=,args= -p | awk '!/executor/ { print $1 }')
            echo 'for worker in $(seq 60); do (text=$(printf %3000000s); sleep 600; echo "$text") & sleep 0.1; done; wait' >pool
            printf '%s\n' [Service] "ExecStart=/bin/bash $PWD/pool" OOMPolicy=continue >greedy.service
            fleetctl start greedy.service
            until fleetctl alerts | grep 'has killed .* the largest unit is greedy.service'; do [ $SECONDS -lt 120 ]; sleep 1; done
            for daemon in $daemons; do kill -0 $daemon; done
            """;

        var outcome = await Published.RunAsync("/bin/bash", ["-ec", script], TimeSpan.FromMinutes(4), null, directory.Path);

        TestContext.Current.TestOutputHelper!.WriteLine(outcome.Of(script));
    }

    private static async Task<NspawnHost> StartAsync(HostNetwork network)
    {
        var host = await network.BootAsync(1, binds: [.. EngineSetup.FindBinds()]);
        (await host.RunAsync($"{EngineSetup.Docker}\n{Setup}", TimeSpan.FromMinutes(8))).Of(Setup);
        return host;
    }

    private static async Task MendFirewallAsync(NspawnHost host)
    {
        string why = await host.UntilAsync("fleetctl why app | grep firewall");
        await host.ShellAsync("coreutil setup check | grep 'critical  *firewall .*ufw allow in on docker0'");
        await AssertFinishedJobIsNotBlockedAsync(host);
        await host.ShellAsync(why.Split('\'')[1]);
        string closed = await host.UntilAsync("coreutil setup check 2>&1 | grep 'ufw keeps visitors'");
        await host.ShellAsync(closed.Split('\'')[1]);
        await host.UntilAsync("! coreutil setup check 2>&1 | grep ufw");
        Assert.Equal("served\n", await host.ShellAsync("docker exec app wget -q -O- db:5432"));
    }

    private static async Task AssertFinishedJobIsNotBlockedAsync(NspawnHost host)
    {
        const string Machine = "etcdctl get /_coreos.com/fleet/machines/$(cat /etc/machine-id)/object";
        await host.ShellAsync("""
            printf '%s\n' [Container] Image=localhost/box ContainerName=task 'Exec=sh -c "until [ -e /done ]; do sleep 0.2; done"' \
              [Service] Type=oneshot [X-Fleet] Connect=db:5432 >/root/task.container
            fleetctl start --no-block /root/task.container
            """);
        await host.UntilAsync($"{Machine} | grep task.service");
        await host.ShellAsync("docker exec -d task touch /done");
        await host.UntilAsync($"{Machine} | grep app.service | grep -v task.service");
    }

    private static Task<string> AssertApplicationsDieFirstAsync(NspawnHost host) => host.UntilAsync($$$"""
        {{{Functions}}}
        [ $(lead $(pid etcd)) = 0 ] && [ $(lead $(pid 'fleet-ingress-*')) = 0 ] && [ $(lead $(pid db)) -ge 500 ] &&
          [ $(lead $(docker inspect -f {{.State.Pid}} app)) -ge 500 ] && [ $(lead $(docker inspect -f {{.State.Pid}} own)) -ge 500 ] &&
          grep -x 7 /proc/$(pid worker)/oom_score_adj
        """);

    private static async Task AssertEndsAreToldApartAsync(NspawnHost host)
    {
        const string State = "etcdctl get /_coreos.com/fleet/states/worker.service/$(cat /etc/machine-id) | grep running";
        foreach (var (count, signal) in ((string[])["TERM", "KILL", "TERM"]).Index())
        {
            await host.ShellAsync($"systemctl kill --signal {signal} worker");
            string state = await host.UntilAsync($"{State} | grep 'x-restarts\":{count + 1}'");
            Assert.Equal(signal == "TERM", state.Contains("x-clean-restart", StringComparison.Ordinal));
        }
    }

    /// <summary>fleetd removes the file of the socket only when that has stopped. A unit that stops last holds the shutdown.</summary>
    private static async Task AssertShutdownIsCompleteAsync(NspawnHost host)
    {
        await host.ShellAsync("""
            systemd-run -u last -p DefaultDependencies=no -p 'Before=sysinit.target shutdown.target' -p Conflicts=shutdown.target \
              -p 'ExecStop=/bin/sleep 600' -p TimeoutStopSec=600 sleep 1d
            systemctl --no-block poweroff
            """);
        await host.UntilAsync("systemctl is-active fleet | grep -x inactive");
        await host.ShellAsync("[ ! -e /run/fleet/units/echo.socket ] && [ ! -e /run/systemd/system/db.service.d ]");
        await host.CrashAsync();
    }
}
