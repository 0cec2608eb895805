using System.Diagnostics;
using Coreutil.FunctionalTests.Units;
using static Coreutil.FunctionalTests.SetupTests;

namespace Coreutil.FunctionalTests.Operation;

/// <summary>Workers, removals and a restore on five hosts with a real systemd. The output has the seconds of each task.</summary>
public sealed class WorkerSetupTests(ITestOutputHelper output)
{
    private const string CurlAsMachine = "curl -sSk --cert /var/lib/coreutil/cluster/member.pem";

    private const string DaemonMemory = """
        for id in $(pgrep -x coreutil); do
            echo $(cut -d '' -f 2 /proc/$id/cmdline) $(grep -E '^Pss(_Anon)?:' /proc/$id/smaps_rollup)
        done
        """;

    [Fact]
    [Repetitions]
    public async Task Two_workers_join_three_members_and_machines_are_removed_dead_or_alive()
    {
        Repetition.LeaveToLongRun();
        await using var network = await HostNetwork.StartAsync();
        var hosts = await Task.WhenAll(Enumerable.Range(1, 5).Select(number => network.BootInstalledAsync(number)));
        var (first, dying, worker, leaving) = (hosts[0], hosts[2], hosts[3], hosts[4]);
        await first.ShellAsync("groupadd ops && useradd -G ops ann && useradd bob");
        await TimeAsync("first member", () => first.ShellAsync("coreutil setup --group ops --metrics 10.0.0.1:9101"));
        await TimeAsync("two more members", () => JoinAsync(first, hosts[1..3]));
        await TimeAsync("two workers", async () =>
        {
            string[] lines = await InviteAsync(first, 2, "--worker");
            await Task.WhenAll(worker.ShellAsync($"{lines[0]} --metadata place=edge --metrics :9101"), leaving.ShellAsync(lines[1]));
            Assert.Equal("0\n", await first.UntilAsync("grep . /root/ended"));
        });

        output.WriteLine($"the daemons of an idle worker, in kB of PSS:\n{await leaving.ShellAsync(DaemonMemory)}");
        await CheckServicesAsync(first, worker);
        await CheckKeysAsync(first, worker);
        await CheckClosedPortsAsync(first, worker);

        await dying.ShellAsync("ip link set host0 down");
        await first.UntilAsync("! etcdctl --strict cluster-health");
        await RefuseAsync(first, "coreutil setup remove n2", "etcd needs n2 (10.0.0.2)");
        await TimeAsync("removal of a member that has just fallen silent", () => first.ShellAsync("coreutil setup remove 10.0.0.3"));
        string said = "";
        await TimeAsync("removal of a worker", async () => said = await first.ShellAsync("coreutil setup remove n5"));
        Assert.EndsWith("Removed n5 (10.0.0.5), and revoked its key.\n", said, StringComparison.Ordinal);
        Assert.Equal("inactive\n", await leaving.UntilAsync("systemctl is-active all | grep -x inactive"));
        await leaving.UntilAsync("systemctl show -p SubState fleet | grep -x SubState=failed");
        await first.ShellAsync("etcdctl --endpoint unix:///run/etcd-root/etcd.sock rm --recursive /_coreos.com/fleet/x-hosts");
        await first.ShellAsync("coreutil setup remove n5");
        await RefuseAsync(leaving, "coreutil setup", "this machine was removed from the cluster");

        // The worker has followed the members, and gets its secret under the new key after a boot.
        await worker.RestartAsync();
        await worker.UntilAsync("grep -x hush /run/credentials/web.service/token");

        // The silent member returns, and stops its units. The cluster stays closed for it until it joins again.
        await dying.ShellAsync("systemctl is-active all && ip link set host0 up");
        await dying.UntilAsync("! systemctl is-active all");
        await dying.UntilAsync("coreutil setup list 2>&1 | grep 'this machine was removed from the cluster'");
        await RefuseAsync(dying, $"{CurlAsMachine} -f https://10.0.0.1:2380/v2/keys/ || exit 1", "410");
        await dying.ShellAsync($"! {CurlAsMachine} https://10.0.0.1:2382/fleet/v1/units");
        string join = (await InviteAsync(first, 1))[0];
        await RefuseAsync(dying, join, "add --force");
        await TimeAsync("return of a removed member", () => dying.ShellAsync($"{join} --force"));
        Assert.Equal(
            "10.0.0.1 member up\n10.0.0.2 member up\n10.0.0.3 member up\n10.0.0.4 worker up\n10.0.0.5 worker removed\n",
            await first.ShellAsync("coreutil setup list | awk 'NR > 1 { print $2, $4, $5 }' | sort"));

        await TimeAsync("backup", () => first.ShellAsync("coreutil setup backup"));
        await Task.WhenAll(hosts[1].CrashAsync(), dying.CrashAsync());
        await first.UntilAsync("! etcdctl cluster-health");
        await TimeAsync("restore after the loss of two members", () => first.ShellAsync("coreutil setup restore"));
        await first.UntilAsync("coreutil setup list | grep -E 'n4[[:space:]]+worker[[:space:]]+up'");
        await first.UntilAsync("fleetctl restart web");
    }

