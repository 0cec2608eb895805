namespace Coreutil.FunctionalTests.VirtualMachines;

/// <summary>etcd, fleetd and unitd together, as the only program of a container.</summary>
[Collection(nameof(VirtualMachine))]
public sealed class NodeTests(VirtualMachine machine)
{
    // A node gives etcd a second for each answer. Emulation on a busy machine can be slower, so the commands are repeated.
    [Fact]
    public async Task A_node_runs_a_unit_with_its_limit_deploys_a_new_version_and_shows_the_logs()
    {
        string output = await machine.ShellAsync("""
            trap 'cat /tmp/node.log >&2; end_group node' EXIT
            container node 'exec coreutil node --data-dir /var/lib/node'
            export FLEETCTL_ENDPOINT=unix:///var/lib/node/fleet.sock
            eventually 'fleetctl list-machines --no-legend | grep .'
            unit app MemoryMax=64M 'ExecStart=/bin/sh -c "echo version one; etcdctl set /version one; exec sleep 1000"'
            eventually 'fleetctl start /units/app.service'
            eventually 'etcdctl get /version | grep one'
            # This kernel lets the node protect itself, and its unit must not inherit that.
            grep -qx -- -900 /proc/[0-9]*/oom_score_adj
            eventually 'fleetctl exec app cat /proc/self/oom_score_adj </dev/null | grep -x 0'
            sed -i s/one/two/g /units/app.service
            eventually 'fleetctl deploy --wait 1s /units/app.service'
            eventually 'etcdctl get /version | grep two'
            eventually 'fleetctl logs app >/run/logs'
            grep -o 'version [a-z]*$' /run/logs
            eventually 'fleetctl list-units | grep "app.service.*active.running"'
            cat /sys/fs/cgroup/node/unitd-*/app.service/memory.max
            eventually 'fleetctl destroy app'
            eventually '! groups_of node | grep app.service'
            """);

        Assert.Equal("version one\nversion two\n67108864\n", output);
    }
}
