using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests;

/// <summary>Machines with a real systemd that <c>coreutil setup</c> turns into a cluster.</summary>
public sealed class SetupTests
{
    private const string Machines = "fleetctl list-machines --no-legend | wc -l";

    /// <summary>Boots three hosts, installs the package on them, and makes them a cluster.</summary>
    internal static async Task<NspawnHost[]> StartClusterAsync(HostNetwork network, params string[] binds)
    {
        var hosts = await Task.WhenAll(Enumerable.Range(1, 3).Select(number => network.BootInstalledAsync(number, binds)));
        await hosts[0].ShellAsync("coreutil setup");
        await JoinAsync(hosts[0], hosts[1..]);
        return hosts;
    }

    [Fact]
    public async Task Three_new_machines_become_a_cluster_that_survives_a_power_failure_and_an_upgrade()
    {
        await using var network = await HostNetwork.StartAsync();
        string program = $"{Published.Binary}:/root/coreutil";
        var hosts = await Task.WhenAll(Enumerable.Range(1, 3).Select(number => network.BootAsync(number, binds: program)));
        // setup must not run a program of the current directory.
        await hosts[0].ShellAsync("ln -s /bin/false /tmp/systemctl");
        Assert.Equal("etcd, fleet and confd run on 10.0.0.1 and start at boot.\n", await hosts[0].ShellAsync("umask 077; cd /tmp; /root/coreutil setup --metadata disk=ssd"));

        // This member is frozen below, and must stay so.
        await hosts[1].ShellAsync("echo COREUTIL_WATCHDOG_SEC=0 >/etc/default/etcd");
        await JoinAsync(hosts[0], hosts[1..]);

        foreach (var host in hosts)
        {
            Assert.Equal("enabled\nenabled\nenabled\n3\n", await host.ShellAsync($"PATH=$PATH:/opt/bin; systemctl is-enabled etcd fleet confd; {Machines}"));
        }

        await hosts[0].ShellAsync("systemctl is-active etcd2 && systemctl cat fleet.socket");
        Assert.Equal("disk=ssd\n", await hosts[1].ShellAsync("/opt/bin/fleetctl list-machines --no-legend --fields metadata | grep disk"));
        await hosts[0].ShellAsync("""
            printf '[Service]\nExecStart=/bin/sleep 10000\n[X-Fleet]\nGlobal=true\n' >/root/all.service
            printf '[Unit]\nRequires=etcd.service fleet.service\nAfter=etcd.service\n[Service]\nExecStart=/bin/sleep 10000\n' >/root/one@.service
            /opt/bin/fleetctl start /root/all.service /root/one@{1,2,3}
            """);
        string[] before = await PidsAsync();

        // Additional bytes at the end make another version of the program.
        foreach (var host in hosts)
        {
            await host.ShellAsync("cp /root/coreutil /root/new && echo >>/root/new && /root/new setup && for unit in etcd fleet confd; do "
                + "cmp /root/new /proc/$(systemctl show -p MainPID --value $unit)/exe || exit; done");
            Assert.Equal("3\n", await host.ShellAsync($"PATH=$PATH:/opt/bin; {Machines}"));
        }

        await hosts[0].ShellAsync("/root/new setup 2>&1 | grep -x 'setup: nothing was changed'");

        // The machine of a frozen member goes on through the other members, which admit only a member's certificate.
        await hosts[1].UntilAsync("journalctl -u fleet _PID=$(systemctl show -p MainPID --value fleet) | grep 'can use: .*, '");
        await hosts[1].ShellAsync("""
            systemctl kill --signal STOP etcd
            printf '[Service]\nType=oneshot\nExecStart=/bin/touch /root/ran\n[X-Fleet]\nMachineID=' >/root/here.service
            cat /etc/machine-id >>/root/here.service
            """);
        await hosts[1].UntilAsync("/opt/bin/fleetctl start --no-block /root/here.service; [ -e /root/ran ]");
        await hosts[1].ShellAsync("systemctl kill --signal CONT etcd; ! curl -sk https://10.0.0.1:2380/v2/keys/");

        Assert.Equal(before, await PidsAsync());
        await hosts[2].RestartAsync();
        await hosts[2].UntilAsync("for unit in etcd fleet confd all; do systemctl is-active $unit || exit; done");

        // The client URL of each member is localhost. A machine that has left the registry is known only as the host of its member.
        await hosts[0].UntilAsync("/opt/bin/fleetctl status | grep -x 'etcd: 3 of 3 members healthy'");
        await hosts[0].UntilAsync("[ $(/opt/bin/etcdctl ls /_coreos.com/fleet/x-members | wc -l) = 3 ]");
        await hosts[2].ShellAsync("echo FLEET_LEAVE_RUNNING=false >>/etc/default/fleet && systemctl restart fleet");
        await hosts[2].UntilAsync($"PATH=$PATH:/opt/bin; [ $({Machines}) = 3 ]");
        await hosts[2].ShellAsync("systemctl stop fleet etcd");
        await hosts[0].UntilAsync("/opt/bin/fleetctl status | grep -zP '2 up, 0 lost, 1 away\\n.*\\netcd: 2 of 3 members healthy'");
        await hosts[2].ShellAsync("/opt/lib/coreutil/stop-services && ! systemctl is-enabled etcd fleet confd");

        async Task<string[]> PidsAsync() => await Task.WhenAll(hosts.Select(host => host.UntilAsync("[ $(pgrep -cx sleep -P 1) = 2 ] && pgrep -x sleep -P 1")));
    }