    private static async Task CheckServicesAsync(NspawnHost member, NspawnHost worker)
    {
        await member.ShellAsync("""
            set -e
            cd /tmp
            printf '[Service]\nExecStart=/bin/sleep 1000\n[X-Fleet]\nGlobal=true\n' >all.service
            printf '[Service]\nExecStartPre=/bin/echo begins\nExecStart=/bin/sleep 1000\n' >web.service
            printf '[X-Fleet]\nMachineMetadata=place=edge\nCredential=token\nAnnounce=/services/web\nAnnouncePort=80\n' >>web.service
            printf hush | runuser -u ann -- fleetctl secret set token
            runuser -u ann -- fleetctl start all.service web.service
            ! runuser -u bob -- fleetctl list-units
            """);
        Assert.Equal("hush", await worker.ShellAsync("cat /run/credentials/web.service/token"));
        Assert.Contains("10.0.0.4", await worker.UntilAsync("etcdctl get /services/web"), StringComparison.Ordinal);
        Assert.Equal("1\n", await worker.ShellAsync("etcdctl set /a 1"));
        await member.UntilAsync("fleetctl logs web | grep begins");
        await worker.ShellAsync("fleetctl logs web | grep begins");
        await RefuseAsync(worker, "fleetctl logs --machine n1 all", "only the journals of its own units");
        await worker.ShellAsync("grep -x COREOS_PRIVATE_IPV4=10.0.0.4 /etc/environment && systemctl is-active confd");
        await member.UntilAsync("""curl -s 10.0.0.4:9101/metrics | grep -F 'fleet_unit_state{unit="web.service",state="running"} 1'""");
        await member.ShellAsync("fleetctl restart web");
    }

    /// <summary>etcd must find the unit from inside its own sandbox, on a member and on a worker.</summary>
    private static async Task CheckKeysAsync(NspawnHost member, NspawnHost worker)
    {
        await member.ShellAsync("""
            set -e
            printf '[Service]\nDynamicUser=yes\nExecStartPre=etcdctl set /own/%%H 1\nExecStartPre=-etcdctl set /a 2\n' >/tmp/keys.service
            printf 'ExecStart=/bin/sleep 1000\n[X-Fleet]\nGlobal=true\nKeys=/own\n' >>/tmp/keys.service
            fleetctl deploy /tmp/keys.service
            runuser -u bob -- etcdctl set /bob 1
            """);
        foreach (var host in (NspawnHost[])[member, worker])
        {
            await host.UntilAsync("journalctl -u keys | grep -F '(the deployed unit keys.service writes' | grep -F 'add Keys=/a to'");
        }

        await worker.UntilAsync("runuser -u nobody -- etcdctl set /services/web 1 2>&1 | grep 'is the Announce= key of web.service'");
        await member.ShellAsync("fleetctl destroy keys");
    }

    private static async Task CheckClosedPortsAsync(NspawnHost member, NspawnHost worker)
    {
        await worker.ShellAsync("[ ! -e /var/lib/coreutil/cluster/authority.pem ]");
        await RefuseAsync(worker, "fleetctl destroy all", "run the command on a member");
        await RefuseAsync(worker, "coreutil setup remove n1", "this machine is a worker");
        foreach (var (host, other) in ((NspawnHost, string)[])[(member, "10.0.0.4"), (worker, "10.0.0.1")])
        {
            await host.ShellAsync($$"""
                for url in http://{{other}}:{2379,4001,2380,9101} https://{{other}}:{2379,2380,2382}; do
                  ! curl -fsk -m 5 -X PUT -d value=2 $url/v2/keys/a || exit
                done
                """);
        }

        Assert.Equal("1\n", await member.ShellAsync("etcdctl get /a"));
    }

    private async Task TimeAsync(string task, Func<Task> work)
    {
        var clock = Stopwatch.StartNew();
        await work();
        output.WriteLine($"{task}: {clock.Elapsed.TotalSeconds:F1} s");
    }
}
