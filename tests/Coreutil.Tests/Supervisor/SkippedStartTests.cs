using Coreutil.Supervisor.Supervision;

namespace Coreutil.Tests.Supervisor;

// systemd.service(5), ExecCondition=.
public sealed class SkippedStartTests : IAsyncLifetime
{
    private readonly SupervisedHost _host = new();

    public async ValueTask InitializeAsync()
    {
        _host.Write("a.service", "[Service]\nExecCondition=/condition\nExecStart=/a\n");
        _host.Write("a.timer", "[Timer]\nOnActiveSec=1d\n");
        await _host.BootAsync();
    }

    public ValueTask DisposeAsync() => _host.DisposeAsync();

    // Observed on systemd 252. The timer keeps the service in memory.
    [Fact]
    public async Task A_reload_keeps_the_result_of_an_inactive_service()
    {
        await _host.DoAsync("start", "a.timer");
        await StartAsync(condition: 1);

        Assert.Equal(0, (await _host.DoAsync("daemon-reload")).ExitCode);

        Assert.Equal("exec-condition", await _host.ShowAsync("a.service", "Result"));
    }

    [Fact]
    public async Task A_skip_is_known_until_the_next_start()
    {
        Assert.True((await StartAsync(condition: 1)).WasSkipped);
        Assert.False((await StartAsync(condition: 0)).WasSkipped);
    }

    private async Task<UnitRow> StartAsync(int condition)
    {
        await _host.DoAsync("start", "a.service");
        await _host.ExitAsync("/condition", condition);
        return await _host.AskAsync(supervisor => UnitRow.Of(supervisor.Units.Find("a.service"), "a.service"));
    }
}
