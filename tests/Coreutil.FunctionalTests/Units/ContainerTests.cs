using System.Globalization;

namespace Coreutil.FunctionalTests.Units;

/// <summary>unitd in a typical container: it has no cgroup, its services run as ordinary users, and the end of the container does not wait for it.</summary>
public sealed class ContainerTests : IDisposable
{
    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(30);

    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    // The daemon has left its parent and its session, and has a child process.
    [Fact]
    public async Task A_daemon_is_found_and_stopped_without_a_cgroup()
    {
        Write("daemon.service", "[Service]\nType=forking\nExecStart=/bin/sh -c 'setsid sh -c \"sleep 1001 & exec sleep 1002\" >/dev/null 2>&1 &'\n");
        await using var unitd = await StartAsync();
        Assert.Equal(0, (await UnitctlAsync("start", "daemon")).ExitCode);
        await unitd.UntilAsync(async () => (await NamesAsync("daemon")).Contains("sleep 1001"), _patience, "no child is known");
        await unitd.UntilAsync(async () => (await NamesAsync("daemon")).Contains("sleep 1002"), _patience, "the daemon is still a shell");

        string main = (await UnitctlAsync("show", "-p", "MainPID", "--value", "daemon")).Output.Trim();
        Assert.Equal("sleep\01002\0", await File.ReadAllTextAsync($"/proc/{main}/cmdline", TestContext.Current.CancellationToken));
        Assert.Equal("active", (await UnitctlAsync("is-active", "daemon")).Output.Trim());

        Assert.Equal(0, (await UnitctlAsync("stop", "daemon")).ExitCode);
        Assert.False(Directory.Exists($"/proc/{main}"));
        Assert.Empty(await NamesAsync("daemon"));
    }

    // systemd-notify waits until its message was processed. Without an answer it fails after five seconds.
    [Fact]
    public async Task A_script_of_an_ordinary_user_can_report_that_it_is_ready()
    {
        Assert.SkipUnless(File.Exists("/usr/bin/systemd-notify"), "needs systemd-notify");
        Write("ready.service", "[Service]\nType=notify\nNotifyAccess=all\nUser=nobody\nTimeoutStartSec=20\nExecStart=/bin/sh -c 'systemd-notify --ready && echo heard; exec sleep 1000'\n");
        await using var unitd = await StartAsync();

        Assert.Equal(0, (await UnitctlAsync("start", "ready")).ExitCode);
        await unitd.UntilAsync(async () => (await UnitctlAsync("journal", "ready")).Output.Contains(": heard\n", StringComparison.Ordinal), _patience, "systemd-notify has failed");
    }

    [Fact]
    public async Task Status_and_journal_show_why_a_command_was_not_run()
    {
        Write("typo.service", "[Service]\nExecStart=/usr/bin/pyhton3 -V\nStandardError=null\n");
        Write("nobody.service", "[Service]\nExecStart=/bin/true\nUser=nosuch\n");
        await using var unitd = await StartAsync();
        await UnitctlAsync("start", "typo", "nobody");
        foreach (var (unit, code, reason) in ((string, string, string)[])
            [("typo", "203/EXEC", "cannot execute /usr/bin/pyhton3: no such file"), ("nobody", "217/USER", "user nosuch does not exist")])
        {
            await unitd.UntilAsync(async () => (await UnitctlAsync("is-failed", unit)).ExitCode == 0, _patience, "the unit does not fail");

            Assert.Contains($"(code=exited, status={code}): {reason}\n", (await UnitctlAsync("status", unit)).Output, StringComparison.Ordinal);
            Assert.Contains($": {reason}\n", (await UnitctlAsync("journal", unit)).Output, StringComparison.Ordinal);
        }
    }

    // After a supervisor that ran only for a short time, the guard waits a second before it starts the next one.
    [Fact]
    public async Task Units_are_stopped_if_the_end_comes_between_two_supervisors()
    {
        Write("long.service", "[Service]\nExecStart=/bin/sleep 1003\n");
        await using var unitd = await StartAsync();
        Assert.Equal(0, (await UnitctlAsync("start", "long")).ExitCode);
        string main = (await UnitctlAsync("show", "-p", "MainPID", "--value", "long")).Output.Trim();
        await Published.RunAsync("/bin/sh", ["-c", $"pkill -KILL -P {unitd.ProcessId.ToString(CultureInfo.InvariantCulture)}"]);

        Assert.Equal(0, await unitd.EndAsync("TERM"));

        Assert.False(Directory.Exists($"/proc/{main}"));
    }

    // Each container has its own /dev/log.
    [Theory]
    [InlineData("true")]
    [InlineData("mount -t tmpfs -o ro none /sys/fs/cgroup")]
    public async Task Messages_of_syslog_are_in_the_journal_of_the_service(string before)
    {
        Assert.SkipUnless(Environment.UserName == "root", "only root can create a /dev");
        Write("log.service", "[Service]\nType=oneshot\nExecStart=/bin/sh -c '(echo said; sleep 2) | logger -t mine'\n");
        await using var unitd = await StartAsync($"mount -t tmpfs none /mnt && cp -a /dev/null /dev/zero /dev/urandom /mnt/ && mount --move /mnt /dev && {before}");

        Assert.Equal(0, (await UnitctlAsync("start", "log")).ExitCode);

        await unitd.UntilAsync(async () => (await UnitctlAsync("journal", "log")).Output.Contains("]: said\n", StringComparison.Ordinal), _patience, "the message is lost");
    }

