using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Installations;

/// <summary>docs/reference/installations.md: each way of installing can be upgraded by each other one.</summary>
public sealed class ChangeOfWayTests
{
    private const string Binary = "/release/coreutil-*-linux-x64";
    private const string FindBrokenLinks = "find /etc/systemd/system /opt /usr/bin -xtype l | sed -En '/etcd|fleet|confd|coreutil/p'";
    private const string RunsNewVersion = $"""
        for unit in etcd fleet confd; do cmp {Binary} /proc/$(systemctl show -p MainPID --value $unit)/exe || exit; done
        for path in /usr/bin/fleetctl /opt/bin/fleetctl; do [ ! -L $path ] || cmp {Binary} $path || exit; done
        """;

    private static readonly (Way, Way)[] _ofCi = [(Way.OneFileBesideReadOnlyUsr, Way.Extension), (Way.Debian, Way.OneFile)];

    public static TheoryData<Way, Way> Pairs { get; } =
    [
        .. from earlier in (Way[])[Way.OneFile, Way.Extension, Way.Archive, Way.Debian]
           from later in (Way[])[Way.OneFile, Way.Extension, Way.Archive, Way.Debian]
           where earlier != later
           select (earlier, later),
        (Way.OneFileBesideReadOnlyUsr, Way.Archive),
        (Way.OneFileBesideReadOnlyUsr, Way.Extension),
    ];

    [Theory]
    [MemberData(nameof(Pairs))]
    [Repetitions]
    public async Task The_services_and_each_path_run_the_new_version_and_the_units_stay(Way earlier, Way later)
    {
        Repetition.LeaveToLongRun(when: !_ofCi.Contains((earlier, later)));
        await using var network = await HostNetwork.StartAsync();
        var host = await BootEarlierAsync(network, earlier);
        await host.ShellAsync("""
            printf '[Service]\nExecStart=/bin/sleep 1000\n' >/root/a.service
            PATH=/opt/bin:$PATH; etcdctl set /k v && fleetctl start /root/a.service
            """);
        string process = await host.UntilAsync("pgrep -x sleep -P 1");
        string program = earlier == Way.OneFileBesideReadOnlyUsr && later == Way.Archive ? earlier.Program() : later.Program();

        await host.ShellAsync($"set -e\n{later.Install()}\n{program} setup");

        await host.ShellAsync(RunsNewVersion);
        Assert.Equal(process, await host.ShellAsync("pgrep -x sleep -P 1"));
        await host.ShellAsync($"{program} setup 2>&1 | grep -x 'setup: nothing was changed'");
        await host.RestartAsync();
        await host.UntilAsync("for unit in etcd etcd2 fleet confd coreutil-backup.timer a; do systemctl is-active $unit || exit; done");
        await host.ShellAsync(RunsNewVersion);
        Assert.Equal("v\n", await host.ShellAsync($"{program} etcdctl get /k"));
    }

    [Theory]
    [InlineData(Way.Archive, "/release/install.sh --uninstall")]
    [InlineData(Way.Debian, "dpkg --remove coreutil")]
    [InlineData(Way.Extension, "/release/install.sh /release && /release/install.sh --uninstall")]
    public async Task A_package_takes_the_place_of_an_equal_file_and_its_removal_leaves_nothing(Way way, string remove)
    {
        await using var network = await HostNetwork.StartAsync();
        var host = await network.BootAsync(1, binds: $"{await Published.Release}:/release");
        await host.ShellAsync($"{Way.OneFile.Install()} && /opt/bin/coreutil setup");

        await host.ShellAsync($"set -e\n{way.Install()}\ncoreutil setup");

        await host.ShellAsync(RunsNewVersion);
        Assert.Equal("", await host.ShellAsync($"find /opt -type f; {FindBrokenLinks}"));
        await host.ShellAsync(remove);
        Assert.Equal("", await host.ShellAsync($"find /opt -not -type d; {FindBrokenLinks}"));
        Assert.Equal("", (await host.RunAsync("systemctl list-unit-files --no-legend 'etcd*' 'fleet*' 'confd*' 'coreutil*'")).Output);
    }

    [Fact]
    public async Task An_upgrade_of_the_extension_hides_no_further_program()
    {
        await using var network = await HostNetwork.StartAsync();
        var host = await network.BootAsync(1, binds: $"{await Published.Release}:/release");
        await host.ShellAsync($"""
            set -e; echo own >/usr/bin/coreos-cloudinit
            {Way.Extension.Install()}
            rm /var/lib/extensions/coreutil/usr/bin/coreos-cloudinit; systemd-sysext refresh
            """);

        await host.ShellAsync(Way.Archive.Install());

        Assert.Equal("own\n", await host.ShellAsync("head -c 9 /usr/bin/coreos-cloudinit"));
    }

    [Fact]
    public async Task A_node_in_opt_gives_its_programs_to_a_unit_of_another_user()
    {
        await using var network = await HostNetwork.StartAsync();
        var host = await network.BootAsync(1, binds: $"{await Published.Release}:/release");

        await host.ShellAsync($"""
            set -e; cd /root
            {Ways.ProtectUsr}
            {Way.Node.Install()}
            systemd-run -p Type=notify /opt/bin/coreutil node --data-dir /root/node
            printf '[Service]\nUser=nobody\nExecStart=/bin/sh -c "etcdctl set /by-name 1; sleep 99"\n' >a.service
            /opt/bin/fleetctl --endpoint unix:///root/node/fleet.sock start a.service
            """);

        Assert.Equal("1\n", await host.UntilAsync("/opt/bin/etcdctl get /by-name"));
    }

