namespace Coreutil.FunctionalTests.Units;

/// <summary>fleet and unitd with Debian 13's systemd, the newest one that the tests have.</summary>
public sealed class NewestSystemdTests
{
    private const string Unitd = "/usr/bin/coreutil unitd --state-dir /run/own --unit-path /units";
    private const string Unitctl = "unitctl --state-dir /run/own";

    [Fact]
    public async Task A_machine_that_is_set_up_deploys_a_unit_and_shows_its_logs()
    {
        await using var network = await HostNetwork.StartAsync(root: NspawnHost.NewestRoot);
        var host = await BootAsync(network);
        await host.ShellAsync("coreutil setup");
        Write(host, "app.service", "[Service]\nExecStart=/bin/sh -c 'echo version one; exec sleep 1d'\n");

        await host.ShellAsync("cd /units; fleetctl deploy --wait 0s app.service && sed -i s/one/two/ app.service");
        await host.ShellAsync("cd /units; fleetctl deploy --wait 0s app.service");

        await host.UntilAsync("fleetctl logs app | grep -zP '(?s)version one.*version two'");
        Assert.Contains("Active: active (running)", await host.ShellAsync("fleetctl status app"), StringComparison.Ordinal);
        await host.ShellAsync("fleetctl destroy app");
        await host.UntilAsync("! systemctl is-active app");
    }

    // A fleetd that runs until the soft reboot stops its units, and needs no record of the boot for their next start.
    [Fact]
    public async Task Units_start_once_after_each_soft_reboot_although_fleetd_was_stopped_before()
    {
        await using var network = await HostNetwork.StartAsync(root: NspawnHost.NewestRoot);
        var host = await BootAsync(network);
        await host.ShellAsync("coreutil setup");
        Write(host, "once.service", "[Service]\nType=oneshot\nExecStart=/bin/sh -c 'echo ran >>/root/runs'\n");
        Write(host, "long.service", "[Service]\nExecStart=/bin/sleep 1d\n");
        await host.ShellAsync("cd /units; fleetctl start once.service long.service");
        await host.UntilAsync("[ -s /root/runs ]");

        // An upgrade would start finished units again if the text of earlier releases changed.
        string earlier = await host.ShellAsync("echo $(cat /proc/sys/kernel/random/boot_id):$(cut -d' ' -f22 /proc/1/stat)");
        Assert.Equal(earlier, await host.ShellAsync("head -n 1 /var/lib/fleet/launched"));

        await host.ShellAsync("systemctl stop fleet");
        await host.SoftRebootAsync();
        await host.UntilAsync("systemctl is-active long && [ $(wc -l </root/runs) = 2 ]");

        Write(host, "later.service", "[Service]\nExecStart=/bin/sleep 1d\n");
        await host.ShellAsync("systemctl restart fleet");
        await host.UntilAsync("fleetctl start /units/later.service && systemctl is-active later");
        Assert.Equal("ran\nran\n", await host.ShellAsync("cat /root/runs"));
    }

    // The last setting shows that fleetctl has read the whole file. No file has a section [Scope].
    [Fact]
    public async Task Fleetctl_knows_every_setting_of_systemd()
    {
        await using var network = await HostNetwork.StartAsync(root: NspawnHost.NewestRoot);
        var host = await BootAsync(network);
        await host.ShellAsync("coreutil setup");
        await host.ShellAsync("""
            /usr/lib/systemd/systemd --dump-configuration-items | sed '/^\[Scope\]/,/^$/d; s/=.*/=/' >/units/all.service
            grep -qx UpheldBy= /units/all.service && echo Colour= >>/units/all.service
            """);

        var outcome = await host.RunAsync("fleetctl submit /units/all.service");

        string[] lines = outcome.Error.Split('\n', StringSplitOptions.RemoveEmptyEntries);
        string[] marks = ["unknown se", "belongs into"];
        string unknown = Assert.Single(lines, line => marks.Any(mark => line.Contains(mark, StringComparison.Ordinal)));
        Assert.Contains("unknown setting Colour=", unknown, StringComparison.Ordinal);
    }

