using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Operation;

// setup(8), "Check a machine". NoExecPaths= stands in for SELinux: root's shell may run the program, and a service may not.
public sealed class HostCheckTests
{
    private const string ReadMachine = "coreutil etcdctl get /_coreos.com/fleet/machines/$(cat /etc/machine-id)/object";

    [Fact]
    public async Task A_host_finds_restic_in_opt_and_tries_a_program_as_a_service_without_leaving_anything()
    {
        await using var network = await HostNetwork.StartAsync();
        var host = await network.BootAsync(1, binds: [.. HostNetwork.Installed]);
        await host.ShellAsync("rm -f /usr/bin/restic; install -D /bin/true /opt/bin/restic && coreutil setup");
        Assert.Matches("x-restic.*x-packages...apt-get", await host.ShellAsync(ReadMachine));

        Assert.Matches("^ok ", await CheckAsync(host));

        await host.ShellAsync("""
            mkdir -p /var/cache/fleet /etc/systemd/system/run-.service.d
            printf '[Service]\nNoExecPaths=/var/cache/fleet\n' >/etc/systemd/system/run-.service.d/deny.conf
            systemctl daemon-reload
            """);
        Assert.Matches("^warning .*did not run .*journalctl", await CheckAsync(host));
        const string Enforce = "mount -t tmpfs none /sys/fs && mkdir /sys/fs/selinux && printf 1 >/sys/fs/selinux/enforce";
        Assert.Matches("did not run .*bin_t", await host.ShellAsync($"unshare -m sh -c '{Enforce} && coreutil setup check' | cat"));

        await host.ShellAsync("printf '#!/bin/sh\\nkill -9 $PPID' | install /dev/stdin /usr/local/bin/mktemp");
        Assert.Matches("^warning .*was killed", await CheckAsync(host));

        await host.ShellAsync("rm -r /usr/local/bin/mktemp /etc/systemd/system/run-.service.d && systemctl daemon-reload");
        Assert.Matches("^ok ", await CheckAsync(host));
    }

    private static async Task<string> CheckAsync(NspawnHost host)
    {
        const string ListFiles = "find /var/cache -path '*/fleet*' -o -name '.check*'";
        string before = await host.ShellAsync(ListFiles);
        string result = await host.ShellAsync("coreutil setup check | grep ' noexec  '");
        Assert.Equal(before, await host.ShellAsync(ListFiles));
        await host.UntilAsync("! systemctl list-units --all 'run-*.service' | grep -F .check-");
        return result;
    }
}
