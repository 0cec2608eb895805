using Coreutil.Confd;
using Coreutil.Confd.Backends;
using Coreutil.Confd.Resources;
using Coreutil.Confd.Settings;
using Coreutil.Confd.Watching;

namespace Coreutil.Tests.Confd.Watching;

public sealed class WatchSessionTests : IDisposable
{
    /// <summary>The pause after a run, in which further changes are collected.</summary>
    private static readonly TimeSpan _gathering = TimeSpan.FromMilliseconds(100);
    private readonly Workshop _workshop = new();
    private readonly SteppedTime _time = new();
    private readonly CancellationTokenSource _stopping = new();

    public void Dispose()
    {
        _workshop.Dispose();
        _stopping.Dispose();
    }

    // confd.md §4: upstream confd lost changes that arrived while it was busy.
    [Fact]
    public async Task A_change_during_a_slow_reload_is_rendered_after_it()
    {
        using var backend = new ScriptedBackend();
        backend.Set("/k", "1");
        var session = Start(backend, null, _workshop.Resource("a", "{{getv \"/k\"}}", $"reload_cmd = \"echo r >> {_workshop["reloads"]}; sleep 0.3\""));

        await _workshop.UntilAsync("reloads", text => text.Length > 0);
        backend.Set("/k", "2");
        await _workshop.UntilAsync("a", text => text == "2");

        await EndAsync(session);
    }

    // Ten reloads at most by default, and two with a wait setting.
    [Theory]
    [InlineData(null, 10)]
    [InlineData("300ms:10s", 2)]
    public async Task A_burst_converges_with_few_reloads(string? wait, int mostReloads)
    {
        using var backend = new ScriptedBackend();
        backend.Set("/k", "0");
        var session = Start(backend, wait, _workshop.Resource("a", "{{getv \"/k\"}}", $"reload_cmd = \"echo r >> {_workshop["reloads"]}\""));
        await _workshop.UntilAsync("reloads", text => text.Length > 0);

        for (int i = 1; i <= 300; i++)
        {
            backend.Set("/k", $"{i}");
        }

        await _workshop.UntilAsync("a", text => text == "300");
        await EndAsync(session);
        Assert.InRange(_workshop.Read("reloads").Count(c => c == 'r'), 2, mostReloads);
    }

    // Neither an invalid resource nor a broken watch stops the others.
    [Fact]
    public async Task An_unexpected_exception_is_logged_and_the_watch_restarts()
    {
        using var backend = new ScriptedBackend { FailuresToCome = 1 };
        var session = StartStepped(backend, null, _workshop.Resource("a", "{{nope}}"), _workshop.Resource("b", "1"));

        await _time.PassAsync(TimeSpan.FromSeconds(1));
        await _workshop.UntilAsync("b", text => text == "1");

        Assert.Contains("watch of /: an unexpected fault", _workshop.Log);
        await EndAsync(session);
    }

    [Fact]
    public async Task A_failed_reload_is_retried_without_a_change()
    {
        using var backend = new ScriptedBackend();
        var session = StartStepped(
            backend, null, _workshop.Resource("a", "1", $"reload_cmd = \"test -e {_workshop["tried"]} && echo r > {_workshop["done"]}; touch {_workshop["tried"]}; test -e {_workshop["done"]}\""));

        await _time.PassAsync(_gathering);
        await _time.PassAsync(TimeSpan.FromSeconds(1));
        await _workshop.UntilAsync("done", text => text == "r\n");

        await EndAsync(session);
    }

    [Fact]
    public async Task A_failed_resource_is_retried_after_growing_pauses()
    {
        using var backend = new ScriptedBackend();
        var session = StartStepped(backend, null, _workshop.Resource("a", "{{getv \"/k\"}}"));

        foreach (int seconds in (int[])[1, 2, 4, 8, 16, 32, 60])
        {
            await _time.PassAsync(_gathering);
            await _time.PassAsync(TimeSpan.FromSeconds(seconds));
        }

        await _time.PassAsync(_gathering);
        backend.SetSilently("/k", "1");
        await _time.PassAsync(TimeSpan.FromSeconds(60));
        await _workshop.UntilAsync("a", text => text == "1");
        await EndAsync(session);
    }

    // Only failures make the pause longer. Otherwise the first failure after a day of changes would be retried only after a minute.
    [Fact]
    public async Task A_success_resets_the_pause_before_a_retry()
    {
        using var backend = new ScriptedBackend();
        var session = StartStepped(backend, null, _workshop.Resource("a", "{{getv \"/k\"}}"));
        for (int round = 0; round < 3; round++)
        {
            await _time.PassAsync(_gathering);
            await _time.PassAsync(TimeSpan.FromSeconds(1));
            await _time.PassAsync(_gathering);
            await _time.UntilAwaitedAsync(TimeSpan.FromSeconds(2));
            backend.Set("/k", $"{round}");
            await _workshop.UntilAsync("a", text => text == $"{round}");
            await _time.PassAsync(_gathering);
            backend.Remove("/k");
        }

        await EndAsync(session);
    }

