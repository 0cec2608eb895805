using Coreutil.Fleet.Api;
using Coreutil.Fleetctl.Commands;
using Coreutil.Fleetctl.Following;
using Coreutil.Fleetctl.Lists;

namespace Coreutil.Tests.Applets.Fleetctl;

public sealed class ListOutputTests
{
    private readonly FakeFleetApi _api = new();
    private readonly Screen _screen = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Json_has_numbers_objects_and_null()
    {
        var request = new ListCommand.Request("unit,machine,restarts,reason,unit", IsFull: true, HasNoLegend: false) { IsJson = true };
        await ListUnitsCommand.RunAsync(_api, _screen.Context, request, Cancel);
        _api.Add("a.service", "launched", "[Unit]\nDescription=x\n");
        await ListUnitsCommand.RunAsync(_api, _screen.Context, request, Cancel);
        await ListMachinesCommand.RunAsync(_api, _screen.Context, request with { Fields = "metadata" }, Cancel);

        Assert.Equal(
            $$$"""
            []
            [{"unit":"a.service","machine":"{{{FakeFleetApi.MachineId}}}","restarts":0,"reason":null}]
            [{"metadata":{"disk":"ssd","region":"eu"}}]

            """,
            _screen.Output);
    }

    [Theory]
    [InlineData(true, true, "a\nb\nb\n")]
    [InlineData(false, false, "a\n\nb\n\n\nb\n")]
    [InlineData(false, true, "^a\n^b\n^^b\n")]
    public async Task A_watch_prints_changes_and_outlives_a_failure(bool isJson, bool isTerminal, string output)
    {
        using var stop = new CancellationTokenSource();
        var rounds = new Queue<string?>(["a", "a", "b", null, null, "b"]);
        var watching = ListWatch.RunAsync(_screen.Context with { OutTerminal = isTerminal ? new(80, false) : null }, isJson, async (context, _) =>
        {
            await context.Out.WriteLineAsync(rounds.Dequeue() ?? throw new IOException());
            return 0;
        }, stop.Token);
        for (int round = 0; round < 5; round++)
        {
            await _screen.Time.PassAsync(Observation.Pause);
        }

        await _screen.Time.UntilAwaitedAsync(Observation.Pause);
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(watching.Soon);
        Assert.Equal(output, _screen.Output.Replace("\e[H\e[J", "^", StringComparison.Ordinal));
        Assert.Equal("Unable to read the list, trying again: the connection to fleetd broke\n", _screen.Error);
    }

    [Fact]
    public async Task A_watch_ends_if_its_first_round_fails_or_gets_no_answer()
    {
        Assert.Equal(1, await ListWatch.RunAsync(_screen.Context, isJson: false, (_, _) => Task.FromResult(1), Cancel).Soon());

        var watching = ListWatch.RunAsync(_screen.Context, isJson: false, (_, limit) => new TaskCompletionSource<int>().Task.WaitAsync(limit), Cancel);
        await _screen.Time.PassAsync(Observation.Patience);
        await Assert.ThrowsAsync<FleetApiException>(watching.Soon);
    }
}