    [Fact]
    public async Task An_installed_package_becomes_a_member_and_keeps_its_keys()
    {
        await using var network = await HostNetwork.StartAsync();
        var hosts = await Task.WhenAll(Enumerable.Range(1, 2).Select(number => network.BootAsync(number, binds: [.. HostNetwork.Installed])));
        await hosts[0].ShellAsync("echo ETCD_PROTECTED_KEYS=/_coreos.com/fleet,/config >/etc/default/etcd");
        await hosts[0].ShellAsync("systemctl start etcd && coreutil etcdctl set /a 1 && coreutil setup");

        await JoinAsync(hosts[0], hosts[1]);

        Assert.Equal("1\n", await hosts[1].ShellAsync("coreutil etcdctl get /a"));
        Assert.Equal("/etc/systemd/system/etcd.service.d/10-setup.conf\n", await hosts[1].ShellAsync("systemctl show -p DropInPaths --value etcd"));
        Assert.Equal("", await hosts[1].ShellAsync("ls /opt/bin 2>/dev/null || true"));
        await hosts[1].ShellAsync("curl -s -X PUT -d value=1 127.0.0.1:2379/v2/keys/config/a | grep '/config is protected'");

        // Neither a repeated nor a refused command restarts the member.
        const string Member = "systemctl show -p MainPID etcd; cat /etc/default/etcd";
        string before = await hosts[0].ShellAsync(Member);
        await hosts[0].ShellAsync("coreutil setup 2>&1 | grep -x 'setup: nothing was changed'");
        await hosts[0].ShellAsync("coreutil setup --metadata a=b 2>&1 | grep -x 'setup: changed: fleet.service'");
        await RefuseAsync(hosts[0], $"NODE_TOKEN={new string('a', 96)} coreutil setup --join 10.0.0.2 --force", "cannot join at");
        Assert.Equal(before, await hosts[0].ShellAsync(Member));
        string edited = await hosts[0].ShellAsync("echo >>/etc/default/etcd; coreutil setup 2>&1");
        Assert.Matches("(?s)it has only two members.*setup: changed: etcd.service\n", edited);
    }

