namespace Coreutil.Tests.Supervisor.Jobs;

/// <summary>Reloads of services under a complete supervisor (systemd.service(5)).</summary>
public sealed class ReloadJobTests : IAsyncLifetime
{
    private readonly SupervisedHost _host = new();

    public async ValueTask InitializeAsync() => await _host.BootAsync();

    public ValueTask DisposeAsync() => _host.DisposeAsync();

    [Theory]
    [InlineData("", "1 /a")]
    [InlineData("ReloadSignal=SIGUSR2", "12 /a")]
    public async Task A_reload_by_signal_fails_without_an_answer_and_succeeds_with_one(string setting, string signal)
    {
        _host.Write("a.service", $"[Service]\nType=notify-reload\nExecStart=/a\n{setting}\n");
        await _host.DoAsync("start", "a.service");
        await _host.SayAsync("/a", "READY=1");

        var unanswered = _host.BeginAsync("reload", "a.service");
        await _host.UntilAsync("a.service", "reloading/reload-signal");
        await _host.PassAsync(TimeSpan.FromSeconds(90));
        Assert.NotEqual(0, (await unanswered).ExitCode);

        var answered = _host.BeginAsync("reload", "a.service");
        await _host.UntilAsync("a.service", "reloading/reload-signal");
        await _host.SayAsync("/a", $"RELOADING=1\nMONOTONIC_USEC={long.MaxValue}");
        Assert.Equal("reloading/reload-notify", await _host.StatesAsync("a.service"));
        await _host.SayAsync("/a", "READY=1");

        Assert.Equal(0, (await answered).ExitCode);
        Assert.Equal(["/a", signal, "18 /a", signal, "18 /a"], _host.Children.TakeLog());
    }

    [Fact]
    public async Task A_command_that_was_added_after_the_start_is_no_way_to_reload()
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\n");
        await _host.DoAsync("start", "a.service");
        _host.Write("a.service", "[Service]\nExecStart=/a\nExecReload=/reload\n");
        await _host.DoAsync("daemon-reload");

        Assert.NotEqual(0, (await _host.DoAsync("reload", "a.service")).ExitCode);

        Assert.Equal("active/running", await _host.StatesAsync("a.service"));
    }
}
