using Coreutil.Supervisor.Requests;
using Coreutil.Units;

namespace Coreutil.Tests.Supervisor.Jobs;

// unitd tells fleetd the same results of starts as systemd does in SystemdUnitManagerTests.
public sealed class StartResultTests : IAsyncLifetime
{
    private const string Unit = "a.service";
    private const string Oneshot = "[Service]\nType=oneshot\nExecStart=/a\n";
    private readonly SupervisedHost _host = new();

    public async ValueTask InitializeAsync() => await _host.BootAsync();

    public ValueTask DisposeAsync() => _host.DisposeAsync();

    [Theory]
    [InlineData(0, "inactive", StartResult.Done)]
    [InlineData(1, "failed", StartResult.Failed)]
    public async Task The_result_of_a_command_outlasts_the_supervisor_until_the_next_start(int status, string state, StartResult result)
    {
        await _host.LoadAsync(Unit, Oneshot);
        Assert.Equal(("inactive", StartResult.Pending), await ReadAsync());
        for (int run = 0; run < 2; run++)
        {
            await _host.DoAsync("start", Unit);
            Assert.Equal(("activating", StartResult.Pending), await ReadAsync());
            await _host.ExitAsync("/a", status);
            Assert.Equal((state, result), await ReadAsync());
            await _host.ReplaceSupervisorAsync(isAsked: run == 0);
            Assert.Equal((state, result), await ReadAsync());
        }

        await _host.DoAsync(new UnitdRequest { Verb = "stop", Names = [Unit], IsForgettingStart = true });
        Assert.Equal((state, StartResult.Pending), await ReadAsync());
    }

    [Fact]
    public async Task A_command_that_never_ran_because_of_its_dependency_has_failed()
    {
        await _host.LoadAsync("db.service", "[Service]\nType=oneshot\nExecStart=/db\n");
        await _host.LoadAsync(Unit, $"[Unit]\nRequires=db.service\nAfter=db.service\n{Oneshot}");
        await _host.DoAsync("start", Unit);
        Assert.Equal(("inactive", StartResult.Pending), await ReadAsync());

        await _host.ExitAsync("/db", 1);

        Assert.Equal(("inactive", StartResult.Failed), await ReadAsync());
    }

    [Theory]
    [InlineData("Condition", StartResult.Done)]
    [InlineData("Assert", StartResult.Failed)]
    public async Task An_unmet_condition_is_no_failure_but_an_unmet_assertion_is(string kind, StartResult result)
    {
        await _host.LoadAsync(Unit, $"[Unit]\n{kind}PathExists=/none\n{Oneshot}");
        await _host.DoAsync("start", Unit);

        Assert.Equal(("inactive", result), await ReadAsync());
    }

    [Fact]
    public async Task An_unloaded_unit_keeps_its_journal_but_not_its_result()
    {
        await _host.LoadAsync(Unit, Oneshot);
        await _host.DoAsync("start", Unit);
        await _host.ExitAsync("/a");
        await _host.DoAsync("unload", Unit);

        Assert.Equal(0, (await _host.DoAsync("journal", Unit)).ExitCode);
        Assert.Equal(1, (await _host.DoAsync("journal", "never.service")).ExitCode);
        await _host.LoadAsync(Unit, Oneshot);
        Assert.Equal(("inactive", StartResult.Pending), await ReadAsync());
    }

    private async Task<(string, StartResult?)> ReadAsync()
    {
        var row = Assert.Single((await _host.DoAsync("states", Unit)).Units);
        return (row.ActiveState, row.LastStart);
    }
}
