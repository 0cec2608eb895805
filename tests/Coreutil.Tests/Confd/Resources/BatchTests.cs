using Coreutil.Confd.Resources;
using Microsoft.Extensions.Logging;

namespace Coreutil.Tests.Confd.Resources;

public sealed class BatchTests : IDisposable
{
    private readonly Workshop _workshop = new();
    private readonly ScriptedBackend _backend = new();

    public void Dispose()
    {
        _workshop.Dispose();
        _backend.Dispose();
    }

    // A batch runs the same reload_cmd only once.
    [Fact]
    public async Task One_reload_serves_all_resources_that_share_it()
    {
        string reload = $"reload_cmd = \"echo r >> {_workshop["reloads"]}\"";
        var batch = _workshop.Batch(_backend);

        await batch.RunAsync([_workshop.Resource("a", "1", reload), _workshop.Resource("b", "2"), _workshop.Resource("c", "3", reload)], Cancel);

        Assert.Equal("r\n", _workshop.Read("reloads"));
        Assert.Equal("123", _workshop.Read("a") + _workshop.Read("b") + _workshop.Read("c"));
    }

    // A failed reload is repeated, although the file is already up to date.
    [Fact]
    public async Task A_failed_reload_stays_due()
    {
        string reload = $"reload_cmd = \"test -e {_workshop["ok"]} && echo r >> {_workshop["reloads"]}\"";
        var resource = _workshop.Resource("a", "1", reload);
        var batch = _workshop.Batch(_backend);

        var first = await batch.RunAsync([resource], Cancel);
        File.WriteAllText(_workshop["ok"], "");
        var second = await batch.RunAsync([resource], Cancel);
        await batch.RunAsync([resource], Cancel);

        Assert.Equal("exit status 1", Assert.Single(first.Failures).Message);
        Assert.Empty(second.Failures);
        Assert.Equal("r\n", _workshop.Read("reloads"));
    }

    // confd was stopped after it had replaced the file. The next confd finds the file up to date.
    [Fact]
    public async Task An_interrupted_reload_is_run_by_the_next_confd()
    {
        var settings = _workshop.Settings with { RuntimeDirectory = _workshop["run"] };
        var resource = _workshop.Resource("a", "1", $"reload_cmd = \"test -e {_workshop["ok"]} && echo r >> {_workshop["reloads"]} || sleep 100\"");
        using var ending = new CancellationTokenSource();
        var first = _workshop.Batch(_backend, settings).RunAsync([resource], ending.Token);
        await _workshop.UntilLoggedAsync("sleep 100");
        await ending.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => first);

        File.WriteAllText(_workshop["ok"], "");
        for (int life = 0; life < 2; life++)
        {
            Assert.Empty((await _workshop.Batch(_backend, settings).RunAsync([resource], Cancel)).Failures);
        }

