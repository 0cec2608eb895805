using Coreutil.Fleet.Registry.Records;
using Coreutil.Tests.Fleet.Simulation;
using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Applets.Fleetctl.Operations;

// The command restart of fleetctl(1).
public sealed class RestartTests
{
    [Fact]
    public void A_global_unit_that_is_not_launched_leaves_the_other_units_to_the_engine()
    {
        using var fleet = new ScriptedFleet();
        fleet.Start(Text("v"), "web");
        fleet.Type($"submit {fleet.Files(("idle", Text("v", "Global=true\nMachineMetadata=role=none")))}");

        var (_, text) = fleet.Fleetctl("restart idle web");

        var restart = Assert.Single(fleet.Registry.Operations.Values);
        Assert.Equal((OperationKind.Restart, OperationPhase.Done), (restart.Request.Kind, restart.Phase));
        Assert.Equal(["web.service"], restart.Request.Units);
        Assert.Matches("(?s)web.service was restarted.*idle.service", text);
    }
}
