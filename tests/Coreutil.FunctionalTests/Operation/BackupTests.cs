using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Operation;

/// <summary><c>coreutil setup backup</c> and <c>restore</c> on machines with a real systemd.</summary>
public sealed class BackupTests(ITestOutputHelper output)
{
    private const string Running = "coreutil fleetctl list-units --no-legend --fields sub | grep -c running";
    private const string Pids = "pgrep -x sleep -P 1";

    /// <summary>Each instance needs the secret, and notes each of its starts.</summary>
    private const string Application = """
        set -e
        echo -n sesame | coreutil fleetctl secret set password
        cat >/root/w@.service <<'UNIT'
        [Unit]
        Requires=etcd.service
        [Service]
        ExecStartPre=/bin/sh -c 'grep sesame %d/password >>/root/starts'
        ExecStart=/bin/sleep 10000
        [X-Fleet]
        Credential=password
        UNIT
        coreutil fleetctl start /root/w@{1,2,3}
        """;

    [Fact]
    public async Task The_last_of_three_machines_keeps_its_units_and_the_lost_ones_cannot_revive_their_cluster()
    {
        await using var network = await HostNetwork.StartAsync();
        var hosts = await StartClusterAsync(network);
        var (survivor, lost) = (hosts[0], hosts[1..]);
        string pid = await survivor.UntilAsync(Pids);
        await RefuseAsync(survivor, "coreutil setup restore", "still has its quorum");
        await Task.WhenAll(lost.Select(host => host.CrashAsync()));

        string report = await TimeAsync(survivor, "coreutil setup restore");

        Assert.Contains("Forgot the member 10.0.0.2, and revoked its key.\nForgot the member 10.0.0.3,", report, StringComparison.Ordinal);
        await TimeAsync(survivor, $"until [ $({Running}) = 3 ]; do sleep 0.3; done");
        Assert.Contains(pid, await survivor.UntilAsync($"[ $(wc -l </root/starts) = 3 ] && {Pids}"), StringComparison.Ordinal);
        await survivor.ShellAsync("! grep -rs FORCE_NEW /etc/default /etc/systemd /run/systemd/system");
        await survivor.ShellAsync("ls /var/lib/etcd/member.before-restore");

        await Task.WhenAll(lost.Select(host => host.RestartAsync()));
        await Task.WhenAll(lost.Select(UntilDismissedAsync));

        // They remember it when the restored machine does not answer.
        await network.ShellAsync($"ip link set vb-{survivor.Name} down");
        await Task.WhenAll(lost.Select(host => host.ShellAsync("systemctl restart etcd fleet")));
        await Task.WhenAll(lost.Select(UntilDismissedAsync));
        await network.ShellAsync($"ip link set vb-{survivor.Name} up");

        await survivor.StartInsideAsync("coreutil setup invite >/root/line");
        await TimeAsync(lost[0], $"{(await survivor.UntilAsync("grep . /root/line")).TrimEnd()} --force");
        Assert.Equal("2\n", await survivor.ShellAsync("coreutil fleetctl list-machines --no-legend | wc -l"));
    }

    [Fact]
    public async Task A_new_machine_restores_the_daily_backup_after_the_loss_of_all_three_and_dismisses_them()
    {
        await using var network = await HostNetwork.StartAsync();
        var booting = network.BootAsync(4, binds: $"{Published.Binary}:/root/coreutil");
        var hosts = await StartClusterAsync(network);
        var fresh = await booting;
        await TimeAsync(hosts[1], "systemctl is-active coreutil-backup.timer && systemctl start coreutil-backup");
        await hosts[1].ShellAsync("[ $(($(date +%s) - $(cat /var/lib/fleet/last-backup))) -lt 600 ]");
        await hosts[1].ShellAsync("cd /var/backups/coreutil/* && sha256sum -c SHA256SUMS");
        await Published.ShellAsync($"cp -r {hosts[1].Inside("/var/backups/coreutil")} {fresh.Inside("/root/backups")}");
        await Task.WhenAll(hosts.Select(host => host.CrashAsync()));

        await TimeAsync(fresh, "/root/coreutil setup restore /root/backups");

        await TimeAsync(fresh, $"PATH=$PATH:/opt/bin; until [ $({Running}) = 3 ]; do sleep 0.3; done");
        Assert.Equal("sesame\nsesame\nsesame\n", await fresh.ShellAsync("cat /root/starts"));
        await fresh.ShellAsync("systemctl is-enabled coreutil-backup.timer && systemctl start coreutil-backup");

        await Task.WhenAll(hosts[..2].Select(host => host.RestartAsync()));
        await Task.WhenAll(hosts[..2].Select(UntilDismissedAsync));
        await fresh.UntilAsync("journalctl -u fleet | grep 'the old member at https://10.0.0.[12]:2380 has answered'");
    }

