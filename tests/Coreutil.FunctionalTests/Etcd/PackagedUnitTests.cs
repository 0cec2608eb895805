using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Etcd;

/// <summary>The packaged unit files under a real systemd.</summary>
public sealed class PackagedUnitTests
{
    [Fact]
    public async Task The_daemon_runs_as_its_own_user_and_takes_over_the_data_of_root()
    {
        NspawnHost.SkipUnlessPossible();
        await using var host = await StartHostAsync();
        var before = await host.RunAsync("""
            ip link set lo up
            coreutil etcd --data-dir /var/lib/etcd >/dev/null 2>&1 &
            until coreutil etcdctl --no-sync --endpoint http://127.0.0.1:2379 set /k v; do sleep 0.1; done 2>/dev/null
            kill $! && wait $!
            """);
        Assert.Equal("v\n", before.Output);

        for (int start = 0; start < 2; start++)
        {
            var started = await host.RunAsync("systemctl restart etcd || journalctl -u etcd --no-pager; coreutil etcdctl --no-sync --endpoint http://127.0.0.1:2379 get /k; [ $(ps -o uid= -p $(systemctl show -p MainPID --value etcd)) -ge 61184 ] && echo own user");

            Assert.Equal("v\nown user\n", started.Output);
        }
    }

    // docs/reference/packages.md, "The packaged services".
    [Fact]
    public async Task The_watchdog_restarts_a_stopped_daemon_and_spares_other_programs_under_its_unit()
    {
        NspawnHost.SkipUnlessPossible();
        await using var host = await StartHostAsync();
        await host.ShellAsync("""
            ip link set lo up; systemctl start etcd fleet
            printf '[Service]\nExecStart=/bin/sleep 1000\n' >/root/s.service
            """);
        await host.UntilAsync("coreutil fleetctl start /root/s.service && systemctl is-active s");
        string unit = await MainPidAsync("s");

        foreach (var (service, daemon) in ((string, string)[])[("fleet", "fleetd"), ("etcd", "etcd")])
        {
            await host.ShellAsync($"systemctl restart {service} && [ ! -e /run/{daemon}.watchdog ]");
            await host.UntilAsync($"systemctl show -p WatchdogUSec {service} | grep '=1.s'");
            await host.ShellAsync($"systemctl kill --signal STOP {service}");
            await host.UntilAsync($"[ -e /run/{daemon}.watchdog ] && systemctl is-active {service} && coreutil fleetctl list-units");
        }

        Assert.Equal(unit, await MainPidAsync("s"));

        // This wrapper feeds no watchdog.
        await host.ShellAsync("""
            mkdir /etc/systemd/system/fleet.service.d
            printf '[Service]\nExecStart=\nExecStart=/bin/sh -c "coreutil fleetd; exit"\n' >/etc/systemd/system/fleet.service.d/own.conf
            systemctl daemon-reload; systemctl restart fleet
            """);
        await host.UntilAsync("coreutil fleetctl list-units");
        Assert.Equal("0\n", await host.ShellAsync("systemctl show -p WatchdogUSec --value fleet"));

        Task<string> MainPidAsync(string name) => host.ShellAsync($"systemctl show -p MainPID --value {name}");
    }

