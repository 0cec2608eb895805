using System.Globalization;

namespace Coreutil.FunctionalTests.VirtualMachines;

/// <summary>
/// The services of a unitd on the machine itself. Besides the limits, the tests cover the system calls and flags of the supervisor, because
/// these differ between architectures.
/// </summary>
[Collection(nameof(VirtualMachine))]
public sealed class ServiceTests(VirtualMachine machine)
{
    [Fact]
    public async Task A_service_that_exceeds_its_memory_is_killed() => Assert.Equal("ExecMainStatus=9\nResult=signal\n", await RunAsync("""
        unit modest Type=oneshot MemoryMax=32M 'ExecStart=/bin/dd if=/dev/zero of=/dev/null bs=8M count=1'
        unit greedy Type=oneshot MemoryMax=32M 'ExecStart=/bin/dd if=/dev/zero of=/dev/null bs=64M count=1'
        unitctl start modest
        unitctl start greedy || unitctl show -p ExecMainStatus -p Result greedy | sort
        """));

    [Fact]
    public async Task A_service_cannot_fork_beyond_its_tasks() => Assert.Equal("5\n", await RunAsync("""
        echo '(while :; do sleep 1000 & done); exec sleep 1000' >/units/fork.sh
        unit forks TasksMax=6 'ExecStart=/bin/sh /units/fork.sh'
        unitctl start forks
        eventually "unitctl journal forks | grep \"can't fork\""
        eventually '[ $(cat /sys/fs/cgroup/unitd-*/forks.service/pids.current) -le 5 ]'
        cat /sys/fs/cgroup/unitd-*/forks.service/pids.current
        unitctl stop forks
        """));

    [Fact]
    public async Task A_busy_service_gets_only_its_share_of_the_processor()
    {
        string output = await RunAsync("""
            unit busy Type=exec CPUQuota=10% 'ExecStart=/bin/sh -c "while :; do :; done"'
            unitctl start busy
            cd /sys/fs/cgroup/unitd-*/busy.service
            eventually '[ $(sed -n "s/nr_throttled //p" cpu.stat) -ge 30 ]'
            awk '$1 == "usage_usec" { used = $2 } $1 == "nr_periods" { print int(used / $2) }' cpu.stat
            unitctl stop busy
            """);

        // A period has 100,000 microseconds.
        Assert.InRange(int.Parse(output, CultureInfo.InvariantCulture), 5_000, 15_000);
    }

    [Fact]
    public async Task A_stop_ends_a_process_that_has_escaped_and_ignores_the_signal() => Assert.Equal("timeout\n", await RunAsync("""
        echo 'setsid env -i sh -c "trap \"\" TERM; echo \$\$ >/run/escaped; exec sleep 1000" & exec sleep 1000' >/units/escape.sh
        unit escapes TimeoutStopSec=1 'ExecStart=/bin/sh /units/escape.sh'
        unitctl start escapes
        eventually '[ -s /run/escaped ]'
        unitctl stop escapes
        eventually '[ ! -e /proc/$(cat /run/escaped) ]'
        unitctl show -p Result --value escapes
        """));

    [Theory]
    [InlineData("User=ann SupplementaryGroups=staff", "id -u; id -g; id -G | grep -ow 50", "1000\n1000\n50\n")]
    [InlineData("DynamicUser=yes StateDirectory=own", "[ $(id -u) -gt 61183 ]; touch /var/lib/own/a; touch /tmp/a; echo end", "end\n")]
    [InlineData("User=ann AmbientCapabilities=CAP_NET_BIND_SERVICE", "grep CapEff /proc/self/status", "CapEff:\t0000000000000400\n")]
    [InlineData("CapabilityBoundingSet=CAP_CHOWN", "grep CapBnd /proc/self/status", "CapBnd:\t0000000000000001\n")]
    [InlineData("NoNewPrivileges=yes", "grep NoNewPrivs /proc/self/status", "NoNewPrivs:\t1\n")]
    [InlineData("ProtectSystem=strict ReadWritePaths=/var/lib", "touch /var/lib/a; touch /etc/a || echo refused", "refused\n")]
    [InlineData("ProtectHome=yes", "ls /home; echo end", "end\n")]
    [InlineData("InaccessiblePaths=/etc/hosts", "cat /etc/hosts; echo end", "end\n")]
    [InlineData("PrivateTmp=yes", "touch /tmp/own; ls /tmp", "own\n")]
    [InlineData("PrivateNetwork=yes", "[ $(readlink /proc/self/ns/net) != $(readlink /proc/1/ns/net) ]; ip link | grep -o ,UP,", ",UP,\n")]
    [InlineData("User=ann LoadCredential=hosts:/etc/hosts", "cat $CREDENTIALS_DIRECTORY/hosts", "127.0.0.1 localhost\n")]
    [InlineData("LimitNOFILE=77 Nice=5 UMask=0027", "ulimit -n; cut -d\" \" -f19 /proc/self/stat; umask", "77\n5\n0027\n")]
    [InlineData("IgnoreSIGPIPE=no", "sh -c \"kill -PIPE \\$\\$\" || echo $?", "141\n")]
    [InlineData("", "grep SigBlk /proc/self/status", "SigBlk:\t0000000000000000\n")]
    [InlineData("", "ls /proc/self/fd", "0\n1\n2\n3\n")]
    public async Task A_setting_shapes_the_process(string lines, string script, string output) => Assert.Equal(output, await RunAsync($"""
        echo '{script}' >/units/shaped.sh
        unit shaped Type=oneshot {lines} StandardOutput=truncate:/run/shaped StandardError=journal 'ExecStart=/bin/sh -e /units/shaped.sh'
        unitctl daemon-reload
        unitctl reset-failed
        unitctl start shaped || unitctl status shaped >&2
        cat /run/shaped
        """));

