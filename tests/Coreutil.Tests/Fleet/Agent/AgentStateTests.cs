using Coreutil.Fleet.Agent;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Data;

namespace Coreutil.Tests.Fleet.Agent;

// The orders that an agent derives by itself while no engine leads.
public sealed class AgentStateTests
{
    [Theory]
    [InlineData(DataAction.Stop, 0)]
    [InlineData(DataAction.Start, 1)]
    public void A_unit_stays_unloaded_until_its_restore_starts_it(DataAction present, int units)
    {
        const string Unit = "db.service";
        DataStep[] steps = [new("1", DataAction.Stop, Unit, "m1", []), new("2", DataAction.Start, Unit, "m1", [])];
        var run = new DataRun(new("1", DataRunKind.Restore, Unit), default, [Unit], "m1", steps, From: "m1")
        {
            Done = Array.FindIndex(steps, step => step.Action == present),
        };
        var cluster = Fleets.ClusterOf([Fleets.Machine("m1")], Fleets.Job(Unit, "m1"));
        var backups = RegistrySnapshot.Empty.Backups.Add(Unit, new(Unit) { Run = run });

        var orders = AgentState.ReadOrders(new() { Machines = cluster.Machines, Jobs = cluster.Jobs, Backups = backups }, "m1");

        Assert.Equal(units, orders?.Units.Length);
    }
}