    // The service sends a stale answer first, and needs a moment for its reload.
    [Fact]
    public async Task Unitd_reloads_a_service_by_a_signal_as_systemd_does()
    {
        await using var network = await HostNetwork.StartAsync(root: NspawnHost.NewestRoot);
        var host = await BootAsync(network);
        Write(host, "reloads.sh", """
            reload() {
              systemd-notify RELOADING=1 MONOTONIC_USEC=1 && systemd-notify --ready
              sleep 0.2 && $CONTROL show -p SubState reloads >>/root/seen
              systemd-notify --reloading
              sleep 0.2 && $CONTROL show -p SubState reloads >>/root/seen
              systemd-notify --ready
            }
            CONTROL=$(cat /root/control)
            trap reload USR1
            systemd-notify --ready
            while :; do sleep 1d & wait; done
            """);
        Write(host, "reloads.service", """
            [Service]
            Type=notify-reload
            NotifyAccess=all
            ReloadSignal=SIGUSR1
            ExecStart=/bin/bash /units/reloads.sh
            """);
        await host.ShellAsync($"cp /units/reloads.service /run/systemd/system/ && systemd-run --unit plain {Unitd}");
        await host.UntilAsync($"{Unitctl} list-units");

        string expected = await ReloadAsync("systemctl");
        string actual = await ReloadAsync(Unitctl);

        await host.ShellAsync("systemctl stop plain");
        Assert.StartsWith("SubState=reload-signal\nSubState=reload-notify\nrunning\n", expected, StringComparison.Ordinal);
        Assert.Equal(expected, actual);

        Task<string> ReloadAsync(string control) => host.ShellAsync($"""
            set -e
            echo {control} >/root/control
            : >/root/seen
            {control} start reloads
            {control} reload reloads
            cat /root/seen
            for name in SubState Type ReloadSignal ReloadResult CanReload; do {control} show -p $name --value reloads; done
            {control} stop reloads
            """);
    }

    [Fact]
    public async Task Unitd_keeps_its_units_in_the_cgroup_that_systemd_has_delegated()
    {
        const string Own = "unitd-[0-9a-f]+/inner.service$";
        const string Delegated = $"^0::/system.slice/outer.service/{Own}";
        await using var network = await HostNetwork.StartAsync(root: NspawnHost.NewestRoot);
        var host = await BootAsync(network);
        Write(host, "inner.service", "[Service]\nType=oneshot\nExecStart=/bin/grep ^0:: /proc/self/cgroup\n");

        Assert.Matches($"^0::/{Own}", await ReadGroupAsync("-p Delegate=no"));
        Assert.Matches(Delegated, await ReadGroupAsync("-p Delegate=yes"));
        Assert.Matches(Delegated, await ReadGroupAsync("-p Delegate=yes -p DelegateSubgroup=main"));
        Assert.Matches(Delegated, await ReadGroupAsync("-p Delegate=yes -p User=nobody"));

        Task<string> ReadGroupAsync(string settings) =>
            host.ShellAsync($"systemd-run --quiet --pipe --collect --unit outer -p RuntimeDirectory=own {settings} {Unitd} inner");
    }

    /// <summary>The host gets a copy of the program, because a soft reboot unmounts the original.</summary>
    private static async Task<NspawnHost> BootAsync(HostNetwork network)
    {
        var host = await network.BootAsync(1, binds: $"{Published.Binary}:/root/coreutil");
        await host.ShellAsync("cp /root/coreutil /usr/bin/ && coreutil --install /usr/local/bin && mkdir /units");
        return host;
    }

    private static void Write(NspawnHost host, string name, string text) => File.WriteAllText(host.Inside($"/units/{name}"), text);
}