    [Fact]
    public async Task A_broken_watch_is_retried_after_growing_pauses_until_it_reports_a_change()
    {
        using var backend = new ScriptedBackend { FailuresToCome = 8 };
        backend.Set("/k", "1");
        var session = StartStepped(backend, null, _workshop.Resource("a", "{{getv \"/k\"}}"));

        foreach (int seconds in (int[])[1, 2, 4, 8, 16, 32, 60, 60])
        {
            await _time.PassAsync(TimeSpan.FromSeconds(seconds));
        }

        await _workshop.UntilAsync("a", text => text == "1");
        await _time.PassAsync(_gathering);
        backend.Break();
        backend.SetSilently("/k", "2");
        await _time.PassAsync(TimeSpan.FromSeconds(1));
        await _workshop.UntilAsync("a", text => text == "2");
        await EndAsync(session);
    }

    [Fact]
    public async Task An_outage_of_a_watch_is_logged_and_renders_nothing()
    {
        using var backend = new ScriptedBackend();
        var session = StartStepped(backend, null, _workshop.Resource("a", "{{getv \"/k\" \"0\"}}"));
        await _workshop.UntilAsync("a", text => text == "0");
        await _time.PassAsync(_gathering);

        backend.SetSilently("/k", "1");
        backend.Tell(new BackendChange(null, "the store is away"));
        await _workshop.UntilLoggedAsync("the store is away");
        await EndAsync(session);

        Assert.Equal("0", _workshop.Read("a"));
    }

    // A run starts when nothing has changed for the minimum wait, and at the latest when the maximum wait after the first change is over.
    [Fact]
    public async Task Changes_are_collected_until_the_minimum_or_the_maximum_wait_is_over()
    {
        using var backend = new ScriptedBackend();
        backend.Set("/k", "0");
        var session = StartStepped(backend, "1s:3s", _workshop.Resource("a", "{{getv \"/k\"}}"));
        await _workshop.UntilAsync("a", text => text == "0");

        backend.Set("/k", "1");
        await _time.PassAsync(TimeSpan.FromSeconds(1));
        await _workshop.UntilAsync("a", text => text == "1");

        for (int i = 2; i <= 4; i++)
        {
            backend.Set("/k", $"{i}");
            await _time.UntilAwaitedAsync(TimeSpan.FromSeconds(1));
            _time.Advance(TimeSpan.FromMilliseconds(900));
        }

        backend.Set("/k", "5");
        await _time.UntilAwaitedAsync(TimeSpan.FromMilliseconds(300));
        Assert.Equal("1", _workshop.Read("a"));
        _time.Advance(TimeSpan.FromMilliseconds(300));
        await _workshop.UntilAsync("a", text => text == "5");
        await EndAsync(session);
    }

    [Fact]
    public async Task A_change_runs_only_the_resources_that_read_its_key()
    {
        using var backend = new ScriptedBackend();
        var session = StartStepped(
            backend, null, _workshop.Resource("a", "{{getv \"/s/a\" \"0\"}}") with { Keys = ["/s/a", "/s/c"] }, _workshop.Resource("b", "{{getv \"/s/b\" \"0\"}}") with { Keys = ["/s/b", "/s/d"] });
        await _workshop.UntilAsync("a", text => text == "0");
        await _workshop.UntilAsync("b", text => text == "0");

        for (int i = 1; i <= 3; i++)
        {
            await _time.PassAsync(_gathering);
            backend.Set("/s/a", $"{i}");
            await _workshop.UntilAsync("a", text => text == $"{i}");
        }

        Assert.Equal(1, _workshop.Log.Count(line => line == $"Target config {_workshop["b"]} out of sync" || line == $"Target config {_workshop["b"]} in sync"));
        await EndAsync(session);
    }