        Assert.Equal("r\n", _workshop.Read("reloads"));
        Assert.Empty(Directory.GetFiles(_workshop["run"]));
    }

    // The file is up to date at the second run, but the service has not loaded it yet.
    [Fact]
    public async Task A_reload_that_fails_repeatedly_stays_a_failure()
    {
        var resource = _workshop.Resource("a", "1", "reload_cmd = \"false\"");
        var batch = _workshop.Batch(_backend);

        for (int attempt = 1; attempt <= 3; attempt++)
        {
            Assert.Same(resource, Assert.Single((await batch.RunAsync([resource], Cancel)).Failures).Resource);
        }
    }

    // The reload belongs to all these resources, so all of them are tried again.
    [Fact]
    public async Task A_failed_reload_is_a_failure_of_all_resources_that_share_it()
    {
        const string Reload = "reload_cmd = \"false\"";

        var result = await _workshop.Batch(_backend).RunAsync(
            [_workshop.Resource("a", "1", Reload), _workshop.Resource("b", "{{nope}}"), _workshop.Resource("c", "1", Reload), _workshop.Resource("d", "{{nope}}")], Cancel);

        Assert.Equal(["a", "b", "c", "d"], result.Failures.Select(failure => Path.GetFileNameWithoutExtension(failure.Resource.Path)).Order(StringComparer.Ordinal));
    }

    [Fact]
    public async Task A_resource_that_fails_does_not_stop_the_next()
    {
        var result = await _workshop.Batch(_backend).RunAsync([_workshop.Resource("a", "{{getv \"/none\"}}"), _workshop.Resource("b", "2")], Cancel);

        Assert.True(Assert.Single(result.Failures).MayPass, "a missing key may appear later");
        Assert.Equal("2", _workshop.Read("b"));
    }

    [Fact]
    public async Task Each_update_of_a_file_is_logged_once()
    {
        var batch = _workshop.Batch(_backend);

        await batch.RunAsync([_workshop.Resource("a", "1"), _workshop.Resource("b", "2"), _workshop.Resource("c", "3", "reload_cmd = \"true\"")], Cancel);
        await batch.RunAsync([_workshop.Resource("a", "1")], Cancel);

        Assert.Equal(
            ((string[])["a", "b", "c"]).Select(name => $"Target config {_workshop[name]} has been updated"),
            _workshop.Log.Where(line => line.EndsWith("has been updated", StringComparison.Ordinal)));
    }

    [Theory]
    [InlineData("check_cmd = \"false\"", "", "")]
    [InlineData("check_cmd = \"grep -q new {{.src}}\"", "new", "r\n")]
    public async Task A_file_that_fails_its_check_is_not_installed_and_causes_no_reload(string check, string text, string reloads)
    {
        var result = await _workshop.Batch(_backend).RunAsync([_workshop.Resource("a", "new", $"{check}\nreload_cmd = \"echo r >> {_workshop["reloads"]}\"")], Cancel);

        Assert.Equal((text, reloads), (_workshop.Read("a"), _workshop.Read("reloads")));
        Assert.Equal(text.Length == 0 ? ["Config check failed: exit status 1"] : [], result.Failures.Select(failure => failure.Message));
    }

    [Theory]
    [InlineData("(json `{\"v\": 1.10}`).v", "1.1", "the field \"v\"")]
    [InlineData("(fromJson `{\"v\": [{\"w\": 1}, 1000000]}`).v", "[map[w:1] 1e+06]", "the field \"v\"")]
    [InlineData("jsonArray `[1e3]`", "[1000]", "a text")]
    [InlineData("jsonArray `[80, -1.5, \"1.10\"]`", "[80 -1.5 1.10]", null)]
    public async Task A_number_of_JSON_that_is_printed_in_another_way_is_named_once(string action, string text, string? place)
    {
        var batch = _workshop.Batch(_backend);
        var resource = _workshop.Resource("a", "{{" + action + "}}");
        _workshop.LeastLevel = LogLevel.Warning;

        await batch.RunAsync([resource], Cancel);
        await batch.RunAsync([resource], Cancel);

        Assert.Equal(text, _workshop.Read("a"));
        Assert.Equal(
            place is null ? [] : [$"{resource.TemplatePath}: a number in {place}"],
            _workshop.Log.Select(line => line.Split(" of JSON")[0]));
    }

    [Fact]
    public async Task Without_commands_only_the_files_are_written()
    {
        var settings = _workshop.Settings with { IsSyncOnly = true };

        var result = await _workshop.Batch(_backend, settings).RunAsync(
            [_workshop.Resource("a", "new", $"check_cmd = \"false\"\nreload_cmd = \"echo r >> {_workshop["reloads"]}\"")], Cancel);

        Assert.Empty(result.Failures);
        Assert.Equal(("new", ""), (_workshop.Read("a"), _workshop.Read("reloads")));
    }

    // A difference of the owner or the mode is repaired like a difference of the text.
    [Theory]
    [InlineData("mode = \"0600\"", "has mode -rw-r--r-- should be -rw-------")]
    [InlineData("uid = 12", "has UID 0 should be 12")]
    [InlineData("gid = 13", "has GID 0 should be 13")]
    public async Task A_difference_of_mode_or_owner_is_repaired_once(string lines, string difference)
    {
        Assert.SkipUnless(FileOwner.Effective == new FileOwner(0, 0), "only root can change the owner of a file");
        var batch = _workshop.Batch(_backend);
        await batch.RunAsync([_workshop.Resource("a", "1", "mode = \"0644\"")], Cancel);

        await batch.RunAsync([_workshop.Resource("a", "1", lines)], Cancel);
        await batch.RunAsync([_workshop.Resource("a", "1", lines)], Cancel);

        Assert.Single(_workshop.Log, line => line == $"{_workshop["a"]} {difference}");
    }

    [Fact]
    public async Task A_file_keeps_its_mode_if_none_is_set()
    {
        const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        File.WriteAllText(_workshop["a"], "old");
        File.SetUnixFileMode(_workshop["a"], Private);

        await _workshop.Batch(_backend).RunAsync([_workshop.Resource("a", "new"), _workshop.Resource("b", "new")], Cancel);

        Assert.Equal((Private, FileModes.Default), (File.GetUnixFileMode(_workshop["a"]), File.GetUnixFileMode(_workshop["b"])));
    }

    [Fact]
    public async Task A_link_is_followed_to_its_end()
    {
        File.WriteAllText(_workshop["target"], "old");
        File.CreateSymbolicLink(_workshop["middle"], _workshop["target"]);
        File.CreateSymbolicLink(_workshop["a"], _workshop["middle"]);

        await _workshop.Batch(_backend).RunAsync([_workshop.Resource("a", "new", "follow_symlinks = true")], Cancel);

        Assert.Equal("new", _workshop.Read("target"));
        Assert.Equal(_workshop["target"], new FileInfo(_workshop["middle"]).LinkTarget);
    }

    // Containers mount single files. A rename cannot replace a mount point.
    [Fact]
    public async Task A_file_that_is_a_mount_point_is_updated_in_place()
    {
        string file = _workshop["a"];
        File.WriteAllText(file, "a longer old text");
        Assert.SkipUnless(await RunAsync($"mount --bind {file} {file}") is null, "mount is not permitted");
        try
        {
            var batch = _workshop.Batch(_backend);
            foreach (string text in (string[])["1", "2", "2"])
            {
                Assert.Empty((await batch.RunAsync([_workshop.Resource("a", text, "mode = \"0600\"")], Cancel)).Failures);
                Assert.Equal((text, UnixFileMode.UserRead | UnixFileMode.UserWrite), (_workshop.Read("a"), File.GetUnixFileMode(file)));
            }

            Assert.Equal(2, _workshop.Log.Count(line => line == "Rename failed - target is likely a mount. Trying to write instead"));
            Assert.Single(_workshop.Log, line => line == $"Target config {file} in sync");

            foreach (var (text, left) in ((string, string)[])[("refused", "2"), ("good", "good")])
            {
                await batch.RunAsync([_workshop.Resource("a", text, $"check_cmd = \"grep -q good {file}\"")], Cancel);
                Assert.Equal(left, _workshop.Read("a"));
                Assert.Empty(Directory.GetFiles(_workshop[""], ".a*"));
            }
        }
        finally
        {
            await RunAsync($"umount -l {file}");
        }

        async Task<string?> RunAsync(string command) =>
            (await ShellCommand.RunAsync(command, _workshop.Settings.Environment.SetItem("PATH", "/usr/sbin:/usr/bin:/sbin:/bin"), null, TimeProvider.System, CancellationToken.None)).Failure;
    }

    // A command that exceeds its time limit is killed with all its child processes.
    [Theory]
    [InlineData("reload_cmd", "300ms", 3600, "")]
    [InlineData("reload_cmd", "", 0.3, "")]
    [InlineData("check_cmd", "300ms", 3600, "Config check failed: ")]
    public async Task A_command_that_takes_too_long_is_killed_with_its_children(string command, string own, double general, string complaint)
    {
        var resource = _workshop.Resource(
            "a", "1", $"{command} = \"sleep 1000 & echo $! > {_workshop["child"]}; wait\"\n{(own.Length > 0 ? $"timeout = \"{own}\"" : "")}");

        var result = await _workshop.Batch(_backend, _workshop.Settings with { CommandTimeout = TimeSpan.FromSeconds(general) }).RunAsync([resource], Cancel).Soon();

        Assert.Equal($"{complaint}killed: it ran longer than 300ms", Assert.Single(result.Failures).Message);
        await ChildProcess.EndsAsync(_workshop.Read("child"));
    }

    // The output contains the reason of the failure. It must be visible even if only errors are logged.
    [Theory]
    [InlineData("check_cmd", "Config check failed: exit status 1")]
    [InlineData("reload_cmd", "exit status 1")]
    public async Task The_output_of_a_failed_command_is_an_error(string command, string failure)
    {
        _workshop.LeastLevel = LogLevel.Error;

        await _workshop.Batch(_backend).RunAsync(
            [_workshop.Resource("a", "1", $"{command} = \"echo fine\""), _workshop.Resource("b", "1", $"{command} = \"echo why; false\"")], Cancel);

        Assert.Equal(["\"why\\n\"", failure], _workshop.Log);
    }

    // If confd stops a command because confd itself stops, this is no failure of the command and must not be logged as one.
    [Fact]
    public async Task A_command_ends_with_confd()
    {
        using var stopping = new CancellationTokenSource();
        var running = ShellCommand.RunAsync($"echo $$ > {_workshop["child"]}; exec sleep 1000", _workshop.Settings.Environment, null, TimeProvider.System, stopping.Token);
        await _workshop.UntilAsync("child", text => text.EndsWith('\n'));

        await stopping.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => running.Soon());
        await ChildProcess.EndsAsync(_workshop.Read("child"));
    }

    // The output is written to one line of the log, so its length is limited.
    [Fact]
    public async Task The_beginning_of_a_long_output_is_kept() => Assert.Equal(
        1 << 20,
        (await ShellCommand.RunAsync("head -c 3000000 /dev/zero", _workshop.Settings.Environment, null, TimeProvider.System, Cancel)).Output.Length);

    [Fact]
    public async Task The_longest_timeout_applies_to_a_shared_reload()
    {
        const string Reload = "reload_cmd = \"sleep 0.1\"\ntimeout = ";

        var result = await _workshop.Batch(_backend).RunAsync(
            [_workshop.Resource("a", "1", Reload + "\"1ms\""), _workshop.Resource("b", "1", Reload + "\"1h\""), _workshop.Resource("c", "1", Reload + "\"2ms\"")], Cancel);

        Assert.Empty(result.Failures);
    }

    [Fact]
    public async Task A_dry_run_makes_no_directory()
    {
        var resource = _workshop.Resource("a", "new", "create_dest_dirs = true") with { Destination = _workshop["deep/er/a"] };

        var result = await _workshop.Batch(_backend, _workshop.Settings with { IsDryRun = true }).RunAsync([resource], Cancel);

        Assert.True(result.HasPending);
        Assert.False(Directory.Exists(_workshop["deep"]));
    }

    // Upstream confd logs this line for every file, whether it differs or not.
    [Fact]
    public async Task A_dry_run_logs_for_each_file_that_it_will_not_be_modified()
    {
        File.WriteAllText(_workshop["a"], "same");

        var result = await _workshop.Batch(_backend, _workshop.Settings with { IsDryRun = true }).RunAsync([_workshop.Resource("a", "same"), _workshop.Resource("b", "new")], Cancel);

        Assert.True(result.HasPending);
        Assert.Equal(
            ((string[])["a", "b"]).Select(name => $"Noop mode enabled. {_workshop[name]} will not be modified"),
            _workshop.Log.Where(line => line.StartsWith("Noop", StringComparison.Ordinal)));
        Assert.False(File.Exists(_workshop["b"]));
    }

    [Fact]
    public async Task A_diff_shows_the_changes_and_modifies_nothing()
    {
        File.WriteAllText(_workshop["a"], "old\n");
        var diff = new StringWriter();

        var result = await _workshop.Batch(_backend, _workshop.Settings with { IsDryRun = true }, diff).RunAsync([_workshop.Resource("a", "new\n")], Cancel);

        Assert.True(result.HasPending);
        Assert.Equal($"--- {_workshop["a"]}\n+++ {_workshop["a"]}\n@@ -1 +1 @@\n-old\n+new\n", diff.ToString());
        Assert.Equal("old\n", _workshop.Read("a"));
    }

    [Fact]
    public async Task Directories_are_created_and_old_versions_kept_on_request()
    {
        const string Lines = "create_dest_dirs = true\nbackup = 2";
        var batch = _workshop.Batch(_backend);
        foreach (string text in (string[])["1", "2", "3", "4"])
        {
            var resource = _workshop.Resource("a", text, Lines) with { Destination = _workshop["deep/er/a"] };
            Assert.Empty((await batch.RunAsync([resource], Cancel)).Failures);
        }

        Assert.Equal(["4", "3", "2"], [_workshop.Read("deep/er/a"), _workshop.Read("deep/er/a.1"), _workshop.Read("deep/er/a.2")]);
        Assert.Equal(3, Directory.GetFiles(_workshop["deep/er"]).Length);
    }

    // confd.md §3: upstream confd replaces the link. follow_symlinks writes to its target.
    [Theory]
    [InlineData("", true)]
    [InlineData("follow_symlinks = true", false)]
    public async Task A_link_is_replaced_or_followed(string lines, bool isReplaced)
    {
        File.WriteAllText(_workshop["target"], "old");
        File.CreateSymbolicLink(_workshop["a"], _workshop["target"]);

        await _workshop.Batch(_backend).RunAsync([_workshop.Resource("a", "new", lines)], Cancel);

        Assert.Equal("new", _workshop.Read("a"));
        Assert.Equal(isReplaced ? "old" : "new", _workshop.Read("target"));
    }

    [Fact]
    public async Task The_status_file_shows_the_state_of_each_resource()
    {
        var settings = _workshop.Settings with { StatusFile = _workshop["status"] };

        await _workshop.Batch(_backend, settings).RunAsync(
            [_workshop.Resource("a", "1"), _workshop.Resource("b", "{{nope}}"), _workshop.Resource("c", "1", "reload_cmd = \"exit 3\"")], Cancel);

        string status = _workshop.Read("status");
        Assert.Contains("\"updates\": 1", status, StringComparison.Ordinal);
        Assert.Contains("function \\u0022nope\\u0022 not defined", status, StringComparison.Ordinal);
        Assert.Contains("\"error\": \"exit status 3\"", status, StringComparison.Ordinal);
    }

    // A command may ignore SIGTERM. Then it is killed with its child processes.
    [Fact]
    public async Task A_command_that_ignores_SIGTERM_is_killed_with_its_children()
    {
        var time = new SteppedTime();
        var running = ShellCommand.RunAsync(
            $"trap '' TERM; sleep 1000 & echo $! > {_workshop["child"]}; wait", _workshop.Settings.Environment, TimeSpan.FromHours(1), time, Cancel);
        await _workshop.UntilAsync("child", text => text.EndsWith('\n'));

        await time.PassAsync(TimeSpan.FromHours(1));
        await time.PassAsync(TimeSpan.FromSeconds(2));
        await ChildProcess.EndsAsync(_workshop.Read("child"));
        while (!running.IsCompleted)
        {
            time.Advance(TimeSpan.FromMilliseconds(50));
            await Task.Delay(1, Cancel);
        }

        Assert.Equal("killed: it ran longer than 1h0m0s", (await running).Failure);
    }

    [Theory]
    [InlineData("echo a; echo b >&2", "a\nb\n", null)]
    [InlineData("exit 3", "", "exit status 3")]
    [InlineData("kill -9 $$", "", "signal: killed")]
    [InlineData("kill -PIPE $$", "", "signal: broken pipe")] // confd itself ignores this signal
    [InlineData("cat; echo $X", "x\n", null)]
    public async Task A_command_returns_its_output_and_its_exit_status(string command, string output, string? failure) => Assert.Equal(
        new CommandResult(output, failure),
        await ShellCommand.RunAsync(command, _workshop.Settings.Environment.Add("X", "x"), null, TimeProvider.System, Cancel));

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;
}
