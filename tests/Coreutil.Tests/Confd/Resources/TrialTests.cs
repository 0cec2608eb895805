using Coreutil.Confd.Resources;
using Coreutil.Core.Files;

namespace Coreutil.Tests.Confd.Resources;

/// <summary>A check_cmd without {{.src}} sees only installed files. The one here reads <c>etc/*</c>, and refuses the word "bad".</summary>
public sealed class TrialTests : IDisposable
{
    private const string Refusal = "Config check failed: exit status 1";
    private readonly Workshop _workshop = new();
    private readonly ScriptedBackend _backend = new();

    public TrialTests() => Directory.CreateDirectory(_workshop["etc"]);

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private string Check => $"echo >> {_workshop["checks"]}; ! grep -qs bad {_workshop["etc"]}/*";

    private string Reload => $"cat {_workshop["etc"]}/* >> {_workshop["reloads"]}; ! grep -qs bad {_workshop["etc"]}/*";

    private string EndlessCheck => $"grep -q new {_workshop["etc/a"]} && echo >> {_workshop["trying"]} && sleep 1000";

    private string[] Names => [.. Directory.GetFileSystemEntries(_workshop["etc"]).Select(path => Path.GetFileName(path)).Order()];

    public void Dispose()
    {
        _workshop.Dispose();
        _backend.Dispose();
    }

    [Fact]
    public async Task A_good_file_follows_a_bad_one_and_ends_the_due_reload_and_the_failure()
    {
        var batch = _workshop.Batch(_backend, _workshop.Settings with { StatusFile = _workshop["status"] });
        await batch.RunAsync([Resource("a", "bad,")], Cancel);

        var result = await batch.RunAsync([Resource("a", "good,")], Cancel);
        string status = _workshop.Read("status");
        await batch.RunAsync([Resource("a", "good,")], Cancel);

        Assert.Empty(result.Failures);
        Assert.Equal("bad,good,", _workshop.Read("reloads"));
        Assert.Equal(["a"], Names);
        Assert.Matches("(?s)\"runs\": 2,\\s+\"updates\": 2,\\s+\"failures\": 0,.*\"error\": null.*\"error\": null", status);
    }

    [Fact]
    public async Task A_reload_that_is_due_never_sees_a_refused_file()
    {
        var batch = _workshop.Batch(_backend);
        await batch.RunAsync([Resource("a", "bad,")], Cancel);

        await batch.RunAsync([Resource("a", "also bad,")], Cancel);

        Assert.Equal("bad,bad,", _workshop.Read("reloads"));
    }

    [Fact]
    public async Task A_refused_file_gives_way_to_the_very_same_old_file_without_a_reload_or_a_backup()
    {
        Install("a", "bad");
        File.SetUnixFileMode(_workshop["etc/a"], UnixFileMode.UserRead | UnixFileMode.UserWrite);
        var before = FileStatus.Of(_workshop["etc/a"]);

        var result = await RunAsync(Resource("a", "also bad") with { Mode = "0666", Backups = 1 });

        Assert.Equal(Refusal, Assert.Single(result.Failures).Message);
        Assert.Equal(("bad", "", before), (_workshop.Read("etc/a"), _workshop.Read("reloads"), FileStatus.Of(_workshop["etc/a"])));
        Assert.Equal(["a"], Names);
    }

    [Fact]
    public async Task A_refused_file_is_removed_if_there_was_none()
    {
        Install("other", "bad");

        Assert.Single((await RunAsync(Resource("a", "good"))).Failures);
        Assert.Equal(["other"], Names);
    }

    [Theory]
    [InlineData("other", false)]
    [InlineData("other", true)]
    [InlineData("nowhere", false)]
    public async Task A_link_is_a_link_again_after_a_refusal(string target, bool isFollowed)
    {
        Install("other", "bad");
        File.CreateSymbolicLink(_workshop["etc/a"], target);

        Assert.Single((await RunAsync(Resource("a", "also bad") with { FollowsLinks = isFollowed })).Failures);
        Assert.Equal((target, "bad"), (new FileInfo(_workshop["etc/a"]).LinkTarget, _workshop.Read("etc/other")));
        Assert.Equal(["a", "other"], Names);
    }

    [Fact]
    public async Task The_backup_after_a_pass_is_the_old_file()
    {
        Install("a", "bad");

        await RunAsync(Resource("a", "good") with { Backups = 1, ReloadCommand = "" });

        Assert.Equal(("good", "bad"), (_workshop.Read("etc/a"), _workshop.Read("etc/a.1")));
    }