    [Fact]
    public async Task A_second_setup_after_a_failed_start_of_etcd_accepts_its_own_ingress_and_no_other_unit()
    {
        await using var network = await HostNetwork.StartAsync();
        var host = await network.BootAsync(1, binds: $"{Published.Binary}:/usr/bin/coreutil");
        await host.ShellAsync("""
            mkdir -p /run/systemd/system/etcd.service.d
            printf '[Service]\nExecStartPre=/bin/false\n' >/run/systemd/system/etcd.service.d/broken.conf
            """);
        await RefuseAsync(host, "coreutil setup --ingress", "not all steps succeeded");
        await host.UntilAsync("systemctl is-active 'fleet-ingress-*' | grep -x active");

        await host.ShellAsync("systemd-run -u old sleep 1000 && touch /run/fleet/units/old.service");
        await RefuseAsync(host, "coreutil setup --ingress", "run 'systemctl stop old.service'");

        await host.ShellAsync("systemctl stop old etcd && rm /run/fleet/units/old.service /run/systemd/system/etcd.service.d/broken.conf");
        await host.ShellAsync("systemctl daemon-reload && coreutil setup --ingress");
        await host.UntilAsync("curl -s -m 5 --noproxy '*' 10.0.0.1 | grep 'No route'");
    }

    [Fact]
    public async Task A_machine_that_cannot_be_set_up_says_why_and_stays_as_it_was()
    {
        await using var network = await HostNetwork.StartAsync();
        var host = await network.BootAsync(1, binds: $"{Published.Binary}:/usr/bin/coreutil");
        const string Changes = "find /etc/systemd /opt /var/lib/coreutil -newer /root/mark "
            + "-not -type d -not -name claim -not -name candidate.pem 2>/dev/null; true";
        await host.ShellAsync("touch /root/mark; useradd ann; sleep 1");

        await RefuseWithoutChangeAsync("runuser -u ann -- coreutil setup", "only root can set up a machine");
        await RefuseWithoutChangeAsync("flock /run/coreutil-setup.lock coreutil setup", "another 'coreutil setup' runs");
        await RefuseWithoutChangeAsync("coreutil setup --metrics 10.0.0.77:9101", "choose an address of this machine and a free port");
        await RefuseWithoutChangeAsync("coreutil setup --etcd-user a --etcd-password-file /etc/hostname", "set up with --etcd URLS");
        await RefuseWithoutChangeAsync("coreutil setup invite", "this machine is not set up yet: run 'coreutil setup' first");
        await RefuseWithoutChangeAsync($"NODE_TOKEN={new string('a', 96)} coreutil setup --join 10.0.0.9:2381", "10.0.0.9");
        await host.ShellAsync("printf '[Service]\\nExecStart=/usr/bin/etcd\\n' >/usr/lib/systemd/system/etcd.service");
        await RefuseWithoutChangeAsync("coreutil setup", "/usr/lib/systemd/system/etcd.service is from another program");

        async Task RefuseWithoutChangeAsync(string command, string reason)
        {
            await RefuseAsync(host, command, reason);
            Assert.Equal("", await host.ShellAsync(Changes));
        }
    }

    [Fact]
    public async Task The_first_machine_begins_no_second_cluster_after_it_has_lost_its_data()
    {
        await using var network = await HostNetwork.StartAsync();
        var host = await network.BootAsync(1, binds: [.. HostNetwork.Installed]);
        await host.ShellAsync("coreutil setup && systemctl stop etcd && rm -r /var/lib/etcd/member");

        Assert.NotEqual(0, (await host.RunAsync("systemctl start etcd")).ExitCode);
        await RefuseAsync(host, "coreutil setup", "/var/lib/etcd has no data");
        await host.ShellAsync("rm -r /var/lib/coreutil && coreutil setup");
    }

    [Fact]
    public async Task A_copy_of_a_machine_is_refused_and_an_interrupted_invitation_is_no_success()
    {
        await using var network = await HostNetwork.StartAsync();
        var hosts = await Task.WhenAll(Enumerable.Range(1, 2).Select(number => network.BootAsync(number, binds: [.. HostNetwork.Installed])));
        await hosts[0].ShellAsync("coreutil setup");
        File.Copy(hosts[0].Inside("/etc/machine-id"), hosts[1].Inside("/etc/machine-id"), overwrite: true);

        await RefuseAsync(hosts[1], (await InviteAsync(hosts[0], 1))[0], "has the same machine ID");

        await hosts[0].ShellAsync("pkill -f '^coreutil setup invite'");
        Assert.Equal("130\n", await hosts[0].UntilAsync("grep . /root/ended"));
    }

