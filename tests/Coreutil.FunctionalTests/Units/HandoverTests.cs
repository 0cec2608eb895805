using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;

namespace Coreutil.FunctionalTests.Units;

/// <summary>Units keep running when their supervisor is replaced by another program, is killed, or cannot write to its disk.</summary>
public sealed class HandoverTests : IDisposable
{
    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(30);

    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task A_replacement_of_unitd_disturbs_no_unit_and_loses_no_line()
    {
        // The service writes each line in two parts, so that some replacements happen between them.
        Write("count.service", """
            [Service]
            ExecStart=/bin/sh -c 'i=0; while [ ! -e %H/end ]; do i=$$((i+1)); printf line; sleep 0.005; echo " $$i"; done'
            """);
        Write("slow.service", "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/sh -c 'until [ -e %H/go ]; do sleep 0.05; done'\nExecStart=/bin/true\n");
        Write("late.service", "[Unit]\nAfter=slow.service\n[Service]\nExecStart=/bin/sleep 1000\n");
        Write("echo.socket", $"[Socket]\nListenStream={_directory["echo"]}\n");
        Write("echo.service", "[Service]\nExecStart=/bin/sleep 1000\n");
        Write("soon.timer", "[Timer]\nOnActiveSec=1000\n");
        Write("soon.service", "[Service]\nType=oneshot\nExecStart=/bin/true\n");
        Write("goal.target", "[Unit]\nDescription=Goal\n");
        await using var unitd = await StartAsync();
        Assert.Equal(0, (await UnitctlAsync("start", "count", "echo.socket", "soon.timer", "goal.target")).ExitCode);
        Assert.Equal(0, (await UnitctlAsync("start", "--no-block", "slow", "late")).ExitCode);
        string main = await PropertyAsync("count", "MainPID");
        string since = await PropertyAsync("count", "StateChangeTimestamp");

        for (int round = 0; round < 10; round++)
        {
            string before = await SupervisorAsync(unitd);
            Task<Outcome>[] others = [.. Enumerable.Range(0, 3).Select(_ => UnitctlAsync("is-active", "count"))];
            var outcome = await UnitctlAsync("daemon-reexec");
            Assert.Equal((0, ""), (outcome.ExitCode, outcome.Error));
            Assert.NotEqual(before, await SupervisorAsync(unitd));
            Assert.DoesNotContain(await Task.WhenAll(others), other => other.Error.Contains("no unitd answers", StringComparison.Ordinal));
        }

        Assert.Equal(main, await PropertyAsync("count", "MainPID"));
        Assert.Equal(since, await PropertyAsync("count", "StateChangeTimestamp"));
        Assert.Equal("listening", await PropertyAsync("echo.socket", "SubState"));
        Assert.Equal("waiting", await PropertyAsync("soon.timer", "SubState"));
        Assert.Equal("active", await PropertyAsync("goal.target", "ActiveState"));
        Assert.Equal("activating", await PropertyAsync("slow", "ActiveState"));
        Assert.Equal("inactive", await PropertyAsync("late", "ActiveState"));

        // The second command of the oneshot, the job that waits for it, and the socket must still work.
        File.WriteAllText(_directory["go"], "");
        await unitd.UntilAsync(async () => await PropertyAsync("late", "ActiveState") == "active", _patience, "the job was lost");
        Assert.Equal("exited", await PropertyAsync("slow", "SubState"));
        using (var client = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified))
        {
            await client.ConnectAsync(new UnixDomainSocketEndPoint(_directory["echo"]));
            await unitd.UntilAsync(async () => await PropertyAsync("echo", "ActiveState") == "active", _patience, "the socket started nothing");
        }