    [Fact]
    public async Task A_full_disk_costs_no_backup_and_seven_stay()
    {
        await using var network = await HostNetwork.StartAsync();
        var host = await network.BootAsync(1, binds: [.. HostNetwork.Installed]);
        const string State = "ls -A /var/backups/coreutil; cat /var/lib/fleet/last-backup";
        await host.ShellAsync("""
            set -e
            mkdir -p /var/backups/coreutil && mount -t tmpfs -o size=12m none /var/backups/coreutil
            coreutil setup
            for day in $(seq 8); do coreutil setup backup; done
            systemctl start coreutil-backup
            [ $(ls /var/backups/coreutil | wc -l) = 7 ]
            cat /dev/zero >/var/backups/coreutil/ballast || truncate -s -12K /var/backups/coreutil/ballast
            """);
        string before = await host.ShellAsync(State);

        await RefuseAsync(host, "coreutil setup backup --keep 1", "No space left on device");

        Assert.Equal(before, await host.ShellAsync(State));
    }

    [Fact]
    public async Task A_backup_can_be_restored_by_hand()
    {
        await using var network = await HostNetwork.StartAsync();
        var host = await network.BootAsync(1, binds: [.. HostNetwork.Installed]);

        string value = await host.ShellAsync("""
            set -e
            { coreutil setup; coreutil etcdctl set /a saved; backup=$(coreutil setup backup); coreutil etcdctl set /a later; } >&2
            systemctl stop fleet etcd
            mv /var/lib/etcd/member /root/member.old
            cp -rT $backup/member /var/lib/etcd/member
            chown -R --reference /var/lib/etcd/ /var/lib/etcd/member
            echo ETCD_FORCE_NEW_CLUSTER=true >>/etc/default/etcd
            coreutil setup >&2
            coreutil etcdctl get /a
            """);

        Assert.Equal("saved\n", value);
    }

    [Fact]
    public async Task The_registry_of_an_external_etcd_moves_to_an_empty_one()
    {
        await using var network = await HostNetwork.StartAsync();
        var booting = network.BootAsync(9, binds: $"{DebianEtcd.Find()}:/usr/bin/etcd");
        var hosts = await BootAsync(network, 2);
        await (await booting).ShellAsync("""
            for port in 2379 2479; do
              systemd-run -p Type=notify etcd --data-dir /root/$port --listen-peer-urls http://localhost:1$port \
                --listen-client-urls http://10.0.0.9:$port --advertise-client-urls http://10.0.0.9:$port
            done
            """);
        await hosts[0].ShellAsync("coreutil setup --etcd http://10.0.0.9:2379");
        await hosts[0].ShellAsync(Application.Replace("Requires=etcd.service", "", StringComparison.Ordinal));
        await TimeAsync(hosts[0], "coreutil setup backup /root/backups");
        await Published.ShellAsync($"cp -r {hosts[0].Inside("/root/backups")} {hosts[1].Inside("/root/backups")}");
        await RefuseAsync(hosts[0], "coreutil setup restore", "name the directory of a backup");
        await hosts[0].CrashAsync();

        await RefuseAsync(hosts[1], "coreutil setup restore /root/backups --force", "http://10.0.0.9:2379 has a registry already");
        string report = await TimeAsync(hosts[1], "coreutil setup restore /root/backups --etcd http://10.0.0.9:2479");

        Assert.Contains("Forgot the member 10.0.0.1, and revoked its key.", report, StringComparison.Ordinal);
        await hosts[1].UntilAsync($"[ $({Running}) = 3 ] && coreutil setup backup");
    }

    private static Task<NspawnHost[]> BootAsync(HostNetwork network, int hosts) =>
        Task.WhenAll(Enumerable.Range(1, hosts).Select(number => network.BootAsync(number, binds: [.. HostNetwork.Installed])));

    private static async Task<NspawnHost[]> StartClusterAsync(HostNetwork network)
    {
        var hosts = await BootAsync(network, 3);
        await hosts[0].ShellAsync("coreutil setup");
        await SetupTests.JoinAsync(hosts[0], hosts[1..]);
        await hosts[0].ShellAsync(Application);
        return hosts;
    }

    /// <summary>Waits until fleetd has ended for good, no unit runs, and etcd tells the reason.</summary>
    private static Task<string> UntilDismissedAsync(NspawnHost host) => host.UntilAsync(
        $"systemctl is-failed fleet && ! {Pids} && curl -s 127.0.0.1:2379/v2/keys/ | grep 'the cluster was restored without it'");

    private static async Task RefuseAsync(NspawnHost host, string command, string reason)
    {
        var outcome = await host.RunAsync(command);
        Assert.Contains(reason, outcome.Error, StringComparison.Ordinal);
        Assert.Equal(1, outcome.ExitCode);
    }

    /// <summary>Runs a command, and adds its output and its seconds to the test's output.</summary>
    private async Task<string> TimeAsync(NspawnHost host, string command)
    {
        var outcome = await host.RunAsync($"TIMEFORMAT='%1R s'; time {{ {command}; }}", TimeSpan.FromMinutes(2));
        output.WriteLine($"# {command}\n{outcome.Output}{outcome.Error}");
        return outcome.Of(command);
    }
}