    [Theory]
    [InlineData(Way.Archive)]
    [InlineData(Way.OneFile)]
    public async Task A_leftover_binary_does_not_replace_a_newer_one(Way way)
    {
        await using var network = await HostNetwork.StartAsync();
        var host = await network.BootAsync(1, binds: $"{await Published.Release}:/release");
        await host.ShellAsync($@"{way.Install()} && printf '#!/bin/sh\necho coreutil 99.0.0\n' >{way.Program()}");

        await SetupTests.RefuseAsync(host, $"{Binary} setup", $"this machine has 99.0.0: run '{way.Program()} setup'");

        Assert.Equal("coreutil 99.0.0\n", await host.ShellAsync(way.Program()));
    }

    [Fact]
    public async Task Beside_a_read_only_usr_the_names_work_and_setup_and_start_name_the_remedy_for_a_path()
    {
        await using var network = await HostNetwork.StartAsync();
        var host = await network.BootAsync(1, binds: $"{await Published.Release}:/release");
        await host.ShellAsync($$"""
            set -e; cd /root
            {{Ways.ProtectUsr}}
            {{Way.OneFile.Install()}}
            printf '[Service]\nExecStartPre=etcdctl set /word 1\nExecStart=/bin/sh -c "etcdctl set /shell 2; sleep 99"\n' >names.service
            printf '[Service]\nEnvironment=PATH=/own\nExecStart=/bin/sh -c "echo $$PATH >/root/own; /bin/sleep 99"\n' >own.service
            printf '[Service]\nExecStart=/bin/sleep 99\nExecStop=/usr/bin/etcdctl rm /word\n' >path.service
            """);

        string setUp = await host.ShellAsync("/opt/bin/coreutil setup 2>&1");
        string quiet = await host.ShellAsync("cd /root; /opt/bin/fleetctl start names own 2>&1");
        string warned = await host.ShellAsync("cd /root; /opt/bin/fleetctl start path 2>&1");
        await host.ShellAsync("""
            cd /etc/confd; echo '{{getv "/shell"}}' >templates/a
            printf '[template]\nsrc = "a"\ndest = "/root/a"\nkeys = ["/shell"]\nreload_cmd = "etcdctl set /reloaded 3"\n' >conf.d/a.toml
            systemctl restart confd
            """);

        Assert.Matches("/usr/bin lacks coreutil's .*etcdctl.*system extension", setUp);
        Assert.DoesNotContain("/usr/bin", quiet, StringComparison.Ordinal);
        Assert.Matches("path.service calls /usr/bin/etcdctl, .* on 10.0.0.1: .*system extension", warned);
        Assert.Equal("1\n2\n3\n", await host.UntilAsync("for key in word shell reloaded; do /opt/bin/etcdctl get /$key || exit; done"));
        Assert.Equal("/own\n", await host.ShellAsync("cat /root/own"));
        await host.ShellAsync("""
            set -e; systemctl start ssh; ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519
            cd /root/.ssh; cp id_ed25519.pub authorized_keys; ssh-keyscan 10.0.0.1 >known_hosts
            HOME=/root /opt/bin/fleetctl --tunnel root@10.0.0.1 list-machines
            """);
    }

    [Fact]
    public async Task Fleetd_and_a_node_tell_systemd_when_they_are_ready()
    {
        await using var network = await HostNetwork.StartAsync();
        var host = await network.BootAsync(1, binds: $"{Published.Binary}:/root/coreutil");
        const string Start = "systemd-run -q -p Type=notify -p TimeoutStartSec=30";

        await host.ShellAsync($"""
            set -e; cd /root
            {Start} -u node /root/coreutil node --data-dir /root/node
            printf '[Service]\nExecStart=/bin/sh -c "etcdctl set /by-name 1; sleep 99"\n' >a.service
            ./coreutil fleetctl --endpoint unix:///root/node/fleet.sock start a.service
            """);
        await host.UntilAsync("/root/coreutil etcdctl get /by-name");
        await host.ShellAsync($"""
            set -e; systemctl stop node
            {Start} /root/coreutil etcd --data-dir /root/etcd
            {Start} /root/coreutil fleetd
            /root/coreutil fleetctl list-machines
            """);

        Assert.Equal("", await host.ShellAsync("find /usr/bin -lname '*coreutil'"));
    }

    /// <summary>An additional byte makes another version of the program.</summary>
    private static async Task<NspawnHost> BootEarlierAsync(HostNetwork network, Way way)
    {
        var host = await network.BootAsync(1, binds: $"{await Published.Release}:/release");
        string file = way == Way.Extension ? $"/var/lib/extensions/coreutil{way.Program()}" : way.Program();
        await host.ShellAsync($"""
            set -e
            {(way == Way.OneFileBesideReadOnlyUsr ? Ways.ProtectUsr : "")}
            {way.Install()}
            echo >>{file}; systemd-sysext refresh
            {way.Program()} setup
            """);
        return host;
    }
}