    // A unit of fleet runs as root. A user who could write the registry would therefore have the rights of root.
    [Fact]
    public async Task Only_root_writes_the_registry_of_fleet_with_any_client_URLs()
    {
        NspawnHost.SkipUnlessPossible();
        await using var host = await StartHostAsync();
        await host.RunAsync("""
            ip link set lo up
            printf '[Service]\nExecStart=/bin/sleep 1000\n' >/root/s@.service
            systemctl start etcd fleet
            """);
        await RunsAsync("s@1");
        const string Guest = "runuser -u nobody -- coreutil etcdctl --no-sync --endpoint";
        var refused = await host.RunAsync($"""
            {Guest} http://127.0.0.1:2379 set /services/a 1
            for port in 2379 4001; do
              {Guest} http://127.0.0.1:$port set /_coreos.com/fleet/job/evil.service/target-state launched && echo written
              {Guest} http://127.0.0.1:$port rm --recursive /_coreos.com && echo removed
            done 2>/dev/null
            {Guest} unix:///run/etcd-root/etcd.sock set /_coreos.com/fleet/x 1 2>/dev/null && echo over the socket
            runuser -u nobody -- coreutil fleetctl list-units 2>&1 | grep -o 'permission denied'
            exec 3<>/dev/tcp/127.0.0.1/2380 && printf 'PUT /v2/admin/config HTTP/1.0\r\nContent-Length: 2\r\n\r\n{"{}"}' >&3 && head -n 1 <&3
            """);
        Assert.Equal("1\npermission denied\nHTTP/1.1 403 Forbidden\r\n", refused.Output);

        // The settings of a typical cloud-config, and a fleet.conf that names the port.
        await host.RunAsync("""
            mkdir -p /etc/systemd/system/etcd.service.d /etc/fleet
            printf '[Service]\nEnvironment=ETCD_%s=http://127.0.0.1:2379\n' LISTEN_CLIENT_URLS ADVERTISE_CLIENT_URLS >/etc/systemd/system/etcd.service.d/20-cloudinit.conf
            echo 'etcd_servers=http://127.0.0.1:2379' >/etc/fleet/fleet.conf
            systemctl daemon-reload; systemctl restart etcd fleet
            """);
        await RunsAsync("s@2");

        // While etcd is stopped, any user can open its port. fleetd must not trust a program there.
        var fake = await host.RunAsync($$"""
            systemctl stop etcd
            cd /tmp; runuser -u nobody -- coreutil etcd --data-dir /tmp/fake --listen-peer-urls http://127.0.0.1:19000 >/dev/null 2>&1 &
            until {{Guest}} http://127.0.0.1:2379 set /fake 1; do sleep 0.2; done 2>/dev/null
            sleep 20
            {{Guest}} http://127.0.0.1:2379 ls --recursive /
            systemctl restart fleet; sleep 5
            {{Guest}} http://127.0.0.1:2379 ls --recursive /
            kill $!; wait $!
            systemctl start etcd
            """);
        Assert.Equal("1\n/fake\n/fake\n", fake.Output);
        await RunsAsync("s@3");

        async Task RunsAsync(string unit)
        {
            var started = await host.RunAsync($"""
                for try in $(seq 60); do coreutil fleetctl list-machines --no-legend 2>/dev/null | grep -q . && break; sleep 0.5; done
                cd /root && coreutil fleetctl start {unit} >/dev/null && systemctl is-active {unit} || journalctl -u etcd -u fleet --no-pager -n 30
                """);
            Assert.Equal("active\n", started.Output);
        }
    }

    // Such a machine reaches etcd over the network, like a machine with fleet 1.0.
    [Fact]
    public async Task A_machine_without_an_etcd_needs_a_user_with_the_permission_or_unprotected_keys()
    {
        NspawnHost.SkipUnlessPossible();
        await using var host = await StartHostAsync();
        const string Other = "coreutil fleetd --machine-id=2222 --state-dir=/tmp/other --listen=unix:///run/other.sock --public-ip=10.0.0.2 --etcd-servers=http://127.0.0.1:2379";
        const string Root = "coreutil etcdctl --timeout 30s --total-timeout 60s --endpoint unix:///run/etcd-root/etcd.sock";
        var refused = await host.RunAsync($"ip link set lo up; systemctl start etcd; timeout 10 {Other} 2>&1 | grep -m 1 'protected'");
        Assert.Contains("as a user with the right to it", refused.Output, StringComparison.Ordinal);

        var admitted = await host.RunAsync($"""
            printf 'secret\n' | {Root} user add root
            {Root} role add fleet
            {Root} role grant fleet --path '/_coreos.com/fleet*' --readwrite
            printf 'word\n' | {Root} user add fleet
            {Root} user grant fleet --roles fleet
            {Root} auth enable
            timeout 20 {Other} --etcd-username=fleet --etcd-password=word >/dev/null 2>&1 &
            for try in $(seq 30); do {Root} get /_coreos.com/fleet/machines/2222/object >/dev/null 2>&1 && echo there && break; sleep 0.5; done
            kill $!; wait $!
            """);
        Assert.EndsWith("there\n", admitted.Output, StringComparison.Ordinal);

        var open = await host.RunAsync("""
            coreutil etcdctl --endpoint unix:///run/etcd-root/etcd.sock auth disable >/dev/null
            echo ETCD_PROTECTED_KEYS= >/etc/default/etcd; systemctl restart etcd
            coreutil etcdctl --no-sync --endpoint http://127.0.0.1:2379 set /_coreos.com/fleet/x 1
            """);
        Assert.Equal("1\n", open.Output);
    }

    /// <summary>Starts a host with the units of the package.</summary>
    private static Task<NspawnHost> StartHostAsync() => NspawnHost.StartAsync(
        Directory.CreateTempSubdirectory("coreutil-unit-").FullName,
        upper =>
        {
            string units = Directory.CreateDirectory(Path.Combine(upper, "etc/systemd/system")).FullName;
            foreach (string file in Directory.GetFiles(Path.Combine(Published.Root, "packaging", "systemd")))
            {
                File.Copy(file, Path.Combine(units, Path.GetFileName(file)));
            }

            return Task.CompletedTask;
        },
        binds: $"{Published.Binary}:/usr/bin/coreutil");
}
