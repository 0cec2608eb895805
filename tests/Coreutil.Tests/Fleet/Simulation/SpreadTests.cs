using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation;

// fleetd(8): the engine prefers the machine with the fewest instances of the same template.
public sealed class SpreadTests : IDisposable
{
    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData("")]
    [InlineData("Memory=100M")]
    public void The_instances_of_a_template_spread_although_one_machine_is_busier(string demand)
    {
        _fleet.StartOn("m3", Text("v", demand), "a", "b", "c");
        _fleet.Start(Text("v", demand), "w@1", "w@2", "w@3", "w@4");

        Assert.EndsWith("w@1/m1/v w@2/m2/v w@3/m3/v w@4/m1/v", _fleet.Running, StringComparison.Ordinal);
    }

    [Fact]
    public void A_rebalance_spreads_a_service_and_moves_no_unit_twice()
    {
        _fleet.StartOn("m1", Text("v"), "w@1", "w@2", "w@3");
        _fleet.StartOn("m2", Text("v"), "a", "b", "c", "d", "e");
        _fleet.StartOn("m3", Text("v"), "f");

        Assert.Equal(0, _fleet.Fleetctl("rebalance").Exit);

        Assert.Distinct(_fleet.Stops.Select(stop => stop.Split('/')[0]));
        Assert.All(_fleet.Machines, machine => Assert.Single(machine.Host.Running, unit => unit.Name.StartsWith('w')));
        Assert.All(_fleet.Machines, machine => Assert.Equal(3, machine.Host.Running.Count()));
    }

    [Fact]
    public void A_rebalance_does_not_gather_a_service_to_even_out_the_numbers()
    {
        _fleet.StartOn("m1", Text("v", "Sticky=true"), "a", "b", "c");
        _fleet.Start(Text("v"), "w@1", "w@2", "w@3");

        Assert.Equal((0, "No further move improves the balance.\n"), _fleet.Fleetctl("rebalance"));
    }
}
