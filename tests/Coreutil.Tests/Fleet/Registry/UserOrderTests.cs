using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;
using static Coreutil.Tests.Fleet.SketchedCluster;

namespace Coreutil.Tests.Fleet.Registry;

// fleetctl(1): the marks that a user's start, stop and unload leave.
public sealed class UserOrderTests
{
    private readonly SketchedCluster _fleet = new();

    [Theory]
    [InlineData(TargetState.Loaded, true)]
    [InlineData(TargetState.Inactive, false)]
    [InlineData(TargetState.Launched, false)]
    public async Task A_stop_holds_until_the_unit_gets_another_state(TargetState next, bool holds)
    {
        await OrderAsync("db", TargetState.Launched, Text("db"));
        await OrderAsync("db", TargetState.Loaded);

        await OrderAsync("db", next);

        Assert.Equal(holds, _fleet.Written.Jobs["db.service"].StopId is not null);
    }

    [Theory]
    [InlineData(TargetState.Launched, false)]
    [InlineData(TargetState.Loaded, true)]
    public async Task Only_the_start_of_a_new_unit_ends_the_stops_of_all_that_it_needs(TargetState target, bool holds)
    {
        await OrderAsync("db", TargetState.Launched, Text("db"));
        await OrderAsync("api", TargetState.Launched, Text("api", settings: "[Unit]\nRequires=db.service\n"));
        await OrderAsync("db", TargetState.Loaded);
        await OrderAsync("api", TargetState.Launched);

        await OrderAsync("web", target, Text("web", settings: "[Unit]\nWants=api.service\n"));

        Assert.Equal(holds, _fleet.Written.Jobs["db.service"].IsStopped);
    }

    private Task OrderAsync(string unit, TargetState target, string? text = null)
    {
        var order = new UserOrder(text is null ? null : Unit(unit, text).Unit, target);
        return order.WriteAsync($"{unit}.service", _fleet.Writer, _fleet.Written, TestContext.Current.CancellationToken);
    }
}
