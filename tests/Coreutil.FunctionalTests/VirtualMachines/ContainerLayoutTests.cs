namespace Coreutil.FunctionalTests.VirtualMachines;

/// <summary>
/// unitd in a cgroup that is not the root of the machine, and that therefore cannot have both processes and controllers for its subgroups
/// (cgroup-v2.rst of Linux, "No Internal Process Constraint").
/// </summary>
[Collection(nameof(VirtualMachine))]
public sealed class ContainerLayoutTests(VirtualMachine machine)
{
    private const string Moved = "./unitd-ID/limited.service\n./unitd-init\n";
    private const string Limits = "33554432\n50000 100000\n7\n";

    [Theory]
    [InlineData("first", "exec $unitd")]
    [InlineData("beside", "sleep 1000 & $unitd & wait")]
    [InlineData("upgraded", "echo +pids +cpu >/sys/fs/cgroup/cgroup.subtree_control; exec $unitd")]
    public async Task Units_have_limits_in_a_container_with_a_writable_cgroup(string name, string command)
    {
        string output = await RunAsync(name, $"""container {name} "{command}" """, $"groups_of {name}; {ReadLimits(name)}");

        Assert.Equal(Moved + Limits, output);
    }

    [Fact]
    public async Task The_next_unitd_continues_with_the_same_groups()
    {
        string output = await RunAsync("again", """container again "exec $unitd" """, $"""
            before=$(unitctl show -p MainPID limited)
            unitctl daemon-reexec
            [ "$(unitctl show -p MainPID limited)" = "$before" ]
            unitctl restart limited
            groups_of again
            {ReadLimits("again")}
            """);

        Assert.Equal(Moved + Limits, output);
    }

    // "docker exec" tries the top group first. A process there would prevent the controllers that a later unit needs.
    [Fact]
    public async Task The_top_group_takes_no_process_before_the_first_unit_starts()
    {
        string output = await machine.ShellAsync("""
            trap 'end_group idle' EXIT
            container idle 'exec coreutil unitd --state-dir /run/idle --unit-path /units'
            eventually 'unitctl --state-dir /run/idle list-units'
            sh -c 'echo 0 >/sys/fs/cgroup/idle/cgroup.procs' 2>&1 || true
            """);

        Assert.Contains("Device or resource busy", output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("managed", "mkdir /sys/fs/cgroup/openrc.sshd", "another program manages it")]
    [InlineData("shared", "until [ -e /run/joined ]; do sleep 0.1; done", "it has a process of another PID namespace")]
    public async Task Units_run_without_limits_where_unitd_may_not_move_the_processes(string name, string before, string reason)
    {
        string start = $"""
            rm -f /run/joined
            container {name} "{before}; exec $unitd"
            if [ {name} = shared ]; then
              sleep 1000 &
              echo $! >/sys/fs/cgroup/shared/cgroup.procs && touch /run/joined
            fi
            """;

        string output = await RunAsync(name, start, $"""
            groups_of {name}
            cat /sys/fs/cgroup/{name}/cgroup.type /sys/fs/cgroup/{name}/cgroup.subtree_control /tmp/{name}.log
            unitctl journal limited
            """);

        Assert.StartsWith(".\n./unitd-ID/limited.service\ndomain\nunitd: ", output, StringComparison.Ordinal);
        Assert.Contains(reason, output, StringComparison.Ordinal);
        Assert.Contains("no controller for MemoryMax=, TasksMax=, CPUQuota=", output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("readonly", "mount -o remount,bind,ro /sys/fs/cgroup")]
    [InlineData("frozen", "mkdir /sys/fs/cgroup/$id; mount -o remount,bind,ro /sys/fs/cgroup")]
    [InlineData("threaded", "mkdir /sys/fs/cgroup/other; echo threaded >/sys/fs/cgroup/other/cgroup.type")]
    public async Task Units_run_without_a_cgroup_where_unitd_can_make_none(string name, string before)
    {
        string start = $"""
            id=unitd-$(printf %s $UNITD_STATE_DIR | sha256sum | cut -c1-12)
            container {name} "{before}; exec $unitd"
            """;

        string output = await RunAsync(name, start, "unitctl show -p ActiveState -p ControlGroup limited | sort");

        Assert.Equal("ActiveState=active\nControlGroup=\n", output);
    }

    // systemd marks the group of a service with Delegate=yes. A test with a real systemd checks that, on a host without controllers.
    [Fact]
    public async Task A_delegated_group_contains_the_units_and_their_limits()
    {
        const string Start = """
            echo +cpu +memory +pids >/sys/fs/cgroup/cgroup.subtree_control
            mkdir -p /sys/fs/cgroup/delegated/.control
            /opt/setfattr -n user.delegate -v 1 /sys/fs/cgroup/delegated
            sh -c "echo 0 >/sys/fs/cgroup/delegated/cgroup.procs; exec $unitd" >/tmp/delegated.log 2>&1 &
            """;

        string output = await RunAsync(
            "delegated", Start, $"unitctl daemon-reexec; unitctl restart limited; groups_of delegated; {ReadLimits("delegated")}");

        Assert.Equal(Moved + Limits, output);
    }

    private static string ReadLimits(string name) => $"cd /sys/fs/cgroup/{name}/unitd-*/limited.service; cat memory.max cpu.max pids.max";

    /// <summary>Starts <c>$unitd</c> with the first script, then a service with limits, and returns the output of the second.</summary>
    private Task<string> RunAsync(string name, string start, string check) => machine.ShellAsync($"""
        trap 'cat /tmp/{name}.log >&2; end_group {name}' EXIT
        export UNITD_STATE_DIR=/run/{name}
        unitd='coreutil unitd --unit-path /units'
        unit limited Type=exec MemoryMax=32M CPUQuota=50% TasksMax=7 'ExecStart=/bin/sleep 1001'
        {start}
        eventually 'unitctl list-units'
        unitctl start limited || unitctl status limited >&2
        {check}
        """);
}
