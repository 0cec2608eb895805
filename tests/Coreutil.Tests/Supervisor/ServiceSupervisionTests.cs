using Coreutil.Supervisor.Exec;
using Coreutil.Supervisor.Journal;
using Coreutil.Supervisor.Machine;
using Coreutil.Supervisor.Requests;
using Coreutil.Supervisor.Units;

namespace Coreutil.Tests.Supervisor;

/// <summary>Services under a complete supervisor. Each test runs them more than once.</summary>
public sealed class ServiceSupervisionTests : IAsyncLifetime
{
    private readonly SupervisedHost _host = new();

    public async ValueTask InitializeAsync() => await _host.BootAsync();

    public ValueTask DisposeAsync() => _host.DisposeAsync();

    [Fact]
    public async Task A_service_can_be_started_and_stopped_repeatedly()
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\n");
        for (int life = 0; life < 2; life++)
        {
            await _host.DoAsync("start", "a.service");
            Assert.Equal("active/running", await _host.StatesAsync("a.service"));

            await _host.DoAsync("stop", "a.service");
            Assert.Equal("deactivating/stop-sigterm", await _host.StatesAsync("a.service"));

            await _host.DieAsync("/a", Signals.Terminate);
            Assert.Equal("inactive/dead", await _host.StatesAsync("a.service"));
            Assert.Equal(["/a", "15 /a", "18 /a"], _host.Children.TakeLog());
        }
    }

    [Fact]
    public async Task A_stop_with_a_wait_ends_with_the_last_process()
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\nExecStop=/stop\n");
        await _host.DoAsync("start", "a.service");

        var stopping = _host.BeginAsync("stop", "a.service");
        await _host.UntilAsync("a.service", "deactivating/stop");
        await _host.ExitAsync("/stop");
        Assert.False(stopping.IsCompleted);
        await _host.ExitAsync("/a");

        Assert.Equal(0, (await stopping).ExitCode);
    }

    [Fact]
    public async Task A_service_is_restarted_after_each_pause()
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\nRestart=on-failure\nRestartSec=7\n");
        await _host.DoAsync("start", "a.service");
        for (int failure = 1; failure <= 3; failure++)
        {
            await _host.ExitAsync("/a", 1);
            Assert.Equal("activating/auto-restart", await _host.StatesAsync("a.service"));
            await _host.PassAsync(TimeSpan.FromSeconds(6));
            Assert.Equal("activating/auto-restart", await _host.StatesAsync("a.service"));

            await _host.PassAsync(TimeSpan.FromSeconds(1));

            Assert.Equal("active/running", await _host.StatesAsync("a.service"));
            Assert.Equal($"{failure}", await _host.ShowAsync("a.service", "NRestarts"));
        }
    }

    [Fact]
    public async Task A_service_that_waits_for_its_restart_can_be_stopped()
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\nRestart=always\nRestartSec=7\n");
        await _host.DoAsync("start", "a.service");
        await _host.ExitAsync("/a", 1);

        await _host.DoAsync("stop", "a.service");
        await _host.PassAsync(TimeSpan.FromSeconds(20));

        Assert.Equal("inactive/dead", await _host.StatesAsync("a.service"));
        Assert.Equal(["/a"], _host.Children.TakeLog());
    }

    // systemd.unit(5), StartLimitIntervalSec=: manual starts count as well, and "systemctl reset-failed" resets the counter.
    [Theory]
    [InlineData(false, 0, "failed/failed")]
    [InlineData(false, 60, "active/running")]
    [InlineData(true, 0, "active/running")]
    public async Task A_service_beyond_its_start_limit_starts_after_the_interval_or_a_reset(bool isReset, int seconds, string state)
    {
        _host.Write("a.service", "[Unit]\nStartLimitIntervalSec=60\nStartLimitBurst=3\n[Service]\nExecStart=/a\nRestart=always\nRestartSec=1\n");
        await _host.DoAsync("start", "a.service");
        for (int i = 0; i < 3; i++)
        {
            await _host.ExitAsync("/a", 1);
            await _host.PassAsync(TimeSpan.FromSeconds(1));
        }

        Assert.Equal("failed/failed", await _host.StatesAsync("a.service"));
        if (isReset)
        {
            await _host.DoAsync("reset-failed", "a.service");
        }

        await _host.PassAsync(TimeSpan.FromSeconds(seconds));
        await _host.DoAsync("start", "a.service");

        Assert.Equal(state, await _host.StatesAsync("a.service"));
    }

    // systemd removes an inactive unit from memory if no other unit refers to it. The number of its starts is then lost.
    [Theory]
    [InlineData(false, 5)]
    [InlineData(true, 2)]
    public async Task Starts_are_counted_while_another_unit_refers_to_the_service(bool isReferredTo, int starts)
    {
        _host.Write("a.service", "[Unit]\nStartLimitIntervalSec=60\nStartLimitBurst=2\n[Service]\nType=oneshot\nExecStart=/a\n");
        _host.Write("keeper.service", "[Unit]\nPartOf=a.service\n[Service]\nExecStart=/keeper\n");
        if (isReferredTo)
        {
            await _host.DoAsync("start", "keeper.service");
            _host.Children.TakeLog();
        }

        for (int i = 0; i < 5; i++)
        {
            await _host.DoAsync("start", "a.service");
            if (_host.Children.IsAlive("/a"))
            {
                await _host.ExitAsync("/a");
            }
        }

        Assert.Equal(starts, _host.Children.TakeLog().Length);
    }

    // The reference may lead over any number of inactive units. When the last active unit stops, all of them are removed from memory.
    [Fact]
    public async Task The_number_of_starts_is_lost_with_the_last_active_unit_that_refers_to_the_service()
    {
        _host.Write("a.service", "[Unit]\nStartLimitIntervalSec=60\nStartLimitBurst=2\n[Service]\nType=oneshot\nExecStart=/a\n");
        _host.Write("middle.service", "[Unit]\nPartOf=a.service\n[Service]\nExecStart=/middle\n");
        _host.Write("keeper.service", "[Unit]\nPartOf=middle.service\n[Service]\nExecStart=/keeper\n");
        await _host.StatesAsync("middle.service");
        for (int round = 0; round < 2; round++)
        {
            await _host.DoAsync("start", "keeper.service");
            for (int life = 0; life < 2; life++)
            {
                await _host.DoAsync("start", "a.service");
                await _host.ExitAsync("/a");
            }

            await _host.ExitAsync("/keeper");
        }

        Assert.Equal(["/keeper", "/a", "/a", "/keeper", "/a", "/a"], _host.Children.TakeLog());
    }

    // The started service may ask how the first one ended (MONITOR_SERVICE_RESULT).
    [Fact]
    public async Task A_service_whose_end_started_another_one_stays_in_memory_while_that_one_runs()
    {
        _host.Write("a.service", "[Unit]\nOnSuccess=after.service\n[Service]\nExecStart=/a\n");
        _host.Write("after.service", "[Service]\nExecStart=/after\n");
        for (int life = 0; life < 2; life++)
        {
            await _host.DoAsync("start", "a.service");
            int main = _host.Children.Find("/a").Pid;
            await _host.ExitAsync("/a");
            Assert.Equal($"{main}", await _host.ShowAsync("a.service", "ExecMainPID"));

            await _host.ExitAsync("/after");
            Assert.Equal("0", await _host.ShowAsync("a.service", "ExecMainPID"));
        }
    }

    [Fact]
    public async Task A_start_that_takes_too_long_is_terminated_and_then_killed()
    {
        _host.Write("a.service", "[Service]\nType=notify\nExecStart=/a\nTimeoutStartSec=10\nTimeoutStopSec=5\n");
        var starting = _host.BeginAsync("start", "a.service");
        await _host.UntilAsync("a.service", "activating/start");
        await _host.PassAsync(TimeSpan.FromSeconds(9));
        Assert.Equal("activating/start", await _host.StatesAsync("a.service"));

        await _host.PassAsync(TimeSpan.FromSeconds(1));
        Assert.Equal(["/a", "15 /a", "18 /a"], _host.Children.TakeLog());
        await _host.PassAsync(TimeSpan.FromSeconds(5));
        Assert.Equal(["9 /a"], _host.Children.TakeLog());
        await _host.DieAsync("/a", Signals.Kill);

        Assert.Equal("failed/failed", await _host.StatesAsync("a.service"));
        Assert.Contains("because a timeout was exceeded", (await starting).Error, StringComparison.Ordinal);
    }

    // sd_notify(3): each WATCHDOG=1 restarts the timeout.
    [Fact]
    public async Task A_service_that_misses_its_watchdog_timeout_is_aborted()
    {
        _host.Write("a.service", "[Service]\nType=notify\nExecStart=/a\nWatchdogSec=10\n");
        await _host.DoAsync("start", "a.service");
        await NotifyAsync("READY");
        for (int i = 0; i < 3; i++)
        {
            await _host.PassAsync(TimeSpan.FromSeconds(9));
            await NotifyAsync("WATCHDOG");
        }

        Assert.Equal("active/running", await _host.StatesAsync("a.service"));
        await _host.PassAsync(TimeSpan.FromSeconds(10));

        Assert.Equal("deactivating/stop-watchdog", await _host.StatesAsync("a.service"));
        await _host.DieAsync("/a", Signals.Abort);
        Assert.Equal("watchdog", await _host.ShowAsync("a.service", "Result"));
    }

    // sd_notify(3): WATCHDOG_USEC= applies from then on, until the end of this run.
    [Fact]
    public async Task A_service_may_change_its_watchdog_timeout()
    {
        _host.Write("a.service", "[Service]\nType=notify\nExecStart=/a\nWatchdogSec=10\n");
        await _host.DoAsync("start", "a.service");
        await NotifyAsync("READY");
        await NotifyAsync("WATCHDOG_USEC", "4000000");
        await _host.PassAsync(TimeSpan.FromSeconds(4));
        Assert.Equal("deactivating/stop-watchdog", await _host.StatesAsync("a.service"));
        await _host.DieAsync("/a", Signals.Abort);

        await _host.DoAsync("start", "a.service");
        await NotifyAsync("READY");
        await _host.PassAsync(TimeSpan.FromSeconds(9));

        Assert.Equal("active/running", await _host.StatesAsync("a.service"));
    }

    private Task<bool> NotifyAsync(string name, string value = "1") => _host.AskAsync(supervisor =>
        Assert.IsType<ServiceUnit>(supervisor.Units.Find("a.service")).TryNotify(_host.Children.Find("/a").Pid, [KeyValuePair.Create(name, value)]));

    [Fact]
    public async Task A_child_process_of_the_service_may_report_that_it_is_ready()
    {
        _host.Write("a.service", "[Service]\nType=notify\nNotifyAccess=all\nKillMode=none\nExecStart=/a\n");
        await _host.DoAsync("start", "a.service");

        _host.Notify("/a", "READY=1");

        await _host.UntilAsync("a.service", "active/running");
    }

    [Fact]
    public async Task A_message_that_was_sent_before_the_end_of_the_main_process_is_handled_first()
    {
        _host.Write("a.service", "[Service]\nType=notify\nNotifyAccess=all\nKillMode=none\nExecStart=/a\n");
        await _host.DoAsync("start", "a.service");
        _host.Children.Fork("/a", "/sender", Environment.ProcessId);

        var crowd = await _host.AskAsync(supervisor =>
        {
            // While so many steps wait, the socket's thread takes at most one message.
            Task[] steps = [.. Enumerable.Range(0, 1000).Select(number => supervisor.AskAsync(_ => number))];
            _host.Notify("/a", "STATUS=starting");
            _host.Notify("/a", "READY=1");
            _host.Children.Exit("/a");
            return steps;
        });
        await Task.WhenAll(crowd);

        Assert.Equal("inactive/dead", await _host.StatesAsync("a.service"));
    }

    // systemd.service(5), Type=idle: the process waits at a socket until the supervisor closes the other end.
    [Fact]
    public async Task An_idle_service_waits_until_the_last_job_is_complete()
    {
        _host.Write("a.service", "[Service]\nType=oneshot\nExecStart=/a\n");
        _host.Write("idle.service", "[Service]\nType=idle\nExecStart=/idle\n");
        await _host.DoAsync("start", "a.service");
        await _host.DoAsync("start", "idle.service");
        string? socket = PassedFile();
        Assert.StartsWith("socket:", socket, StringComparison.Ordinal);

        await _host.ExitAsync("/a");

        Assert.NotEqual(socket, PassedFile());

        string? PassedFile() => new FileInfo($"/proc/self/fd/{_host.Children.Find("/idle").Passed.Single()}").LinkTarget;
    }

    // systemd.exec(5), "Environment Variables Set or Propagated by the Service Manager".
    [Fact]
    public async Task The_last_commands_receive_the_result_of_the_service()
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\nExecStop=/stop\nExecStopPost=/post\n");
        await _host.DoAsync("start", "a.service");
        string main = $"{_host.Children.Find("/a").Pid}";
        await _host.DoAsync("stop", "a.service");
        Assert.Equal((main, "success", null), Told("/stop"));
        await _host.ExitAsync("/stop");
        await _host.ExitAsync("/a", 3);

        Assert.Equal((null, "exit-code", "3"), Told("/post"));

        (string? Main, string? Result, string? Status) Told(string command)
        {
            var process = _host.Children.Find(command);
            return (process.Variable("MAINPID"), process.Variable("SERVICE_RESULT"), process.Variable("EXIT_STATUS"));
        }
    }

    // systemd.exec(5), ENVIRONMENT: a later setting overrides an earlier one, and UnsetEnvironment= is applied last.
    [Fact]
    public async Task A_command_has_the_variables_of_all_settings()
    {
        File.WriteAllText(_host["variables"], "B=file\nC=file\n");
        _host.Write("a.service", $"""
            [Service]
            ExecStart=/a $B
            PassEnvironment=PATH HOME COREUTIL_NONE
            Environment=HOME=/set A=set B=set D=set E=set F=set
            EnvironmentFile={_host["variables"]}
            EnvironmentFile=-{_host["none"]}
            UnsetEnvironment=D E=set F=other
            CacheDirectory=coreutil-one coreutil-two/three
            """);

        await _host.DoAsync("start", "a.service");

        var process = _host.Children.Find("/a");
        Assert.Equal(["/a", "file"], process.Spec.Arguments);
        Assert.Equal(
            [
                Environment.GetEnvironmentVariable("PATH"), "/set", null, "set", "file", "file", null, null, "set", "/var/cache/coreutil-one:/var/cache/coreutil-two/three", null,
            ],
            ((string[])["PATH", "HOME", "COREUTIL_NONE", "A", "B", "C", "D", "E", "F", "CACHE_DIRECTORY", "STATE_DIRECTORY"]).Select(process.Variable));
    }

    [Fact]
    public async Task Each_way_to_save_a_unit_and_its_environment_file_starts_the_same_command()
    {
        var variables = Shared.SavedText.VariantsOf("AB=ä\\\nb\nexport C=1\nD=4\n");
        var units = Shared.SavedText.VariantsOf($"[Service]\nEnvironmentFile={_host["variables"]}\nExecStart=/%N one \\\n  $AB $C $D\n");
        foreach (var (number, (unit, file)) in units.Zip(variables).Index())
        {
            File.WriteAllBytes(_host[$"units/a{number}.service"], unit.Bytes);
            File.WriteAllBytes(_host["variables"], file.Bytes);

            await _host.DoAsync("start", $"a{number}.service");

            Assert.Equal([$"/a{number}", "one", "äb", "4"], _host.Children.Find($"/a{number}").Spec.Arguments);
            var journal = await _host.JournalAsync($"a{number}.service");
            Assert.Single(journal, line => line.Contains("variables:3: C is not set", StringComparison.Ordinal));
        }
    }

    [Theory]
    [InlineData("", false, "failed/failed", "resources")]
    [InlineData("", true, "active/running", "success")]
    [InlineData("-", false, "active/running", "success")]
    public async Task A_pattern_of_environment_files_must_match_a_file_unless_it_is_optional(string prefix, bool isThere, string state, string result)
    {
        if (isThere)
        {
            await File.WriteAllTextAsync(_host["a.env"], "", TestContext.Current.CancellationToken);
        }

        _host.Write("a.service", $"[Service]\nEnvironmentFile={prefix}{_host["*.env"]}\nExecStart=/a\n");
        await _host.DoAsync("start", "a.service");

        Assert.Equal(state, await _host.StatesAsync("a.service"));
        Assert.Equal(result, await _host.ShowAsync("a.service", "Result"));
    }

    // systemd.service(5): RuntimeMaxSec= counts from the activation.
    [Fact]
    public async Task A_reload_does_not_put_off_the_runtime_limit()
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\nExecReload=/reload\nRuntimeMaxSec=60\n");
        for (int life = 0; life < 2; life++)
        {
            await _host.DoAsync("start", "a.service");
            await _host.PassAsync(TimeSpan.FromSeconds(40));
            await _host.DoAsync("reload", "a.service");
            await _host.ExitAsync("/reload");
            await _host.PassAsync(TimeSpan.FromSeconds(19));
            Assert.Equal("active/running", await _host.StatesAsync("a.service"));

            await _host.PassAsync(TimeSpan.FromSeconds(2));
            Assert.Equal("deactivating/stop-sigterm", await _host.StatesAsync("a.service"));
            await _host.DieAsync("/a", Signals.Terminate);
        }
    }

    // systemctl(1), command kill.
    [Fact]
    public async Task A_signal_is_sent_to_the_selected_processes()
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\nExecReload=/reload\n");
        await _host.DoAsync("start", "a.service");
        Assert.Equal((1, "Failed to kill unit a.service: No control process to kill"), await KillAsync("a.service", "control"));
        await _host.DoAsync("reload", "a.service");
        _host.Children.TakeLog();

        foreach (var (who, signalled) in ((string, string[])[])[("main", ["12 /a"]), ("control", ["12 /reload"]), ("all", ["12 /a", "12 /reload"])])
        {
            Assert.Equal((0, ""), await KillAsync("a.service", who));
            Assert.Equal(signalled, _host.Children.TakeLog());
        }

        Assert.Contains($"a.service: Sent signal SIGUSR2 to main process {_host.Children.Find("/a").Pid} () on client request.", await _host.JournalAsync("a.service"));
        Assert.Equal((1, "Failed to kill unit a.service: Invalid who argument x"), await KillAsync("a.service", "x"));
        Assert.Equal((1, "Failed to kill unit b.service: Unit b.service not loaded."), await KillAsync("b.service", "all"));
        Assert.Empty(_host.Children.TakeLog());

        async Task<(int, string)> KillAsync(string unit, string who)
        {
            var reply = await _host.DoAsync(new UnitdRequest { Verb = "kill", Names = [unit], Signal = 12, Who = who });
            return (reply.ExitCode, reply.Error);
        }
    }

    [Fact]
    public async Task Each_run_has_its_own_invocation_ID()
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\n");
        await _host.DoAsync("start", "a.service");
        string? first = _host.Children.Find("/a").Variable("INVOCATION_ID");
        await _host.ExitAsync("/a");
        await _host.DoAsync("start", "a.service");

        Assert.NotEqual(first, _host.Children.Find("/a").Variable("INVOCATION_ID"));
        Assert.Equal(_host.Children.Find("/a").Variable("INVOCATION_ID"), await _host.ShowAsync("a.service", "InvocationID"));
    }

    // The executor writes the reason to the output of the command.
    [Fact]
    public async Task The_status_shows_why_a_command_was_not_run()
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\n");
        await _host.DoAsync("start", "a.service");
        _host.Children.Print("/a", $"{Executor.FailureMark}EXEC spawning /a: cannot execute /a: no such file\n");
        await _host.ExitAsync("/a", 203);
        Assert.Contains("status=203/EXEC): cannot execute /a: no such file\n", await StatusAsync(), StringComparison.Ordinal);

        await _host.DoAsync("start", "a.service");
        await _host.ExitAsync("/a", 203);
        Assert.DoesNotContain(") cannot", await StatusAsync(), StringComparison.Ordinal);
        Assert.DoesNotContain("CGroup:", await StatusAsync(), StringComparison.Ordinal); // nothing runs

        async Task<string> StatusAsync() => (await _host.DoAsync(new UnitdRequest { Verb = "status", Names = ["a.service"] })).Text;
    }

    [Theory]
    [InlineData("User=nosuch", "user nosuch does not exist")]
    [InlineData("Group=nosuch", "group nosuch does not exist")]
    public async Task A_missing_user_is_named(string setting, string reason)
    {
        _host.Write("a.service", $"[Service]\nExecStart=/a\n{setting}\n");
        await _host.DoAsync("start", "a.service");

        Assert.Equal(reason, _host.Children.Find("/a").Spec.Refusal?.What);
    }

    [Theory]
    [InlineData("", true, true)]
    [InlineData("!", false, true)]
    [InlineData("+", false, false)]
    public async Task A_prefix_runs_a_command_without_the_user_or_also_without_the_sandbox(string prefix, bool hasUser, bool hasSandbox)
    {
        _host.Write("a.service", $"[Service]\nUser=65534\nNoNewPrivileges=yes\nLoadCredential=key:/key\nExecStart={prefix}/a\n");
        await _host.DoAsync("start", "a.service");

        var spec = _host.Children.Find("/a").Spec;
        Assert.Equal((hasUser, hasSandbox), (spec.User is not null, spec.Sandbox is { HasNoNewPrivileges: true }));

        // The other commands of the service still read the credential.
        Assert.Equal(65534u, Assert.Single(spec.Credentials).User);
    }

    [Fact]
    public async Task A_service_whose_process_cannot_be_created_fails_and_can_start_later()
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\n");
        _host.Children.IsFull = true;
        await _host.DoAsync("start", "a.service");
        Assert.Equal("failed/failed", await _host.StatesAsync("a.service"));
        Assert.Equal("resources", await _host.ShowAsync("a.service", "Result"));
        Assert.Contains(await _host.JournalAsync("a.service"), line => line.StartsWith("a.service: Failed to run 'start' task: ", StringComparison.Ordinal));

        _host.Children.IsFull = false;
        await _host.DoAsync("start", "a.service");

        Assert.Equal("active/running", await _host.StatesAsync("a.service"));
    }

    // systemd.kill(5), KillMode=process: a remaining process is logged after the stop, and again when the service starts beside it.
    [Fact]
    public async Task A_process_that_survives_a_stop_is_logged()
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\nKillMode=process\nSendSIGKILL=no\n");
        await _host.DoAsync("start", "a.service");
        _host.Children.Fork("/a", "/left");
        await _host.DoAsync("stop", "a.service");
        await _host.DieAsync("/a", Signals.Terminate);
        Assert.Equal("inactive/dead", await _host.StatesAsync("a.service"));
        Assert.Contains("remains running after unit stopped.", (await _host.JournalAsync("a.service"))[^2], StringComparison.Ordinal);

        await _host.DoAsync("start", "a.service");

        Assert.Contains(await _host.JournalAsync("a.service"), line => line.Contains("Found left-over process", StringComparison.Ordinal));
    }

    // KillMode=control-group: the service is inactive after all its processes have ended.
    [Fact]
    public async Task A_stop_waits_for_the_children_of_the_main_process()
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\n");
        await _host.DoAsync("start", "a.service");
        _host.Children.Fork("/a", "/child");
        await _host.DoAsync("stop", "a.service");
        await _host.DieAsync("/a", Signals.Terminate);
        Assert.StartsWith("deactivating/", await _host.StatesAsync("a.service"), StringComparison.Ordinal);

        await _host.DieAsync("/child", Signals.Terminate);

        Assert.Equal("inactive/dead", await _host.StatesAsync("a.service"));
    }

    // The kernel reuses the numbers of processes.
    [Fact]
    public async Task A_process_with_a_reused_number_belongs_to_its_new_service()
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\n");
        _host.Write("b.service", "[Service]\nExecStart=/b\n");
        await _host.DoAsync("start", "a.service", "b.service");
        int number = _host.Children.Find("/a").Pid;
        await _host.ExitAsync("/a");
        _host.Children.Fork("/b", "/child", number);
        await _host.DoAsync("stop", "b.service");
        await _host.DieAsync("/b", Signals.Terminate);

        await _host.DieAsync("/child", Signals.Terminate);

        Assert.Equal("inactive/dead", await _host.StatesAsync("b.service"));
    }

    [Fact]
    public async Task A_changed_file_applies_from_the_next_start_on()
    {
        _host.Write("a.service", "[Service]\nExecStart=/old\n");
        await _host.DoAsync("start", "a.service");
        _host.Write("a.service", "[Service]\nExecStart=/new\n");
        Assert.Contains("changed on disk", (await _host.DoAsync("start", "a.service")).Error, StringComparison.Ordinal);

        await _host.DoAsync("daemon-reload");
        Assert.Equal("", (await _host.DoAsync("start", "a.service")).Error);
        await _host.ExitAsync("/old");
        await _host.DoAsync("start", "a.service");

        Assert.Equal(["/old", "/new"], _host.Children.TakeLog());
    }

    [Fact]
    public async Task A_changed_file_of_an_inactive_service_is_shown_at_once()
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\nRestartSec=1\n");
        await _host.DoAsync("start", "a.service");
        _host.Write("a.service", "[Service]\nExecStart=/a\nRestartSec=2\n");
        await _host.DoAsync("daemon-reload");
        Assert.Equal("1s", await _host.ShowAsync("a.service", "RestartUSec"));
        await _host.ExitAsync("/a");

        _host.Write("a.service", "[Service]\nExecStart=/a\nRestartSec=3\n");
        await _host.DoAsync("daemon-reload");

        Assert.Equal("3s", await _host.ShowAsync("a.service", "RestartUSec"));
    }

    // systemd.kill(5): RestartKillSignal= applies only to a restart.
    [Fact]
    public async Task A_stop_after_a_restart_uses_the_normal_signal()
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\nRestartKillSignal=SIGUSR1\nKillSignal=SIGINT\n");
        await _host.DoAsync("start", "a.service");
        await _host.DoAsync("restart", "a.service");
        await _host.DieAsync("/a", Signals.Terminate);
        await _host.DoAsync("stop", "a.service");

        Assert.Equal(["/a", "10 /a", "18 /a", "/a", "2 /a", "18 /a"], _host.Children.TakeLog());
    }

    // Its own restart is over when it runs again.
    [Fact]
    public async Task A_service_that_came_back_by_itself_is_ended_by_its_usual_signal()
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\nRestart=always\nRestartKillSignal=SIGUSR1\nRuntimeMaxSec=10\n");
        await _host.DoAsync("start", "a.service");
        await _host.ExitAsync("/a");
        await _host.PassAsync(TimeSpan.FromSeconds(1));
        Assert.Equal("active/running", await _host.StatesAsync("a.service"));
        _host.Children.TakeLog();

        await _host.PassAsync(TimeSpan.FromSeconds(10));

        Assert.Equal(["15 /a", "18 /a"], _host.Children.TakeLog());
    }

    // The output of a service is logged before the message about its end, even if its last line is incomplete.
    [Fact]
    public async Task The_output_of_each_run_is_in_the_journal()
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\n");
        for (int life = 1; life <= 2; life++)
        {
            await _host.DoAsync("start", "a.service");
            _host.Children.Print("/a", $"line {life}\nlast words {life}");
            await _host.ExitAsync("/a");

            Assert.Equal([$"line {life}", $"last words {life}", "a.service: Deactivated successfully."], (await _host.JournalAsync("a.service"))[^3..]);
        }
    }

    [Fact]
    public async Task A_line_is_the_main_processs_also_while_another_command_runs()
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\nExecReload=/reload\n");
        await _host.DoAsync("start", "a.service");
        await _host.DoAsync("reload", "a.service");
        _host.Children.Print("/a", "line\n");
        await _host.ExitAsync("/reload");

        var lines = await _host.AskAsync(supervisor => supervisor.JournalOf(supervisor.Units.Find("a.service")!).ReadLast(100, JournalFilter.Everything).Lines);
        Assert.Equal(_host.Children.Find("/a").Pid, Assert.Single(lines, line => line.Text == "line").Pid);
    }

    // systemd.exec(5), "Process Exit Codes", defines the names.
    [Theory]
    [InlineData("/a", 3, 0, "Main process exited, code=exited, status=3/NOTIMPLEMENTED|Failed with result 'exit-code'.")]
    [InlineData("/a", 0, Signals.Kill, "Main process exited, code=killed, status=9/KILL|Failed with result 'signal'.")]
    [InlineData("/a", 0, Signals.Terminate, "Deactivated successfully.")]
    [InlineData("/post", 1, 0, "Control process exited, code=exited, status=1/FAILURE|Failed with result 'exit-code'.")]
    public async Task The_journal_shows_how_a_service_ended(string command, int status, int signal, string lines)
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\nExecStopPost=/post\n");
        await _host.DoAsync("start", "a.service");
        int before = (await _host.JournalAsync("a.service")).Length;

        foreach (string ending in (string[])["/a", "/post"])
        {
            await (ending != command ? _host.ExitAsync(ending) : signal > 0 ? _host.DieAsync(ending, signal) : _host.ExitAsync(ending, status));
        }

        Assert.Equal(lines.Split('|').Select(line => $"a.service: {line}"), (await _host.JournalAsync("a.service"))[before..]);
    }

    [Fact]
    public async Task Each_step_of_a_start_is_shown_with_its_time()
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\nExecStartPre=/pre\n");
        await _host.DoAsync("start", "a.service");
        await _host.PassAsync(TimeSpan.FromSeconds(1));
        await _host.ExitAsync("/pre");

        foreach (var (step, second) in ((string, int)[])[("Condition", 5), ("Assert", 5), ("InactiveExit", 5), ("ActiveEnter", 6), ("StateChange", 6)])
        {
            Assert.Equal($"Fri 2026-01-02 03:04:0{second} UTC", await _host.ShowAsync("a.service", $"{step}Timestamp"));
        }
    }

    [Fact]
    public async Task Each_command_is_shown_with_its_last_result()
    {
        _host.Write("a.service", "[Service]\nExecStartPre=-/pre\nExecStart=/a\n");
        for (int life = 1; life <= 2; life++)
        {
            await _host.DoAsync("start", "a.service");
            int pre = _host.Children.Find("/pre").Pid;
            Assert.Equal("0", await _host.ShowAsync("a.service", "ExecMainPID"));
            await _host.ExitAsync("/pre", life);
            int main = _host.Children.Find("/a").Pid;

            Assert.EndsWith($"; pid={pre} ; code=exited ; status={life} }}", await _host.ShowAsync("a.service", "ExecStartPre"), StringComparison.Ordinal);
            Assert.EndsWith($"; stop_time=[n/a] ; pid={main} ; code=(null) ; status=0/0 }}", await _host.ShowAsync("a.service", "ExecStart"), StringComparison.Ordinal);
            Assert.Equal($"{main}", await _host.ShowAsync("a.service", "ExecMainPID"));
            await _host.ExitAsync("/a", 1);
            Assert.EndsWith($"; pid={main} ; code=exited ; status=1 }}", await _host.ShowAsync("a.service", "ExecStart"), StringComparison.Ordinal);
            Assert.Equal(("1", "1"), (await _host.ShowAsync("a.service", "ExecMainCode"), await _host.ShowAsync("a.service", "ExecMainStatus")));
        }
    }

    [Fact]
    public async Task A_state_that_cannot_be_written_is_written_when_the_disk_has_space()
    {
        string file = _host["state/run/a.service.json"];
        _host.Write("a.service", "[Service]\nExecStart=/a\n");
        Directory.CreateDirectory(file);
        await _host.DoAsync("start", "a.service");
        Assert.Single(_host.Log);
        await _host.PassAsync(TimeSpan.FromSeconds(3));
        Assert.Single(_host.Log);

        Directory.Delete(file);
        await _host.PassAsync(TimeSpan.FromSeconds(1));

        Assert.True(File.Exists(file));
        Assert.Equal("the states of all units are written again", _host.Log[^1]);
    }

    [Theory]
    [InlineData("a.timer", "[Timer]\nOnActiveSec=10")]
    [InlineData("a.service", "[Service]\nExecStart=/a\nRestart=always\nRestartSec=10")]
    public async Task An_unloaded_unit_has_no_pending_timer(string name, string text)
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\n");
        await _host.LoadAsync(name, text);
        await _host.DoAsync("start", name);
        if (name == "a.service")
        {
            await _host.ExitAsync("/a");
        }

        await _host.DoAsync("unload", name);

        _host.AssertNothingIsAwaited();
        _host.Children.TakeLog();
        await _host.PassAsync(TimeSpan.FromSeconds(20));
        Assert.Empty(_host.Children.TakeLog());
    }

    [Fact]
    public async Task An_unload_resets_the_failure_of_a_unit()
    {
        await _host.LoadAsync("a.service", "[Service]\nExecStart=/a\n");
        await _host.DoAsync("start", "a.service");
        await _host.ExitAsync("/a", 1);
        Assert.Single(Directory.GetFiles(_host["state/run"], "a.service*"));

        await _host.DoAsync("unload", "a.service");

        Assert.Empty(Directory.GetFiles(_host["state/run"], "a.service*"));
    }

    [Fact]
    public async Task A_start_does_not_cut_an_unload_short()
    {
        await _host.LoadAsync("a.service", "[Service]\nExecStart=/a\n");
        await _host.DoAsync("start", "a.service");
        var unloading = _host.DoAsync("unload", "a.service");
        await _host.UntilAsync("a.service", "deactivating/stop-sigterm");

        var start = await _host.BeginAsync("start", "a.service");

        Assert.Equal((1, false), (start.ExitCode, unloading.IsCompleted));
        await _host.DieAsync("/a", Signals.Terminate);
        await unloading;
    }

    [Fact]
    public async Task An_unloaded_unit_is_stopped_and_removed()
    {
        await _host.LoadAsync("a.service", "[Service]\nExecStart=/a\n");
        await _host.DoAsync("start", "a.service");

        var unloading = _host.DoAsync("unload", "a.service");
        await _host.UntilAsync("a.service", "deactivating/stop-sigterm");
        Assert.False(unloading.IsCompleted);
        await _host.DieAsync("/a", Signals.Terminate);
        await unloading;

        Assert.Equal(5, (await _host.DoAsync("start", "a.service")).ExitCode);
        Assert.Empty((await _host.DoAsync("loaded")).Texts);
        Assert.Empty(Directory.GetFiles(_host["state/run"], "a.service*"));

        // A later unit with the same name is a new unit, so clients are notified.
        long before = (await _host.DoAsync("states")).Generation;
        await _host.LoadAsync("a.service", "[Service]\nExecStart=/a\n");
        await _host.StatesAsync("a.service");
        Assert.True((await _host.DoAsync("states")).Generation > before);
    }
}
