using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Upgrades;

/// <summary>A running unitd and a running node go from an earlier release to this tree. Their units notice nothing.</summary>
[NeedsEarlierRelease]
public sealed class SupervisorUpgradeTests
{
    private const string Unitctl = "coreutil unitctl";
    private const string Guard = "$(cat /root/guard.pid)";
    private const string Unitd = $"$(pgrep -P {Guard} -f 'coreutil unitd')";
    private const string States =
        $"{Unitctl} show -p Id,ActiveState,MainPID,NRestarts watched once stopped nightly.timer port.socket; cat /root/runs";

    // Another unitd shows which image the installed binary has.
    private const string CopyImage = """
        mkdir /root/copy; printf '[Service]\nExecStart=/bin/sh -c "cp /proc/$$PPID/exe /root/image"\n' >/root/copy/job.service
        coreutil unitd --state-dir /root/other --unit-path /root/copy job
        """;

    [Theory]
    [InlineData($"{Unitctl} daemon-reexec")]
    [InlineData($"kill -KILL {Unitd}")]
    public async Task The_next_unitd_takes_over_all_units_and_can_be_upgraded_again(string end)
    {
        await using var network = await EarlierRelease.StartNetworkAsync();
        var host = await EarlierRelease.BootAsync(network, 1);
        await StartUnitdAsync(host);
        string before = await host.ShellAsync(States);

        await host.ShellAsync($"{EarlierRelease.Upgrade} && {end}");
        await host.ShellAsync(CopyImage);
        await UntilReplacedAsync();
        // Additional bytes at the end make another version of the program.
        await host.ShellAsync("cp /usr/bin/coreutil /root/new && echo >>/root/new && mv /root/new /usr/bin/coreutil");
        await host.ShellAsync($"before={Unitd}; {Unitctl} daemon-reexec && test {Unitd} != $before");
        await UntilReplacedAsync();

        // A service whose notifications no longer arrive is killed before it has sent twice as many as its watchdog needs.
        await host.ShellAsync(": >/root/pings");
        await host.UntilAsync("[ $(wc -l </root/pings) -gt 40 ]");
        Assert.Equal(before, await host.ShellAsync(States));
        Assert.Equal("coreutil\n", await host.ShellAsync($"cat /proc/{Unitd}/comm"));
        await host.ShellAsync("echo >/dev/tcp/127.0.0.1/7000");
        await host.UntilAsync($"{Unitctl} is-active port.service");
        await host.ShellAsync($"kill {Guard}");
        await host.UntilAsync("! pgrep -x 'sleep|unitd-guard'");

        Task UntilReplacedAsync() => host.UntilAsync($"cmp /root/image /proc/{Unitd}/exe && {Unitctl} is-active watched");
    }

    [Fact]
    public async Task A_node_that_leaves_its_units_running_finds_them_again()
    {
        const string Node = "coreutil node --data-dir /root/node --leave-running >>/root/node.log 2>&1 & echo $! >/root/node.pid";
        const string UnitdOfNode = "pgrep -nf '^[^ ]*coreutil unitd .*/root/node/unitd'";
        const string Fleetctl = "coreutil fleetctl --endpoint unix:///root/node/fleet.sock";
        await using var network = await EarlierRelease.StartNetworkAsync();
        var host = await EarlierRelease.BootAsync(network, 1);
        await host.StartInsideAsync(Node);
        await host.ShellAsync("printf '[Service]\\nExecStart=/bin/sleep 1000%%i\\n' >/root/one@.service");
        await host.UntilAsync($"{Fleetctl} start /root/one@1 && coreutil etcdctl set /key kept");
        string before = await host.UntilAsync("pgrep -xf '/bin/sleep 10001'");
        string unitd = await host.ShellAsync(UnitdOfNode);

        await host.ShellAsync($"{EarlierRelease.Upgrade} && kill $(cat /root/node.pid)");
        await host.UntilAsync("! kill -0 $(cat /root/node.pid)");
        await host.StartInsideAsync(Node);
        await host.UntilAsync($"{Fleetctl} start /root/one@2 && pgrep -xf '/bin/sleep 10002'");

        Assert.Equal(before, await host.ShellAsync("pgrep -xf '/bin/sleep 10001'"));
        Assert.NotEqual(unitd, await host.ShellAsync(UnitdOfNode));
        Assert.Equal("kept\n", await host.ShellAsync("coreutil etcdctl get /key"));
    }

    /// <summary>Starts a unit of each kind. One enabled unit is stopped by hand, and must stay so.</summary>
    private static async Task StartUnitdAsync(NspawnHost host)
    {
        await host.ShellAsync("""
            mkdir /root/units && cd /root/units
            notify='systemd-notify --no-block'
            echo "$notify --ready; while sleep 0.25; do $notify WATCHDOG=1; echo >>/root/pings; done" >/root/watched
            printf '[Service]\nType=notify\nNotifyAccess=all\nWatchdogSec=5\nExecStart=/bin/sh /root/watched\n' >watched.service
            printf '[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/sh -c "echo ran >>/root/runs"\n' >once.service
            printf '[Service]\nExecStart=/bin/sleep 10000\n' | tee nightly.service port.service >stopped.service
            printf '[Install]\nWantedBy=multi-user.target\n' | tee -a once.service >>stopped.service
            printf '[Timer]\nOnCalendar=2199-01-01\n' >nightly.timer
            printf '[Socket]\nListenStream=127.0.0.1:7000\n' >port.socket
            """);
        await host.StartInsideAsync("coreutil unitd --unit-path /root/units >/root/unitd.log 2>&1 & echo $! >/root/guard.pid");
        await host.UntilAsync($"{Unitctl} enable once stopped");
        await host.ShellAsync($"{Unitctl} start watched once nightly.timer port.socket");
        await host.UntilAsync("test -s /root/pings");
    }
}