    [Theory]
    [InlineData("good", "", 1)]
    [InlineData("bad", " {{.src}}", 1)]
    [InlineData("bad", " {{index . \"src\"}}", 1)]
    [InlineData("bad", " '{{.scr}}'; false", 1)]
    [InlineData("bad", "", 2)]
    public async Task Only_a_failed_check_without_the_source_runs_again(string installed, string more, int checks)
    {
        Install("a", installed);

        await RunAsync(Resource("a", "new") with { CheckCommand = Check + more });

        Assert.Equal(checks, _workshop.Read("checks").Length);
    }

    [Theory]
    [InlineData("good", "good", "good,good,good", 0)]
    [InlineData("good", "also bad", "bad,bad,old", 3)]
    public async Task Files_that_pass_only_together_are_installed_together(string a, string b, string installed, int failures)
    {
        Install("a", "bad");
        Install("b", "bad");
        Install("c", "old");

        var result = await RunAsync(Resource("a", a), Resource("b", b), Resource("c", "good") with { ReloadCommand = "" });

        Assert.Equal(installed, string.Join(',', Names.Select(name => _workshop.Read($"etc/{name}"))));
        Assert.Equal((failures, failures == 0 ? "goodgoodgood" : ""), (result.Failures.Length, _workshop.Read("reloads")));
    }

    [Fact]
    public async Task A_bad_new_file_does_not_keep_a_good_one_out()
    {
        Install("a", "old,");
        Install("b", "bad");

        var result = await RunAsync(Resource("a", "bad"), Resource("b", "good"));

        Assert.Equal(_workshop["etc/a"], Assert.Single(result.Failures).Resource.Destination);
        Assert.Equal("old,good", _workshop.Read("reloads"));
    }

    [Fact]
    public async Task A_refusal_skips_the_later_resources_if_the_first_failure_ends_the_pass()
    {
        Install("a", "bad");

        var batch = _workshop.Batch(_backend, _workshop.Settings with { FailsFast = true });
        var result = await batch.RunAsync([Resource("a", "also bad"), Resource("b", "good")], Cancel);

        Assert.Equal((1, 1), (result.Failures.Length, result.Skipped.Length));
    }

    [Fact]
    public async Task A_check_that_takes_too_long_is_a_refusal()
    {
        Install("a", "old");

        var result = await RunAsync(
            Resource("a", "new") with { CheckCommand = "sleep 1000", CheckTimeout = TimeSpan.FromMilliseconds(50) });

        Assert.Equal("Config check failed: killed: it ran longer than 50ms", Assert.Single(result.Failures).Message);
        Assert.Equal(("old", ""), (_workshop.Read("etc/a"), _workshop.Read("reloads")));
    }

