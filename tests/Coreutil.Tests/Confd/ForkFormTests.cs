using System.Net.Sockets;
using System.Text;
using Coreutil.Confd;
using Coreutil.Confd.Resources;
using Coreutil.Confd.Settings;
using Coreutil.Confd.Watching;

namespace Coreutil.Tests.Confd;

/// <summary>The settings of the fork abtreece/confd that depend on time, or on a confd that keeps running.</summary>
public sealed class ForkFormTests : IDisposable
{
    private readonly Workshop _workshop = new() { IsForkForm = true };
    private readonly ScriptedBackend _backend = new();
    private readonly SteppedTime _time = new();
    private readonly CancellationTokenSource _stopping = new();

    public void Dispose()
    {
        _workshop.Dispose();
        _backend.Dispose();
        _stopping.Dispose();
    }

    // The fork drops such a reload, and the program then keeps its old settings.
    [Fact]
    public async Task A_reload_within_its_least_interval_runs_when_the_interval_is_over()
    {
        string lines = $"reload_cmd = \"cat {{{{.dest}}}} >> {_workshop["reloads"]}\"\nmin_reload_interval = \"1m\"\ndebounce = \"0s\"";
        var resource = _workshop.Resource("a", "{{getv \"/k\" \"0\"}}", lines);
        var session = new WatchSession([resource], _backend, _workshop.Batch(_backend, time: _time), null, _workshop, _time, () => { });
        var running = session.RunAsync(_stopping.Token, CancellationToken.None);
        await _workshop.UntilLoggedAsync("has been updated");

        _backend.Set("/k", "1");
        await _time.UntilAwaitedAsync(TimeSpan.FromMinutes(1));
        Assert.Equal(("1", "0"), (_workshop.Read("a"), _workshop.Read("reloads")));
        _time.Advance(TimeSpan.FromMinutes(1));

        await _workshop.UntilAsync("reloads", text => text == "01");
        await _stopping.CancelAsync();
        await running;
    }

    [Fact]
    public async Task A_watch_follows_the_backend_of_each_resource_and_reports_to_the_watchdog()
    {
        using var manager = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
        manager.Bind(new UnixDomainSocketEndPoint(_workshop["notify"]));
        File.WriteAllText(_workshop["keys"], "k: 1");
        _workshop.Resource("a", "{{getv \"/k\"}}");
        _workshop.Resource("b", "{{getv \"/k\"}}", $"[backend]\nbackend = \"file\"\nfile = [\"{_workshop["keys"]}\"]");
        var settings = _workshop.Settings with
        {
            Backend = "env",
            IsWatching = true,
            WatchdogInterval = TimeSpan.FromMilliseconds(20),
            Environment = _workshop.Settings.Environment.Add("K", "variable").Add("NOTIFY_SOCKET", _workshop["notify"]),
        };
        using var processor = new ConfdProcessor(settings, _workshop, TimeProvider.System);

        // A notice blocks while the manager's queue is full, so confd must not start on the thread that reads them.
        var running = Task.Run(() => processor.RunAsync(_stopping.Token), TestContext.Current.CancellationToken);
        byte[] state = new byte[64];
        int length;
        do
        {
            length = await manager.ReceiveAsync(state, _stopping.Token).AsTask().Soon();
        }
        while (Encoding.UTF8.GetString(state, 0, length) != "WATCHDOG=1");
        manager.Close();
        await _workshop.UntilAsync("b", text => text == "1");
        File.WriteAllText(_workshop["keys"], "k: 2");

        await _workshop.UntilAsync("b", text => text == "2");
        await _workshop.UntilAsync("a", text => text == "variable");
        await _stopping.CancelAsync();
        Assert.Equal(0, await running.Soon());
    }

    [Fact]
    public async Task A_silent_backend_fails_after_the_backend_timeout()
    {
        using var silent = new TcpListener(System.Net.IPAddress.Loopback, 0);
        silent.Start();
        _workshop.Resource("a", "");
        var settings = _workshop.Settings with
        {
            Backend = "redis",
            Nodes = [$"{silent.LocalEndpoint}"],
            IsOneTime = true,
            BackendTimeout = TimeSpan.FromSeconds(3),
        };
        using var processor = new ConfdProcessor(settings, _workshop, _time);

        var running = processor.RunAsync(_stopping.Token);
        await _time.PassAsync(TimeSpan.FromSeconds(3));

        Assert.Equal(1, await running.Soon());
        Assert.EndsWith("did not answer within the backend-timeout 3s", _workshop.Log.Last(), StringComparison.Ordinal);
    }

    [Fact]
    public void Each_time_of_a_resource_sets_its_own_setting()
    {
        var resource = _workshop.Resource(
            "a", "", "debounce = '1s'\nmin_reload_interval = '2s'\ncheck_cmd_timeout = '3s'\nreload_cmd_timeout = '0s'\ntimeout = '9s'");

        Assert.Equal(
            (WaitTimes.Parse("1s"), TimeSpan.FromSeconds(2), TimeSpan.FromSeconds(3), TimeSpan.MaxValue),
            (resource.Wait, resource.LeastReloadInterval, resource.CheckTimeout, resource.ReloadTimeout));
    }

    [Theory]
    [InlineData("json", "{\"a\": [1]}", "{\"a\": [1]")]
    [InlineData("json", "1", "1 2")]
    [InlineData("json", "null", "")]
    [InlineData("yaml", "a: [1]\n---\nb: 2", "a: [1")]
    [InlineData("yml", "", "a: b: c")]
    [InlineData("toml", "a = 1", "a = ")]
    public void A_rendered_text_must_have_its_output_format(string format, string good, string bad)
    {
        var resource = _workshop.Resource("a", "", $"output_format = \"{format}\"");

        OutputFormats.Check(resource, Encoding.UTF8.GetBytes(good));
        var refusal = Assert.Throws<ConfdException>(() => OutputFormats.Check(resource, Encoding.UTF8.GetBytes(bad)));

        Assert.StartsWith($"{resource.Path}: the rendered text is no valid {format}: ", refusal.Message, StringComparison.Ordinal);
    }
}