    [Fact]
    public async Task A_service_sees_only_its_root_directory() => Assert.Equal("busybox\ndev\nproc\nrun\nsys\n", await RunAsync("""
        mkdir /jail && cp /bin/busybox /jail/
        unit jailed Type=oneshot RootDirectory=/jail StandardOutput=file:/run/jailed 'ExecStart=/busybox ls /'
        unitctl start jailed || unitctl status jailed >&2
        cat /run/jailed
        """));

    // The link belongs to the user of the service, and its target belongs to root.
    [Theory]
    [InlineData("output", "StandardOutput=truncate:/var/lib/output/link", "/run/kept/file", "209")]
    [InlineData("state", "StateDirectory=state/link", "/run/kept", "238")]
    [InlineData("below", "StateDirectory=below/link/sub", "/run/kept", "238")]
    [InlineData("within", "StateDirectory=within", "/run/kept", "0")]
    public async Task Root_does_not_follow_the_link_of_a_user(string name, string setting, string target, string status)
    {
        string output = await RunAsync($"""
            mkdir -p /run/kept /var/lib/{name}
            echo untouched >/run/kept/file
            ln -s {target} /var/lib/{name}/link && chown -h ann /var/lib/{name}/link
            unit {name} Type=oneshot RemainAfterExit=yes User=ann {setting} 'ExecStart=/bin/echo changed'
            unitctl start {name} || true
            unitctl show -p ExecMainStatus --value {name}
            find /run/kept -user root
            cat /run/kept/*
            """);

        Assert.Equal($"{status}\n/run/kept\n/run/kept/file\nuntouched\n", output);
    }

    [Fact]
    public async Task Exit_codes_and_signals_outlast_a_crash_of_the_supervisor() => Assert.Equal("1\n7\n2\n10\n", await RunAsync("""
        unit exits Type=exec 'ExecStart=/bin/sh -c "until [ -e /run/exit ]; do sleep 0.2; done; exit 7"'
        unit dies Type=exec 'ExecStart=/bin/sleep 1000'
        unitctl start exits dies
        main=$(unitctl show -p MainPID --value dies)
        kill -KILL $(cut -d' ' -f4 /proc/$main/stat)
        touch /run/exit
        kill -USR1 $main
        for name in exits dies; do
          eventually "unitctl is-failed $name"
          unitctl show -p ExecMainCode --value $name
          unitctl show -p ExecMainStatus --value $name
        done
        """));

    [Fact]
    public async Task Sockets_paths_timers_and_mounts_start_their_services() => Assert.Equal("hello\ntmpfs\n", await RunAsync("""
        printf '[Socket]\nListenStream=127.0.0.1:7000\nAccept=yes\n' >/units/echo.socket
        printf '[Path]\nPathExists=/run/flag\n' >/units/seen.path
        printf '[Timer]\nOnActiveSec=1\nAccuracySec=1\n' >/units/rung.timer
        printf '[Mount]\nWhat=tmpfs\nWhere=/mnt\nType=tmpfs\n' >/units/mnt.mount
        unit echo@ StandardInput=socket 'ExecStart=/bin/head -n 1'
        unit seen Type=oneshot RemainAfterExit=yes ExecStart=/bin/true
        unit rung Type=oneshot RemainAfterExit=yes ExecStart=/bin/true
        unitctl start echo.socket seen.path rung.timer mnt.mount
        touch /run/flag
        eventually 'unitctl is-active seen && unitctl is-active rung'
        echo hello | nc 127.0.0.1 7000
        awk '$2 == "/mnt" { print $3 }' /proc/mounts
        """));

    [Fact]
    public async Task Notifications_and_syslog_are_assigned_to_their_sender() => Assert.Equal("active\n", await RunAsync("""
        unit store Type=notify User=ann StateDirectory=store 'ExecStart=/bin/etcd --data-dir /var/lib/store'
        unit logs 'ExecStart=/bin/sh -c "(echo said; sleep 1000) | logger -t mine"'
        unitctl start store logs || unitctl status store >&2
        unitctl is-active store
        eventually 'unitctl journal logs | grep "mine.*: said"'
        unitctl stop store logs
        """));

    [Fact]
    public async Task A_condition_knows_the_architecture() => Assert.Equal("active\ninactive\n", await RunAsync($"""
        unit fits 'ExecStart=/bin/sleep 1000' '[Unit]' ConditionArchitecture={VirtualMachine.Architecture}
        unit other 'ExecStart=/bin/sleep 1000' '[Unit]' 'ConditionArchitecture=!{VirtualMachine.Architecture}'
        unitctl start fits other
        unitctl is-active fits other || true
        """));

    /// <summary>The first script starts the unitd that all of them use.</summary>
    private Task<string> RunAsync(string script) => machine.ShellAsync($"""
        if [ ! -e /var/lib/unitd ]; then
          coreutil unitd --unit-path /units >/tmp/unitd.log 2>&1 &
          eventually 'unitctl list-units'
        fi
        {script}
        """);
}
