using Coreutil.FunctionalTests.Containers;
using Coreutil.FunctionalTests.Inspection;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Fleet;

/// <summary>
/// Units that run containers in Debian's Podman. The host has a real systemd, because Podman runs its health checks as timers of systemd.
/// Its podman.socket is off.
/// </summary>
public sealed class PodmanTests
{
    private const string Install = $"""
        {EngineSetup.Podman}
        mkdir /image/bin; for name in $(/image/busybox --list); do ln -s /busybox /image/bin/$name; done
        echo hello >/image/index.html; tar -C /image -c . | podman import --quiet - box
        coreutil --install /usr/bin; systemctl start fleet
        """;

    // Podman writes the first two units itself. The third calls the docker of the package podman-docker.
    private const string Units = """
        set -e
        mkdir /units; cd /units
        podman create --name web -p 80 --health-cmd '["/busybox", "cat", "/index.html"]' --health-interval 2s --health-retries 1 \
          box /busybox httpd -f
        podman generate systemd --new --name --stop-timeout 0 web >web.service; podman rm web
        printf '[X-Fleet]\nAnnounce=/web\n' >>web.service
        podman create --name kept --network none box /busybox sleep 1000
        podman generate systemd --name --stop-timeout 0 --restart-policy no kept >kept.service
        printf '[Service]\nExecStart=/usr/bin/docker run --replace --network none --name shim box /busybox sleep 1000\n' >shim.service
        grep -x Type=notify web.service; grep -x Type=forking kept.service; grep podman /usr/bin/docker
        until fleetctl list-machines --no-legend | grep .; do sleep 0.2; done
        fleetctl start web.service kept.service shim.service
        """;

    // The node and its Podman do not see the host's systemd.
    private const string NodeWithoutSystemd = $"""
        {EngineSetup.Podman}
        printf '[engine]\ncgroup_manager="cgroupfs"\nevents_logger="file"\n' >>/etc/containers/containers.conf
        tar -C /image -c . | podman import --quiet --change 'VOLUME /data' - localhost/box
        printf '%s\n' [Container] Image=localhost/box Network=none StopTimeout=0 \
          'Exec=/busybox sh -c "echo start >>/data/starts; /busybox sleep 2; echo >/data/up; /busybox sleep 9999"' \
          'HealthCmd=["CMD", "/busybox", "cat", "/data/up"]' HealthInterval=1s Notify=healthy \
          [X-Fleet] ImageVolumes=same-image >/root/box.container
        coreutil --install /usr/bin; ln -s /node/fleet.sock /run/fleet.sock
        systemd-run --unit node -p Delegate=yes unshare --mount sh -c 'mount -t tmpfs none /run/systemd && exec coreutil node'
        """;

    [Fact]
    public async Task Units_show_the_state_health_and_ports_of_their_containers()
    {
        await using var network = await HostNetwork.StartAsync();
        var host = await network.BootAsync(1, binds: EngineSetup.FindBinds());
        await host.ShellAsync(Install);
        await host.ShellAsync(Units);

        string port = (await host.ShellAsync("podman port web 80 | cut -d: -f2")).Trim();
        string healthy = $"web running (healthy), restarts 0, ports 0.0.0.0:{port}->80/tcp";
        await UntilContainerAsync(host, "web", healthy);
        await UntilContainerAsync(host, "kept", "kept running, restarts 0");
        await UntilContainerAsync(host, "shim", "shim running, restarts 0");
        Assert.Contains($"     Podman: {healthy}\n", await host.ShellAsync("fleetctl status web"), StringComparison.Ordinal);
        Assert.Contains(port, await host.UntilAsync("etcdctl get /web"), StringComparison.Ordinal);
        Assert.Equal("hello\n", await host.ShellAsync($"curl -fsS --max-time 10 http://10.0.0.1:{port}/"));
        Assert.DoesNotContain("answer on", await host.ShellAsync("journalctl -u fleet"), StringComparison.Ordinal);

        var checks = new InspectionChecks(script => host.RunAsync(script, TimeSpan.FromMinutes(2)));
        await checks.CheckStreamsAsync("kept", isInPodman: true);
        await host.ShellAsync($"podman exec --detach shim sh -c '{InspectionChecks.Load}'");
        await checks.CheckLoadAsync("shim");

        await host.ShellAsync("fleetctl exec web rm /index.html");
        await UntilContainerAsync(host, "web", healthy.Replace("healthy", "unhealthy", StringComparison.Ordinal));
        await host.UntilAsync("! etcdctl get /web");

        await host.ShellAsync("podman kill shim");
        await UntilContainerAsync(host, "shim", "shim exited, restarts 0");
        await host.ShellAsync("podman rm shim");
        await UntilContainerAsync(host, "shim", "-");

        // fleetd starts the service again, and has missed nothing.
        await host.ShellAsync("pkill -KILL -x -P $(systemctl show --value -p MainPID fleet) podman && fleetctl stop kept");
        await UntilContainerAsync(host, "kept", "kept exited, restarts 0");

        Assert.Equal("", await host.ShellAsync("systemctl stop fleet && find /tmp -name 'fleetd-podman-*'"));
        Assert.Equal("web\n", await host.ShellAsync("podman ps --format '{{.Names}}'"));
    }

    [Fact]
    public async Task A_node_without_systemd_runs_the_health_checks_and_keeps_the_volume_of_an_image()
    {
        await using var network = await HostNetwork.StartAsync();
        var host = await network.BootAsync(1, binds: EngineSetup.FindBinds());
        await host.ShellAsync(NodeWithoutSystemd);
        await host.UntilAsync("fleetctl list-machines --no-legend | grep .");

        await host.ShellAsync("fleetctl deploy --wait 0s --timeout 90s /root/box.container");
        await UntilContainerAsync(host, "box", "systemd-box running (healthy), restarts 0");

        await host.ShellAsync("fleetctl exec box /busybox rm /data/up");
        await UntilContainerAsync(host, "box", "systemd-box running (unhealthy), restarts 0");

        await host.ShellAsync("fleetctl stop box && fleetctl start box");
        await UntilContainerAsync(host, "box", "systemd-box running (healthy), restarts 0");
        Assert.Equal("start\nstart\n", await host.ShellAsync("fleetctl exec box /busybox cat /data/starts"));
    }

    private static Task<string> UntilContainerAsync(NspawnHost host, string unit, string expected) => host.UntilAsync(
        $"fleetctl list-units --fields=unit,container | tr -s '\\t' | tee /dev/stderr | grep -xF '{unit}.service\t{expected}'");
}