        File.WriteAllText(_directory["end"], "");
        await unitd.UntilAsync(async () => await PropertyAsync("count", "ActiveState") == "inactive", _patience, "the end of the service was not seen");
        string[] lines = [.. (await UnitctlAsync("journal", "-n", "100000", "count")).Output.Split('\n').Where(line => line.Contains(": line ", StringComparison.Ordinal))];
        Assert.True(lines.Length > 10, $"only {lines.Length} lines");
        Assert.Equal(Enumerable.Range(1, lines.Length).Select(number => number.ToString(CultureInfo.InvariantCulture)), lines.Select(line => line.Split(' ')[^1]));
    }

    // In this test the guard is the first process of a container. Like a package manager, the test renames the new file over the old one.
    [Fact]
    public async Task An_upgrade_replaces_both_processes_and_a_faulty_program_replaces_neither()
    {
        string program = _directory["coreutil"];
        File.Copy(Published.Binary, program);
        Write("long.service", "[Service]\nExecStart=/bin/sleep 1000\n");
        Write("seven.service", "[Service]\nExecStart=/bin/sh -c 'until [ -e %H/go ]; do sleep 0.05; done; exit 7'\n");
        await using var unitd = await Daemon.StartAsync(
            "/usr/bin/unshare",
            ["--pid", "--fork", "--mount-proc", "--kill-child", program, "unitd", "--state-dir", _directory["state"], "--unit-path", _directory["units"]],
            async () => (await UnitctlAsync("list-units")).ExitCode == 0);
        Assert.Equal(0, (await UnitctlAsync("start", "long", "seven")).ExitCode);
        string main = await PropertyAsync("long", "MainPID");
        string guard = await ChildAsync($"{unitd.ProcessId}");

        string image = await InodeAsync($"/proc/{guard}/exe");
        Assert.Equal([image, image], await ProgramsAsync());

        await File.WriteAllTextAsync(_directory["broken"], "#!/bin/sh\nexit 3\n", TestContext.Current.CancellationToken);
        File.SetUnixFileMode(_directory["broken"], File.GetUnixFileMode(program));
        File.Move(_directory["broken"], program, overwrite: true);
        var outcome = await UnitctlAsync("daemon-reexec");
        Assert.Equal((1, $"Failed to reexecute: {program} ended with exit code 3. The program before it goes on.\n"), (outcome.ExitCode, outcome.Error));
        Assert.Equal([image, image], await ProgramsAsync());

        // A copy of the binary would bring the same image. The image itself is a whole unitd, and counts as another program.
        await Published.ShellAsync($"install /proc/{guard}/exe '{_directory["new"]}'");
        File.Move(_directory["new"], program, overwrite: true);
        string next = await InodeAsync(program);
        outcome = await UnitctlAsync("daemon-reexec");
        Assert.Equal((0, ""), (outcome.ExitCode, outcome.Error));
        await unitd.UntilAsync(async () => (await ProgramsAsync()).All(file => file == next), _patience, "a process keeps the old program");
        Assert.Equal((main, "active"), (await PropertyAsync("long", "MainPID"), await PropertyAsync("seven", "ActiveState")));

        // The new guard starts the next supervisor, and reports the end of a process that was started before the upgrade.
        await Published.SignalAsync("STOP", guard);
        string before = await ChildAsync(guard);
        await Published.SignalAsync("KILL", before);
        File.WriteAllText(_directory["go"], "");
        await Published.SignalAsync("CONT", guard);
        await unitd.UntilAsync(async () => await PropertyAsync("seven", "ActiveState") == "failed", _patience, "the end of the process was not seen");
        Assert.Equal(("7", main), (await PropertyAsync("seven", "ExecMainStatus"), await PropertyAsync("long", "MainPID")));
        await Published.RunAsync("/bin/sh", ["-c", $"kill -TERM {guard}; while [ -d /proc/{guard} ]; do sleep 0.05; done"]);
        Assert.Contains("Stopped long.service", await File.ReadAllTextAsync(_directory["state/journal/long.service"], TestContext.Current.CancellationToken), StringComparison.Ordinal);

        async Task<string[]> ProgramsAsync() =>
            [await InodeAsync($"/proc/{guard}/exe"), await InodeAsync($"/proc/{await ChildAsync(guard)}/exe")];

        static async Task<string> InodeAsync(string path) => (await Published.RunAsync("stat", ["-Lc", "%d %i", path])).Of(path);
    }

    [Fact]
    public async Task The_exit_status_of_a_service_that_ended_without_unitd_is_known_and_used()
    {
        Write("seven.service", "[Service]\nExecStart=/bin/sh -c 'until [ -e %H/go ]; do sleep 0.05; done; exit 7'\nRestart=on-failure\nRestartSec=1000\n");
        Write("later.service", "[Service]\nExecStart=/bin/sh -c 'until [ -e %H/later ]; do sleep 0.05; done; exit 9'\n");
        Write("clean.service", "[Service]\nExecStart=/bin/sh -c 'until [ -e %H/go ]; do sleep 0.05; done'\n");
        Write("steady.service", "[Service]\nExecStart=/bin/sleep 1000\n");
        Write("goal.target", "[Unit]\nDescription=Goal\n");
        await using var unitd = await StartAsync();
        Assert.Equal(0, (await UnitctlAsync("start", "seven", "later", "clean", "steady", "goal.target")).ExitCode);
        string before = await SupervisorAsync(unitd);
        string steady = await PropertyAsync("steady", "MainPID");

        await Published.SignalAsync("KILL", before);
        File.WriteAllText(_directory["go"], "");

        await unitd.UntilAsync(async () => (await UnitctlAsync("list-units")).ExitCode == 0 && await SupervisorAsync(unitd) != before, _patience, "unitd did not come back");
        await unitd.UntilAsync(async () => await PropertyAsync("seven", "SubState") == "auto-restart", _patience, "Restart= was not applied");
        Assert.Equal("7", await PropertyAsync("seven", "ExecMainStatus"));
        Assert.Equal("exit-code", await PropertyAsync("seven", "Result"));
        await unitd.UntilAsync(async () => await PropertyAsync("clean", "ActiveState") == "inactive", _patience, "the clean end was not seen");
        Assert.Equal("success", await PropertyAsync("clean", "Result"));
        Assert.Equal(steady, await PropertyAsync("steady", "MainPID"));
        Assert.Equal("active", await PropertyAsync("goal.target", "ActiveState"));
        File.WriteAllText(_directory["later"], "");
        await unitd.UntilAsync(async () => await PropertyAsync("later", "ActiveState") == "failed", _patience, "the end after the return was not seen");
        Assert.Equal("9", await PropertyAsync("later", "ExecMainStatus"));
        Assert.Equal(0, await unitd.EndAsync("TERM"));
    }

    // systemd needs no such protection, because process 1 is never killed. In unitd the guard keeps copies of the sockets, so that their queues survive the
    // supervisor.
    [Fact]
    public async Task A_client_that_connects_while_the_supervisor_is_dead_is_served_by_the_next_one()
    {
        int port = FreePorts.Next();
        Write("queue.socket", $"[Socket]\nListenStream={_directory["queue"]}\nListenStream={port}\n");
        Write("queue.service", "[Service]\nExecStart=/usr/bin/perl -e 'use IO::Socket; use IO::Select; my $$s = IO::Select->new(map { IO::Handle->new_from_fd($$_, q(r+)) } 3, 4); "
            + "while (my @r = $$s->can_read) { for (@r) { accept(my $$c, $$_) or next; my $$x = <$$c>; syswrite($$c, qq(served $$x)); close $$c } }'\n");
        Write("each.socket", $"[Socket]\nListenStream={_directory["each"]}\nAccept=yes\n");
        Write("each@.service", "[Service]\nStandardInput=socket\nExecStart=/bin/sh -c 'read x; echo served $$x'\n");
        Write("slow.service", "[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/sh -c 'until [ -e %H/go ]; do sleep 0.05; done'\n");
        Write("held.socket", $"[Socket]\nListenStream={_directory["held"]}\nAccept=yes\n");
        Write("held@.service", "[Unit]\nAfter=slow.service\n[Service]\nStandardInput=socket\nExecStart=/bin/sh -c 'read x; echo served $$x'\n");
        await using var unitd = await StartAsync();
        Assert.Equal(0, (await UnitctlAsync("start", "queue.socket", "each.socket", "held.socket")).ExitCode);
        Assert.Equal(0, (await UnitctlAsync("start", "--no-block", "slow")).ExitCode);

        // This connection is accepted, but its instance waits for another unit when the supervisor is killed.
        var held = ConnectAsync(new UnixDomainSocketEndPoint(_directory["held"]), "held");
        await unitd.UntilAsync(
            () => Task.FromResult(File.ReadAllText(Path.Combine(_directory["state"], "run", "held.socket.json")).Contains("held@0.service", StringComparison.Ordinal)), _patience, "nothing was accepted");

        for (int round = 0; round < 2; round++)
        {
            string before = await SupervisorAsync(unitd);
            await Published.SignalAsync("STOP", unitd.ProcessId.ToString(CultureInfo.InvariantCulture));
            await Published.SignalAsync("KILL", before);
            EndPoint[] addresses = [new UnixDomainSocketEndPoint(_directory["queue"]), new IPEndPoint(IPAddress.Loopback, port), new UnixDomainSocketEndPoint(_directory["each"])];
            Task<string>[] answers = [.. Enumerable.Range(0, 30).Select(i => ConnectAsync(addresses[i % addresses.Length], $"{round}-{i}"))];
            await Task.Delay(200, TestContext.Current.CancellationToken);

            // In the second round the service from the first round still accepts connections on its own two sockets.
            Assert.DoesNotContain(answers.Where((_, i) => round == 0 || i % addresses.Length == 2), answer => answer.IsCompleted);
            await Published.SignalAsync("CONT", unitd.ProcessId.ToString(CultureInfo.InvariantCulture));

            Assert.Equal(Enumerable.Range(0, 30).Select(i => $"served {round}-{i}\n"), await Task.WhenAll(answers).WaitAsync(_patience, TestContext.Current.CancellationToken));

            // The instance for this connection still waits for the same unit.
            Assert.False(held.IsCompleted);
        }

        File.WriteAllText(_directory["go"], "");
        Assert.Equal("served held\n", await held.WaitAsync(_patience, TestContext.Current.CancellationToken));

        // The address of a stopped socket is free at once, because the copies are closed too.
        Assert.Equal(0, (await UnitctlAsync("stop", "queue.service", "queue.socket")).ExitCode);
        await Assert.ThrowsAsync<SocketException>(() => ConnectAsync(new IPEndPoint(IPAddress.Loopback, port), "late"));
        Assert.Equal(0, (await UnitctlAsync("start", "queue.socket")).ExitCode);
        Assert.Equal("served again\n", await ConnectAsync(new IPEndPoint(IPAddress.Loopback, port), "again").WaitAsync(_patience, TestContext.Current.CancellationToken));
    }

    // The state directory is on a separate file system in memory, which another file fills.
    [Fact]
    public async Task On_a_full_disk_units_keep_working_and_lost_lines_are_counted()
    {
        await using var disk = await SmallDisk.MountAsync(_directory["state"], "1m");
        Write("talk.service", $"[Service]\nExecStart=/bin/sh -c 'while sleep 0.01; do echo {new string('x', 500)}; done'\n");
        Write("back.service", "[Service]\nExecStart=/bin/sleep 1000\nRestart=always\nRestartSec=0\n");
        Write("new.service", "[Service]\nExecStart=/bin/sleep 1000\n");
        await using var unitd = await StartAsync();
        Assert.Equal(0, (await UnitctlAsync("start", "talk", "back")).ExitCode);
        string supervisor = await SupervisorAsync(unitd);
        string main = await PropertyAsync("back", "MainPID");

        disk.FillUp();
        Assert.Equal(0, (await UnitctlAsync("start", "new")).ExitCode);
        Assert.Equal(0, (await UnitctlAsync("kill", "-s", "KILL", "back")).ExitCode);
        await unitd.UntilAsync(async () => await PropertyAsync("back", "MainPID") is var now && now != main && now != "0", _patience, "the service did not come back");
        await Task.Delay(500, TestContext.Current.CancellationToken);
        Assert.Equal(supervisor, await SupervisorAsync(unitd));
        Assert.Contains("cannot write the state of ", unitd.Log, StringComparison.Ordinal);

        // When the disk has space again, only the lost lines are missing. After a kill the next supervisor knows the state of all units.
        disk.MakeRoom();
        await unitd.UntilAsync(
            async () => (await UnitctlAsync("journal", "-n", "all", "talk")).Output.Contains("lines were lost here", StringComparison.Ordinal), _patience, "the loss is not logged");
        await unitd.UntilAsync(() => Task.FromResult(unitd.Log.Contains("the states of all units are written again", StringComparison.Ordinal)), _patience, "the states were not written");
        main = await PropertyAsync("new", "MainPID");
        await Published.SignalAsync("KILL", supervisor);
        await unitd.UntilAsync(async () => (await UnitctlAsync("list-units")).ExitCode == 0 && await SupervisorAsync(unitd) != supervisor, _patience, "unitd did not come back");
        Assert.Equal(main, await PropertyAsync("new", "MainPID"));
        Assert.Equal(0, await unitd.EndAsync("TERM"));
    }

    /// <summary>Sends a line and returns the answer.</summary>
    private static async Task<string> ConnectAsync(EndPoint address, string line)
    {
        using var socket = new Socket(address.AddressFamily, SocketType.Stream, ProtocolType.Unspecified);
        await socket.ConnectAsync(address);
        await socket.SendAsync(Encoding.ASCII.GetBytes($"{line}\n"));
        using var reader = new StreamReader(new NetworkStream(socket));
        return await reader.ReadToEndAsync();
    }

    private Task<Daemon> StartAsync() => Daemon.StartAsync(
        Published.Binary,
        ["unitd", "--state-dir", _directory["state"], "--unit-path", Directory.CreateDirectory(_directory["units"]).FullName],
        async () => (await UnitctlAsync("list-units")).ExitCode == 0);

    private void Write(string name, string text)
    {
        Directory.CreateDirectory(_directory["units"]);
        File.WriteAllText(Path.Combine(_directory["units"], name), text.Replace("%H", _directory.Path, StringComparison.Ordinal));
    }

    private Task<Outcome> UnitctlAsync(params string[] arguments) => Published.RunAsync(Published.Binary, ["unitctl", "--state-dir", _directory["state"], .. arguments]);

    private async Task<string> PropertyAsync(string unit, string name) => (await UnitctlAsync("show", "-p", name, unit)).Output.TrimEnd('\n')[(name.Length + 1)..];

    private static Task<string> SupervisorAsync(Daemon guard) => ChildAsync($"{guard.ProcessId}");

    /// <summary>Finds the unitd that is a child of the given process. Units left behind by another unitd are ignored by their command line.</summary>
    private static async Task<string> ChildAsync(string parent)
    {
        var children = await Published.RunAsync("/bin/sh", ["-c", $"for p in $(cat /proc/{parent}/task/*/children); do case $(tr '\\0' ' ' </proc/$p/cmdline) in *' unitd '*) echo $p;; esac; done"]);
        return children.Output.TrimEnd('\n');
    }
}