    [Fact]
    public async Task A_machine_joins_only_without_the_data_and_the_units_of_an_earlier_cluster()
    {
        await using var network = await HostNetwork.StartAsync();
        var hosts = await Task.WhenAll(Enumerable.Range(1, 2).Select(number => network.BootAsync(number, binds: [.. HostNetwork.Installed])));
        await Task.WhenAll(hosts.Select(host => host.ShellAsync(@"coreutil setup && printf '[Service]\nExecStart=/bin/sleep 1000\n' >/w@.service && coreutil fleetctl start /w@1")));
        string join = (await InviteAsync(hosts[0], 1))[0];

        await RefuseAsync(hosts[1], join, "already has the data of a cluster");
        await RefuseAsync(hosts[1], $"systemctl stop fleet etcd && rm -r /var/lib/etcd/member && {join}", "systemctl stop fleet.service etcd.service w@1.service");
        await hosts[1].ShellAsync($"systemctl stop w@1 && {join} && {join} && coreutil fleetctl start /w@2");

        Assert.Equal("inactive\nactive\n", await hosts[1].ShellAsync("systemctl is-active w@1 w@2"));
        await RefuseAsync(hosts[1], "coreutil setup --address 10.0.0.1 --force", "is the address of the running machine");

        // A new token has the same authority, also if its cluster was restored and no longer has this member.
        await hosts[0].UntilAsync("grep . /root/ended");
        await RefuseAsync(hosts[1], (await InviteAsync(hosts[0], 1))[0], "already has the data of a cluster");
    }

    [Fact]
    public async Task A_member_that_lost_its_disk_joins_again_while_a_stranger_occupies_the_port()
    {
        await using var network = await HostNetwork.StartAsync();
        var hosts = await Task.WhenAll(Enumerable.Range(1, 3).Select(number => network.BootAsync(number, binds: [.. HostNetwork.Installed])));
        await hosts[0].ShellAsync("coreutil setup");
        await JoinAsync(hosts[0], hosts[1..]);
        await hosts[2].ShellAsync("systemctl stop fleet etcd && rm -r /var/lib/etcd/member");
        string join = (await InviteAsync(hosts[0], 1))[0];
        await hosts[1].ShellAsync("for i in $(seq 600); do exec {held}<>/dev/tcp/10.0.0.1/2381; done; sleep 30 >/dev/null 2>&1 & sleep 1");

        await RefuseAsync(hosts[2], join, "has run already");
        await hosts[0].ShellAsync(
            "sleep 2; coreutil etcdctl --endpoint unix:///run/etcd-root/etcd.sock member remove $(coreutil etcdctl member list | grep 10.0.0.3: | cut -d: -f1)");
        await hosts[2].ShellAsync(join);

        Assert.Equal("0\n", await hosts[0].UntilAsync("grep . /root/ended"));
    }

    [Fact]
    public async Task A_lone_machine_with_its_own_data_directory_gets_another_address()
    {
        await using var network = await HostNetwork.StartAsync();
        var host = await network.BootAsync(1, binds: [.. HostNetwork.Installed]);

        await host.ShellAsync("echo ETCD_DATA_DIR=/var/lib/etcd/own >/etc/default/etcd && coreutil setup && ip addr add 10.1.0.1/24 dev host0 && coreutil setup --address 10.1.0.1");

        Assert.Equal(
            "COREOS_PRIVATE_IPV4=10.1.0.1\npeerURLs=https://10.1.0.1:2380\n",
            await host.ShellAsync("grep PRIVATE /etc/environment; coreutil etcdctl member list | grep -o 'peerURLs=[^ ]*'"));
        await RefuseAsync(host, "ip addr del 10.1.0.1/24 dev host0; coreutil setup", "no longer has the address 10.1.0.1");

        // An invitation names the certificate, which a move or a restore replaces.
        await host.ShellAsync("ip addr add 10.1.0.1/24 dev host0");
        await host.StartInsideAsync("coreutil setup invite >/root/invitation 2>&1");
        await host.UntilAsync("grep -e --join /root/invitation");
        await host.ShellAsync("coreutil setup --address 10.0.0.1");
        await host.UntilAsync("grep 'was restored or moved' /root/invitation");
    }