    // Each process ends as soon as it has forked the next one, so it appears in no list of processes to kill.
    [Fact]
    public async Task No_process_survives_its_service_with_cgroup_v1()
    {
        Assert.SkipUnless(Environment.UserName == "root" && Directory.Exists("/sys/fs/cgroup/pids"), "needs cgroup v1 with its controller of processes");
        string mark = $"RELAY={Guid.NewGuid():N}";
        Write("relay.service", $"[Service]\nEnvironment={mark}\nTimeoutStopSec=1\nExecStart=/usr/bin/perl -e '$$SIG{{TERM}} = \"IGNORE\"; while (1) {{ fork && exit }}'\n");
        await using var unitd = await StartAsync(before: "mount -t tmpfs none /sys/fs/cgroup/unified");

        await UnitctlAsync("start", "relay");
        await unitd.UntilAsync(async () => (await UnitctlAsync("is-active", "relay")).Output.Trim() is "inactive" or "failed", _patience, "the service does not end");

        Assert.Equal("", (await Published.RunAsync("/bin/sh", ["-c", $"grep -lszx '{mark}' /proc/[0-9]*/environ"])).Output);
        Assert.Equal(0, (await UnitctlAsync("start", "relay")).ExitCode);
    }

    // The boot ID was once that of the kernel, which a container shares with its host.
    [Fact]
    public async Task Enabled_units_start_again_after_a_container_was_killed()
    {
        Write("once.service", $"[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/sh -c 'echo started >>{_directory["starts"]}'\n");
        Directory.CreateDirectory(_directory["units/multi-user.target.wants"]);
        File.CreateSymbolicLink(_directory["units/multi-user.target.wants/once.service"], "../once.service");
        for (int life = 1; life <= 2; life++)
        {
            await using var container = await Daemon.StartAsync(
                "/usr/bin/unshare",
                ["--pid", "--fork", "--kill-child", "--mount-proc", Published.Binary, "unitd", "--state-dir", _directory["state"], "--unit-path", _directory["units"]],
                () => Task.FromResult(StartsSoFar() == life));
            await container.EndAsync("KILL");
        }

        int StartsSoFar() => File.Exists(_directory["starts"]) ? File.ReadAllLines(_directory["starts"]).Length : 0;
    }

    // The containers of a pod share a network namespace, and therefore all abstract sockets.
    [Fact]
    public async Task Two_containers_with_read_only_roots_can_share_a_network()
    {
        Write("job.service", $"[Service]\nType=notify\nNotifyAccess=all\nExecStart=/bin/sh -c 'systemd-notify --ready; touch {_directory.Path}/up-$$INVOCATION_ID; until [ -e {_directory["end"]} ]; do sleep 0.1; done'\n");
        Assert.SkipUnless(File.Exists("/usr/bin/systemd-notify"), "needs systemd-notify");
        await using var first = await StartJobAsync(count: 1);
        await using var second = await StartJobAsync(count: 2);

        await File.WriteAllTextAsync(_directory["end"], "", TestContext.Current.CancellationToken);
        Assert.Equal((0, 0), (await first.WaitAsync(), await second.WaitAsync()));

        Task<Daemon> StartJobAsync(int count) => Daemon.StartAsync(
            "/usr/bin/unshare",
            [
                "--mount", "/bin/sh", "-c", $"mount -t tmpfs -o ro none /run && mkdir -p '{_directory["state"]}' && mount -t tmpfs none '{_directory["state"]}' && exec \"$@\"", "sh",
                Published.Binary, "unitd", "--state-dir", _directory["state"], "--unit-path", _directory["units"], "job.service",
            ],
            () => Task.FromResult(Directory.GetFiles(_directory.Path, "up-*").Length == count));
    }

    // The usual limit is 1,024, and unitd needs two open files for each running unit.
    [Fact]
    public async Task Unitd_has_a_higher_limit_of_open_files_than_its_services()
    {
        Write("limits.service", "[Service]\nExecStart=/bin/sh -c 'ulimit -Sn; set -- $$(grep \"open files\" /proc/$$PPID/limits); [ $$4 = $$5 ] && echo raised'\n");

        var outcome = await Published.RunAsync(
            "/bin/bash", ["-c", "ulimit -Sn 99; exec \"$@\"", "bash", Published.Binary, "unitd", "--state-dir", _directory["state"], "--unit-path", _directory["units"], "limits"]);

        Assert.Equal((0, "99\nraised\n"), (outcome.ExitCode, outcome.Output));
    }

    /// <param name="before">A command that changes the environment of unitd. The default hides all cgroups.</param>
    private Task<Daemon> StartAsync(string before = "mount -t tmpfs -o ro none /sys/fs/cgroup") => Daemon.StartAsync(
        "/usr/bin/unshare",
        [
            "--mount", "/bin/sh", "-c", $"{before} && exec \"$@\"", "sh", Published.Binary, "unitd", "--state-dir", _directory["state"], "--unit-path",
            Directory.CreateDirectory(_directory["units"]).FullName,
        ],
        async () => (await UnitctlAsync("list-units")).ExitCode == 0);

    private void Write(string name, string text) => File.WriteAllText(Path.Combine(Directory.CreateDirectory(_directory["units"]).FullName, name), text);

    /// <summary>The command lines of the unit's processes.</summary>
    private async Task<string[]> NamesAsync(string unit) =>
        [.. (await UnitctlAsync("status", "-n0", unit)).Output.Split('\n').Where(line => line.Contains('─', StringComparison.Ordinal)).Select(line => line.Split(' ', 2)[^1]).Select(line => line.TrimStart()[(line.TrimStart().IndexOf(' ', StringComparison.Ordinal) + 1)..])];

    private Task<Outcome> UnitctlAsync(params string[] arguments) => Published.RunAsync(Published.Binary, ["unitctl", "--state-dir", _directory["state"], .. arguments]);
}