    [Fact]
    public async Task Another_confd_leaves_a_trial_alone_and_a_stop_puts_the_old_file_back()
    {
        using var stopping = new CancellationTokenSource();
        var running = await StartEndlessTrialAsync(_workshop.Batch(_backend), stopping.Token);

        var other = await RunAsync(Resource("a", "other"));
        Assert.StartsWith("another confd is checking", Assert.Single(other.Failures).Message, StringComparison.Ordinal);
        Assert.Equal("new", _workshop.Read("etc/a"));
        await stopping.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => running.Soon());
        Assert.Equal(("bad", ""), (_workshop.Read("etc/a"), _workshop.Read("reloads")));
        Assert.Equal(["a"], Names);
    }

    [Fact]
    public async Task The_reload_of_another_batch_waits_for_the_end_of_a_trial()
    {
        using var stopping = new CancellationTokenSource();
        var batch = _workshop.Batch(_backend);
        var running = await StartEndlessTrialAsync(batch, stopping.Token);
        Install("c", "");
        ResourceFile[] neighbours =
            [Resource("b", ",b") with { CheckCommand = "" }, Resource("c", "") with { CheckCommand = EndlessCheck }];

        var reloading = batch.RunAsync(neighbours, Cancel);
        await _workshop.UntilAsync("etc/b", text => text.Length > 0);
        await stopping.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => running.Soon());
        await reloading.Soon();

        Assert.Equal("bad,b", _workshop.Read("reloads"));
    }

    // The rows are the states after each step of a trial. The template fails, as it does while the backend is down.
    [Theory]
    [InlineData("old", "", null, "old")]
    [InlineData("old", "", "old", "old")]
    [InlineData("new", "", "old", "old")]
    [InlineData("new", "", null, "new")]
    [InlineData(null, "none", null, null)]
    [InlineData("new", "none", null, null)]
    public async Task The_next_confd_ends_a_trial_that_a_crash_has_left(string? installed, string mark, string? aside, string? left)
    {
        Install("a", installed);
        Install(".a.confd-try", mark);
        Install(".a.confd-old", aside);

        await RunAsync(Resource("a", "{{getv \"/none\"}}"));

        Assert.Equal(left is null ? [] : ["a"], Names);
        Assert.Equal((left ?? "", ""), (_workshop.Read("etc/a"), _workshop.Read("reloads")));
    }

    [Fact]
    public async Task An_interrupted_trial_is_undone_before_the_reload_of_an_earlier_resource()
    {
        Interrupt("b");

        await RunAsync(Resource("a", "a,") with { CheckCommand = "", ReloadCommand = Reload + " " }, Resource("b", "old"));

        Assert.Equal("a,old", _workshop.Read("reloads"));
    }

    [Fact]
    public async Task No_reload_runs_while_a_file_of_its_resources_is_on_trial_elsewhere()
    {
        using var trial = TrialFile.Begin(_workshop["etc/b"]);

        var result = await RunAsync(Resource("a", "a"), Resource("b", "b"));

        Assert.Equal("", _workshop.Read("reloads"));
        Assert.Contains(result.Failures, failure => failure.Message.StartsWith("the reload_cmd must wait", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_reload_after_a_pass_is_due_for_the_next_confd()
    {
        Install("a", "bad");
        var settings = _workshop.Settings with { RuntimeDirectory = _workshop["run"] };
        var resource = Resource("a", "good") with { ReloadCommand = $"test -e {_workshop["up"]} && {Reload}; test -e {_workshop["up"]}" };
        await _workshop.Batch(_backend, settings).RunAsync([resource], Cancel);
        File.WriteAllText(_workshop["up"], "");

        await _workshop.Batch(_backend, settings).RunAsync([resource], Cancel);

        Assert.Equal("good", _workshop.Read("reloads"));
    }

    [Fact]
    public async Task A_dry_run_neither_begins_nor_ends_a_trial()
    {
        Interrupt("a");

        await _workshop.Batch(_backend, _workshop.Settings with { IsDryRun = true }).RunAsync([Resource("a", "other")], Cancel);

        Assert.Equal(("new", ""), (_workshop.Read("etc/a"), _workshop.Read("checks")));
    }

    [Fact]
    public async Task A_planted_mark_in_a_shared_directory_is_not_believed()
    {
        File.SetUnixFileMode(_workshop["etc"], File.GetUnixFileMode(_workshop["etc"]) | UnixFileMode.StickyBit);
        Install("a", "good");
        Install(".a.confd-old", "planted");
        File.CreateSymbolicLink(_workshop["etc/.a.confd-try"], "a");

        await RunAsync(Resource("a", "{{getv \"/none\"}}"));

        Assert.Equal("good", _workshop.Read("etc/a"));
    }

    private async Task<Task<BatchResult>> StartEndlessTrialAsync(Batch batch, CancellationToken stopping)
    {
        Install("a", "bad");
        var running = batch.RunAsync([Resource("a", "new") with { CheckCommand = EndlessCheck, ReloadCommand = "" }], stopping);
        await _workshop.UntilAsync("trying", text => text.Length > 0);
        return running;
    }

    /// <summary>Leaves what a confd leaves that is killed while it checks "new" in the place of "old".</summary>
    private void Interrupt(string name)
    {
        Install(name, "old");
        using var trial = TrialFile.Begin(_workshop[$"etc/{name}"]);
        trial.Install("new"u8, FileModes.Default, FileOwner.Effective);
    }

    private void Install(string name, string? text)
    {
        if (text is not null)
        {
            File.WriteAllText(_workshop[$"etc/{name}"], text);
        }
    }

    private ResourceFile Resource(string name, string text) =>
        _workshop.Resource(name, text) with { Destination = _workshop[$"etc/{name}"], CheckCommand = Check, ReloadCommand = Reload };

    private Task<BatchResult> RunAsync(params ResourceFile[] resources) => _workshop.Batch(_backend).RunAsync(resources, Cancel).Soon();
}