    // The resources have a watch each, or share one. They have a group each, or share one.
    [Theory]
    [SlowTest]
    [InlineData(false, "")]
    [InlineData(true, "")]
    [InlineData(true, "true")]
    public async Task A_change_renders_only_the_affected_ones_of_1000_templates(bool shareWatch, string reload)
    {
        using var backend = new ScriptedBackend();
        var model = _workshop.Resource("a", "{{getv \"/s/7\" \"0\"}}", $"reload_cmd = \"{reload}\"");
        var ready = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var resources = Enumerable.Range(0, 1000).Select(i =>
        {
            File.WriteAllText(_workshop[$"{i}"], "0");
            return model with { Path = $"{i}.toml", Destination = _workshop[$"{i}"], Keys = shareWatch ? [$"/s/{i % 500}", "/s/common"] : [$"/s/{i % 500}"] };
        });
        var session = new WatchSession([.. resources], backend, _workshop.Batch(backend), WaitTimes.Parse("0s"), _workshop, TimeProvider.System, ready.SetResult)
            .RunAsync(_stopping.Token, CancellationToken.None);
        await ready.Task;

        backend.Set("/s/unused", "1");
        backend.Set("/s/7", "1");
        await _workshop.UntilAsync("7", text => text == "1");
        await _workshop.UntilAsync("507", text => text == "1");
        await EndAsync(session);

        Assert.Equal(1000 + 2, _workshop.Log.Count(line => line.StartsWith("Compiling source template", StringComparison.Ordinal)));
    }

    // After an interruption a watch reports that any of its own keys may have changed.
    [Fact]
    public async Task A_restarted_watch_runs_only_its_own_resources()
    {
        using var backend = new ScriptedBackend();
        var session = StartStepped(
            backend, null, _workshop.Resource("a", "{{getv \"/x/k\" \"0\"}}") with { Keys = ["/x"] }, _workshop.Resource("b", "{{getv \"/y/k\" \"0\"}}") with { Keys = ["/y"] });
        await _workshop.UntilAsync("a", text => text == "0");
        await _workshop.UntilAsync("b", text => text == "0");
        backend.SetSilently("/y/k", "1");

        for (int i = 1; i <= 3; i++)
        {
            await _time.PassAsync(_gathering);
            backend.SetSilently("/x/k", $"{i}");
            backend.Tell(new BackendChange(Key: null), only: "/x");
            await _workshop.UntilAsync("a", text => text == $"{i}");
        }

        await EndAsync(session);
        Assert.Equal("0", _workshop.Read("b"));
    }

    [Fact]
    public async Task Every_key_of_a_resource_is_watched()
    {
        using var backend = new ScriptedBackend();
        var session = StartStepped(backend, null, _workshop.Resource("a", "{{getv \"/x/k\" \"0\"}}{{getv \"/y/k\" \"0\"}}") with { Keys = ["/x", "/y"] });
        await _workshop.UntilAsync("a", text => text == "00");

        foreach (var (key, expected) in ((string, string)[])[("/x/k", "10"), ("/y/k", "11")])
        {
            await _time.PassAsync(_gathering);
            backend.Set(key, "1");
            await _workshop.UntilAsync("a", text => text == expected);
        }

        await EndAsync(session);
    }

    [Fact]
    public async Task A_session_is_ready_once_when_each_group_has_run()
    {
        using var backend = new ScriptedBackend();
        int ready = 0;
        var session = new WatchSession(
            [_workshop.Resource("a", "{{getv \"/k\" \"0\"}}"), _workshop.Resource("b", "{{nope}}"), _workshop.Resource("c", "1", $"reload_cmd = \"while ! test -e {_workshop["go"]}; do sleep 0.01; done\"")],
            backend, _workshop.Batch(backend), null, _workshop, TimeProvider.System, () => Interlocked.Increment(ref ready));
        var running = session.RunAsync(_stopping.Token, CancellationToken.None);

        await _workshop.UntilAsync("a", text => text == "0");
        for (int i = 1; i <= 4; i++)
        {
            backend.Set("/k", $"{i}");
            await _workshop.UntilAsync("a", text => text == $"{i}");
        }

        Assert.Equal(0, Volatile.Read(ref ready));
        File.WriteAllText(_workshop["go"], "");
        await _workshop.UntilLoggedAsync($"Target config {_workshop["c"]} has been updated");
        backend.Set("/k", "5");
        await _workshop.UntilAsync("a", text => text == "5");

        await EndAsync(running);
        Assert.Equal(1, ready);
    }

    [Fact]
    public async Task A_session_without_resources_is_ready_at_once()
    {
        using var backend = new ScriptedBackend();
        int ready = 0;

        await EndAsync(new WatchSession([], backend, _workshop.Batch(backend), null, _workshop, _time, () => ready++).RunAsync(_stopping.Token, CancellationToken.None));

        Assert.Equal(1, ready);
    }

    [Fact]
    public async Task A_session_ends_after_the_active_run()
    {
        using var backend = new ScriptedBackend();
        var session = Start(
            backend, null, _workshop.Resource("a", "1", $"reload_cmd = \"touch {_workshop["begun"]}; while ! test -e {_workshop["go"]}; do sleep 0.01; done; echo r > {_workshop["done"]}\""));
        await _workshop.UntilAsync("begun", _ => File.Exists(_workshop["begun"]));

        await _stopping.CancelAsync();
        Assert.False(session.IsCompleted);
        File.WriteAllText(_workshop["go"], "");
        await session;

        Assert.Equal("r\n", _workshop.Read("done"));
    }