    [Fact]
    public async Task Units_in_another_directory_count_as_running_until_systemd_denies_it()
    {
        await using var network = await HostNetwork.StartAsync();
        var host = await network.BootAsync(1, binds: [.. HostNetwork.Installed, $"{Published.Root}/packaging/stop-services:/root/stop-services"]);
        await host.ShellAsync("""
            set -e
            mkdir -p /etc/fleet /silent /etc/systemd/system/fleet.service.d
            ln -s /bin/false /silent/systemctl
            echo 'units_directory = "/run/own"' >/etc/fleet/fleet.conf
            printf '[Service]\nEnvironment=FLEET_STATE_DIR=/var/own\n' >/etc/systemd/system/fleet.service.d/own.conf
            printf '[Service]\nExecStart=/bin/sleep 1000\n' >/w.service
            coreutil setup
            coreutil fleetctl start /w.service
            systemctl stop fleet etcd
            rm -r /var/lib/etcd/member /var/lib/coreutil
            """);

        await RefuseAsync(host, "coreutil setup", "systemctl stop w.service");
        await RefuseAsync(host, "PATH=/silent:$PATH coreutil setup", "systemd does not say");
        await RefuseAsync(host, "PATH=/silent:$PATH sh /root/stop-services", "systemd does not answer");

        await host.ShellAsync("[ -e /var/own/launched ] && sh /root/stop-services && [ ! -e /var/own/launched ] && ! systemctl is-active w");
        await host.ShellAsync("old=$(cat /var/own/registry) && coreutil setup && ! grep -F \"$old\" /var/own/registry");
    }

    [Fact]
    public async Task A_confd_that_ends_is_no_success()
    {
        await using var network = await HostNetwork.StartAsync();
        var host = await network.BootAsync(1, binds: [.. HostNetwork.Installed]);

        await RefuseAsync(host, "mkdir -p /etc/confd && echo '[' >/etc/confd/confd.toml && coreutil setup", "confd has ended");
    }

    internal static async Task RefuseAsync(NspawnHost host, string command, string reason)
    {
        var outcome = await host.RunAsync(command);
        Assert.Contains(reason, outcome.Error, StringComparison.Ordinal);
        Assert.Equal(1, outcome.ExitCode);
    }

    /// <summary>Each of the other machines runs the line that the first one prints for it.</summary>
    internal static async Task JoinAsync(NspawnHost first, params NspawnHost[] others)
    {
        const string Voters = "curl -s 127.0.0.1:2379/v2/members/voters";
        await Task.WhenAll((await InviteAsync(first, others.Length)).Zip(others, (line, host) => host.ShellAsync(
            $"PATH=$PATH:/root {line} && {Voters} | grep -F $(cat /var/lib/coreutil/cluster/address): || {{ journalctl -u etcd -n 30 >&2; false; }}")));
        Assert.Equal("0\n", await first.UntilAsync("grep . /root/ended"));
        Assert.Equal($"{others.Length + 1}\n", await first.ShellAsync($"{Voters} | grep -o peerURLs | wc -l"));
    }

    /// <summary>Returns the lines for the new machines. The exit code of the invitation goes to /root/ended.</summary>
    internal static async Task<string[]> InviteAsync(NspawnHost member, int machines, string options = "")
    {
        await member.ShellAsync("rm -f /root/lines /root/ended");
        await member.StartInsideAsync(
            $"PATH=$PATH:/opt/bin coreutil setup invite --machines {machines} {options} >/root/lines 2>/root/told; echo $? >/root/ended");
        return (await member.UntilAsync($"[ $(wc -l </root/lines) = {machines} ] && cat /root/lines")).Split('\n', StringSplitOptions.RemoveEmptyEntries);
    }
}
