using Coreutil.Units;

namespace Coreutil.Tests.Supervisor.Jobs;

// fleetd(8), Services that come back.
public sealed class UnitEndsTests : IAsyncLifetime
{
    private const string Unit = "a.service";
    private const string Other = "d.target";
    private const string Service = "[Service]\nRestart=always\nExecStart=/a\n";
    private readonly SupervisedHost _host = new();

    public async ValueTask InitializeAsync() => await _host.BootAsync();

    public ValueTask DisposeAsync() => _host.DisposeAsync();

    [Theory]
    [InlineData("Requires", "stop d.target", EndCause.Dependency, EndCause.Stopped)]
    [InlineData("BindsTo", "stop d.target, start d.target", EndCause.Dependency, EndCause.None)]
    [InlineData("Requires", "stop a.service, stop d.target", EndCause.Stopped, EndCause.Stopped)]
    [InlineData("Requires", "stop d.target, stop a.service", EndCause.Stopped, EndCause.Stopped)]
    [InlineData("Conflicts", "start d.target", EndCause.Stopped, EndCause.None)]
    public async Task The_cause_of_a_stop_outlasts_the_supervisor(string setting, string commands, EndCause own, EndCause others)
    {
        _host.Write(Other, "[Unit]\nDescription=d\n");
        await _host.LoadAsync(Unit, $"[Unit]\n{setting}={Other}\n{Service}");
        await _host.DoAsync("start", Unit);
        foreach (string[] words in commands.Split(", ").Select(command => command.Split(' ')))
        {
            await _host.DoAsync(words[0], words[1]);
            if (await _host.ShowAsync(Unit, "ActiveState") == "deactivating")
            {
                await _host.ExitAsync("/a");
            }
        }

        await _host.ReplaceSupervisorAsync(isAsked: false);

        Assert.Equal((own, others), (await ReadAsync(Unit), await ReadAsync(Other)));
    }

    [Theory]
    [InlineData("#StartLimitBurst=5", EndCause.StartFailed)]
    [InlineData("StartLimitBurst = 5", EndCause.OwnLimit)]
    public async Task A_limit_in_a_drop_in_is_not_the_default_one(string line, EndCause cause)
    {
        _host.Write($"{Unit}.d/limit.conf", $"[Unit]\n{line}\n");
        await _host.LoadAsync(Unit, Service);
        await _host.DoAsync("start", Unit);
        for (int run = 0; run < 5; run++)
        {
            await _host.ExitAsync("/a", 1);
            await _host.PassAsync(TimeSpan.FromMilliseconds(100));
        }

        Assert.Equal(cause, await ReadAsync(Unit));
    }

    private async Task<EndCause> ReadAsync(string name) => (await _host.DoAsync("end", name)).End!.Cause;
}