    [Fact]
    public async Task An_edited_template_is_rendered_without_a_change_of_keys()
    {
        using var backend = new ScriptedBackend();
        var resource = _workshop.Resource("a", "1");
        var session = new WatchSession([resource], backend, _workshop.Batch(backend), null, _workshop, TimeProvider.System, () => { });
        var running = session.RunAsync(_stopping.Token, CancellationToken.None);
        await _workshop.UntilAsync("a", text => text == "1");

        File.WriteAllText(resource.TemplatePath, "2");
        session.Touch();

        await _workshop.UntilAsync("a", text => text == "2");
        await EndAsync(running);
    }

    // confd applies edits of conf.d. An invalid edit changes nothing.
    [Fact]
    public async Task A_resource_added_to_conf_d_is_rendered_and_a_bad_one_stops_nothing()
    {
        _workshop.Resource("a", "{{getenv \"X\" \"1\"}}");
        using var processor = new ConfdProcessor(_workshop.Settings with { Backend = "env", IsWatching = true }, _workshop, TimeProvider.System);
        var running = processor.RunAsync(_stopping.Token);
        await _workshop.UntilAsync("a", text => text == "1");

        File.WriteAllText(_workshop["conf.d/bad.toml"], "[template");
        _workshop.Resource("b", "2");
        await _workshop.UntilAsync("b", text => text == "2");
        File.WriteAllText(_workshop["templates/a.tmpl"], "3");
        await _workshop.UntilAsync("a", text => text == "3");

        await _stopping.CancelAsync();
        Assert.Equal(0, await running);
    }

    // Two runs at the same time would reload a service twice at once. The reload of a waits half a second for the reload of b, which must not start in this
    // time.
    [Fact]
    public async Task A_reload_of_conf_d_begins_after_the_active_run()
    {
        _workshop.Resource("a", "1", $"reload_cmd = \"touch {_workshop["begun"]}; for i in $(seq 50); do test -e {_workshop["order"]} || sleep 0.01; done; echo a >> {_workshop["order"]}\"");
        using var processor = new ConfdProcessor(_workshop.Settings with { Backend = "env", IsWatching = true }, _workshop, TimeProvider.System);
        var running = processor.RunAsync(_stopping.Token);
        await _workshop.UntilAsync("begun", _ => File.Exists(_workshop["begun"]));

        _workshop.Resource("b", "2", $"reload_cmd = \"echo b >> {_workshop["order"]}\"");
        processor.Reload();
        await _workshop.UntilAsync("order", text => text.Length == 4);

        await _stopping.CancelAsync();
        await running;
        Assert.Equal("a\nb\n", _workshop.Read("order"));
    }

    // Without this, confd would continue to render resources that are no longer in conf.d.
    [Fact]
    public async Task A_resource_removed_from_conf_d_is_no_longer_rendered()
    {
        File.WriteAllText(_workshop["keys"], "k: 1");
        _workshop.Resource("a", "{{getv \"/k\"}}");
        _workshop.Resource("b", "{{getv \"/k\"}}");
        using var processor = new ConfdProcessor(_workshop.Settings with { Backend = "file", Files = [_workshop["keys"]], IsWatching = true }, _workshop, TimeProvider.System);
        var running = processor.RunAsync(_stopping.Token);
        await _workshop.UntilAsync("a", text => text == "1");
        await _workshop.UntilAsync("b", text => text == "1");

        File.Delete(_workshop["conf.d/a.toml"]);
        _workshop.Resource("c", "{{getv \"/k\"}}");
        await _workshop.UntilAsync("c", text => text == "1");
        for (int i = 2; i <= 4; i++)
        {
            File.WriteAllText(_workshop["keys"], $"k: {i}");
            await _workshop.UntilAsync("b", text => text == $"{i}");
        }

        await _stopping.CancelAsync();
        await running;
        Assert.Equal("1", _workshop.Read("a"));
    }

    private Task Start(ScriptedBackend backend, string? wait, params ResourceFile[] resources) =>
        new WatchSession(
            [.. resources], backend, _workshop.Batch(backend), wait is null ? null : WaitTimes.Parse(wait), _workshop, TimeProvider.System, () => { })
            .RunAsync(_stopping.Token, CancellationToken.None);

    private Task StartStepped(ScriptedBackend backend, string? wait, params ResourceFile[] resources) =>
        new WatchSession([.. resources], backend, _workshop.Batch(backend), wait is null ? null : WaitTimes.Parse(wait), _workshop, _time, () => { })
            .RunAsync(_stopping.Token, CancellationToken.None);

    private async Task EndAsync(Task session)
    {
        await _stopping.CancelAsync();
        await session;
    }
}
