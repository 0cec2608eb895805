using System.Globalization;

namespace Coreutil.FunctionalTests.Units;

/// <summary>The files in <c>examples/unitd</c> under their init systems.</summary>
public sealed class HostInitTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task BusyBox_starts_unitd_from_inittab_and_stops_it_with_the_host()
    {
        Assert.SkipUnless(Environment.UserName == "root" && File.Exists("/bin/busybox"), "needs root and busybox-static");
        await ShellAsync($"""
            mkdir -p bin usr/bin dev proc run etc/systemd/system var/lib/unitd/enabled/multi-user.target.wants
            cp /bin/busybox bin/
            cp '{Published.Binary}' usr/bin/
            cp '{Published.Root}/examples/unitd/inittab' etc/
            printf '[Service]\nExecStart=/bin/busybox sleep 1000\n' >etc/systemd/system/up.service
            ln -s /etc/systemd/system/up.service var/lib/unitd/enabled/multi-user.target.wants/
            """);
        await using var host = await Daemon.StartAsync(
            "/usr/bin/unshare",
            ["--mount", "--pid", "--fork", "--kill-child", "chroot", _directory.Path, "/bin/busybox", "sh", "-c", "/bin/busybox mount -t proc proc /proc; /bin/busybox mount -t devtmpfs dev /dev; exec /bin/busybox init"],
            async () => (await JournalAsync()).Contains("Started up.service", StringComparison.Ordinal));

        // BusyBox powers the host off. It kills the remaining processes one second after its SIGTERM, so the last lines of the journal may be missing.
        await ShellAsync(string.Create(CultureInfo.InvariantCulture, $"pkill -USR2 -P {host.ProcessId}"));
        await host.WaitAsync();
    }

    [Fact]
    public async Task On_a_host_without_devices_the_missing_one_is_named()
    {
        Assert.SkipUnless(Environment.UserName == "root", "chroot needs root");
        await ShellAsync($"mkdir -p bin proc && cp '{Published.Binary}' bin/");

        var outcome = await Published.RunAsync("/usr/sbin/chroot", [_directory.Path, "/bin/coreutil", "unitd"]);

        Assert.Equal(1, outcome.ExitCode);
        Assert.StartsWith("coreutil: /dev/null is missing: mount a devtmpfs on /dev first\n", outcome.Error, StringComparison.Ordinal);
    }

    // OpenRC cannot be installed beside another init system. Its packages are therefore only unpacked, and mounted over /usr and /etc for the test.
    [Fact]
    public async Task OpenRC_starts_and_stops_unitd()
    {
        Assert.SkipUnless(Environment.UserName == "root", "mount needs root");
        await ShellAsync($"""
            cp -a '{PeerFiles.Cached("openrc")}'/* .
            cp -a sbin lib bin usr/
            sed 's,/usr/bin/coreutil,{Published.Binary},; s,"unitd","unitd --state-dir {_directory["var/lib/unitd"]}",; s,/var/log,{_directory.Path},' \
              '{Published.Root}/examples/unitd/openrc' >etc/init.d/unitd
            chmod +x etc/init.d/unitd
            mkdir -p var/lib/unitd/enabled/multi-user.target.wants
            printf '[Service]\nExecStart=/bin/sleep 1000\n' >var/lib/unitd/enabled/up.service
            ln -s ../up.service var/lib/unitd/enabled/multi-user.target.wants/
            """);

        await ShellAsync($$"""
            unshare --mount --pid --fork --kill-child --mount-proc bash -ec '
              mount -t overlay -o lowerdir=$PWD/usr:/usr overlay /usr
              mount -t overlay -o lowerdir=$PWD/etc:/etc overlay /etc
              mount -t tmpfs none /run
              mkdir -p /run/openrc/{started,starting,stopping,daemons,options,exclusive}
              echo default >/run/openrc/softlevel
              /etc/init.d/unitd start
              until {{Published.Binary}} unitctl --state-dir $PWD/var/lib/unitd is-active up; do sleep 0.2; done
              /etc/init.d/unitd stop
              # bash would replace itself by its last command. It must stay process 1, and collect the daemon that has ended.
              exit 0'
            """);

        Assert.Contains("Stopped up.service", await JournalAsync(), StringComparison.Ordinal);
    }

    private async Task ShellAsync(string script)
    {
        var outcome = await Published.RunAsync("/bin/bash", ["-ec", script], directory: _directory.Path);
        Assert.True(outcome.ExitCode == 0, outcome.Error);
    }

    private async Task<string> JournalAsync() =>
        _directory["var/lib/unitd/journal/up.service"] is var file && File.Exists(file) ? await File.ReadAllTextAsync(file, TestContext.Current.CancellationToken) : "";
}
