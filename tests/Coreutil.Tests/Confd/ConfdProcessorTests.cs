using System.Net.Sockets;
using System.Text;
using Coreutil.Confd;
using Coreutil.Confd.Settings;

namespace Coreutil.Tests.Confd;

public sealed class ConfdProcessorTests : IDisposable
{
    private static readonly TimeSpan _keyPoll = TimeSpan.FromMilliseconds(250);
    private readonly Workshop _workshop = new();
    private readonly SteppedTime _time = new();
    private readonly CancellationTokenSource _stopping = new();

    public void Dispose()
    {
        _workshop.Dispose();
        _stopping.Dispose();
    }

    [Theory]
    [InlineData("1", 0)]
    [InlineData("{{getv \"/none\"}}", 1)]
    [InlineData("{{nope}}", 1)]
    public async Task A_single_pass_runs_every_resource_and_fails_if_one_of_them_fails(string template, int exitCode)
    {
        _workshop.Resource("a", template);
        _workshop.Resource("b", "2");

        Assert.Equal(exitCode, await RunAsync(_workshop.Settings with { Backend = "env", IsOneTime = true }));
        Assert.Equal("2", _workshop.Read("b"));
    }

    [Theory]
    [InlineData("[template", "Cannot process template resource")]
    [InlineData("", "empty src template")]
    public async Task A_single_pass_does_nothing_if_a_resource_cannot_be_read(string toml, string complaint)
    {
        _workshop.Resource("a", "1");
        File.WriteAllText(_workshop["conf.d/b.toml"], toml);

        Assert.Equal(1, await RunAsync(_workshop.Settings with { Backend = "env", IsOneTime = true }));
        Assert.Equal("", _workshop.Read("a"));
        Assert.Contains(_workshop.Log, line => line.StartsWith(complaint, StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("old", true, 3)]
    [InlineData("new", true, 0)]
    [InlineData("old", false, 0)]
    public async Task The_exit_code_of_a_dry_run_with_diff_shows_whether_there_are_changes(string text, bool isShown, int exitCode)
    {
        File.WriteAllText(_workshop["a"], text);
        _workshop.Resource("a", "new");
        using var diff = new StringWriter();

        Assert.Equal(exitCode, await RunAsync(_workshop.Settings with { Backend = "env", IsOneTime = true, IsDryRun = true }, isShown ? diff : null));
    }

    [Fact]
    public async Task A_single_pass_waits_for_missing_keys_for_the_requested_time()
    {
        File.WriteAllText(_workshop["keys"], "x: 1");
        _workshop.Resource("a", "{{getv \"/k\"}}");
        _workshop.Resource("b", "{{getv \"/k\"}}");
        var settings = _workshop.Settings with { Backend = "file", Files = [_workshop["keys"]], IsOneTime = true, WaitForKeys = TimeSpan.FromSeconds(1) };

        var late = RunAsync(settings);
        for (int polls = 0; polls < 4; polls++)
        {
            Assert.False(late.IsCompleted);
            await _time.PassAsync(_keyPoll);
        }

        Assert.Equal(1, await late);

        var inTime = RunAsync(settings);
        await _time.PassAsync(_keyPoll);
        await _time.UntilAwaitedAsync(_keyPoll);
        File.WriteAllText(_workshop["keys"], "k: 1");
        _time.Advance(_keyPoll);
        Assert.Equal(0, await inTime);
        Assert.Equal(("1", "1"), (_workshop.Read("a"), _workshop.Read("b")));
    }

    [Fact]
    public async Task A_change_shown_during_the_wait_for_keys_still_sets_the_exit_code()
    {
        File.WriteAllText(_workshop["keys"], "x: 1");
        File.WriteAllText(_workshop["b"], "1");
        _workshop.Resource("a", "new");
        _workshop.Resource("b", "{{getv \"/k\"}}");
        using var diff = new StringWriter();

        var running = RunAsync(
            _workshop.Settings with { Backend = "file", Files = [_workshop["keys"]], IsOneTime = true, IsDryRun = true, WaitForKeys = TimeSpan.FromSeconds(1) }, diff);
        await _time.UntilAwaitedAsync(_keyPoll);
        File.WriteAllText(_workshop["keys"], "k: 1");
        _time.Advance(_keyPoll);

        Assert.Equal(3, await running);
        Assert.Equal(2, diff.ToString().Split("+new").Length);
    }

    [Fact]
    public async Task A_single_pass_waits_for_keys_although_another_resource_cannot_succeed()
    {
        File.WriteAllText(_workshop["keys"], "x: 1");
        _workshop.Resource("a", "{{getv \"/k\"}}");
        _workshop.Resource("b", "{{nope}}");

        var running = RunAsync(_workshop.Settings with { Backend = "file", Files = [_workshop["keys"]], IsOneTime = true, WaitForKeys = TimeSpan.FromSeconds(1) });
        await _time.UntilAwaitedAsync(_keyPoll);
        File.WriteAllText(_workshop["keys"], "k: 1");
        _time.Advance(_keyPoll);

        Assert.Equal(1, await running);
        Assert.Equal("1", _workshop.Read("a"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Confd_does_not_start_without_conf_d(bool isWatching)
    {
        Directory.Delete(_workshop["conf.d"]);

        Assert.Equal(1, await RunAsync(_workshop.Settings with { Backend = "env", IsWatching = isWatching }));

        Assert.Contains($"stat {_workshop["conf.d"]}: no such file or directory", _workshop.Log);
    }

    [Fact]
    public async Task A_single_pass_does_not_wait_if_no_key_can_fix_the_fault()
    {
        _workshop.Resource("a", "{{nope}}");

        Assert.Equal(1, await RunAsync(_workshop.Settings with { Backend = "env", IsOneTime = true, WaitForKeys = TimeSpan.FromHours(1) }));
    }

    // Each pass reads conf.d and the templates again.
    [Fact]
    public async Task A_pass_runs_after_the_interval_or_on_request()
    {
        _workshop.Resource("a", "1");
        using var processor = new ConfdProcessor(_workshop.Settings with { Backend = "env", Interval = TimeSpan.FromMinutes(10) }, _workshop, _time);
        var running = processor.RunAsync(_stopping.Token);
        for (int pass = 2; pass <= 3; pass++)
        {
            await _time.UntilAwaitedAsync(TimeSpan.FromMinutes(10));
            _workshop.Resource("a", $"{pass}");
            _time.Advance(TimeSpan.FromMinutes(10));
            await _workshop.UntilAsync("a", text => text == $"{pass}");
        }

        _workshop.Resource("b", "4");
        processor.Reload();
        await _workshop.UntilAsync("b", text => text == "4");

        await _stopping.CancelAsync();
        Assert.Equal(0, await running);
        Assert.Equal("Captured termination. Exiting...", _workshop.Log.Last());
    }

    // sd_notify(3): confd sends READY=1 once, after it has tried every resource.
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Confd_notifies_the_service_manager_when_it_is_ready(bool isWatching)
    {
        _workshop.Resource("a", "1");
        using var manager = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
        manager.Bind(new UnixDomainSocketEndPoint(_workshop["notify"]));
        var settings = _workshop.Settings;
        using var processor = new ConfdProcessor(
            settings with { Backend = "env", IsWatching = isWatching, Environment = settings.Environment.Add("NOTIFY_SOCKET", _workshop["notify"]) }, _workshop, _time);
        var running = processor.RunAsync(_stopping.Token);

        byte[] notice = new byte[100];
        int length = await manager.ReceiveAsync(notice).WaitAsync(TimeSpan.FromMinutes(1));
        Assert.Equal(("READY=1", "1"), (Encoding.UTF8.GetString(notice, 0, length), _workshop.Read("a")));

        await _stopping.CancelAsync();
        Assert.Equal(0, await running);
        Assert.Equal(0, manager.Available);
    }

    [Fact]
    public async Task A_temporarily_missing_directory_does_not_end_confd()
    {
        _workshop.Resource("a", "1");
        using var processor = new ConfdProcessor(_workshop.Settings with { Backend = "env", Interval = TimeSpan.FromMinutes(10) }, _workshop, _time);
        var running = processor.RunAsync(_stopping.Token);
        await _time.UntilAwaitedAsync(TimeSpan.FromMinutes(10));
        Directory.Move(_workshop["conf.d"], _workshop["away"]);
        _time.Advance(TimeSpan.FromMinutes(10));
        await _time.UntilAwaitedAsync(TimeSpan.FromMinutes(10));

        Directory.Move(_workshop["away"], _workshop["conf.d"]);
        _workshop.Resource("a", "2");
        _time.Advance(TimeSpan.FromMinutes(10));
        await _workshop.UntilAsync("a", text => text == "2");

        await _stopping.CancelAsync();
        Assert.Equal(0, await running);
    }

    [Fact]
    public async Task An_unknown_backend_is_a_fault_of_the_configuration()
    {
        Assert.Equal(1, await RunAsync(_workshop.Settings with { Backend = "zookeeper" }));
        Assert.Equal(1, await RunAsync(_workshop.Settings with { Backend = "nope" }));

        const string Backends = "etcd, etcdv3, consul, redis, vault, ssm, env and file";
        Assert.Contains($"backend zookeeper is not supported by this confd; it has {Backends}", _workshop.Log);
        Assert.Contains("Invalid backend", _workshop.Log);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_metrics_file_forgets_a_removed_resource_and_ends_with_confd(bool isWatching)
    {
        File.WriteAllText(_workshop["keys"], "x: 1");
        _workshop.Resource("a", "{{getv \"/none\"}}");
        var settings = _workshop.Settings with
        {
            Backend = "file",
            Files = [_workshop["keys"]],
            IsWatching = isWatching,
            MetricsFile = _workshop["metrics"],
        };
        using var processor = new ConfdProcessor(settings, _workshop, TimeProvider.System);
        var running = processor.RunAsync(_stopping.Token);
        await _workshop.UntilAsync("metrics", text => text.Contains($"failing{{dest=\"{_workshop["a"]}\"}} 1", StringComparison.Ordinal));

        File.Delete(_workshop["conf.d/a.toml"]);
        processor.Reload();

        await _workshop.UntilAsync("metrics", text => text.Length > 0 && !text.Contains("dest=", StringComparison.Ordinal));
        await _stopping.CancelAsync();
        Assert.Equal((0, false), (await running, File.Exists(_workshop["metrics"])));
    }

    private async Task<int> RunAsync(ConfdSettings settings, TextWriter? diff = null)
    {
        using var processor = new ConfdProcessor(settings, _workshop, _time, diff);
        return await processor.RunAsync(_stopping.Token).WaitAsync(TimeSpan.FromMinutes(1));
    }
}
