using Coreutil.Fleet.Registry.Records;
using Coreutil.Tests.Fleet.Simulation.Applications;
using Coreutil.Tests.Fleet.Simulation.Reservations;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Apps;

// A rollback reads the deployment first, which may end before the abort arrives.
public sealed class LateRollbackTests
{
    [Fact]
    public void A_rollback_brings_the_old_version_back_whenever_the_deployment_ends()
    {
        var outcomes = new HashSet<bool>();

        // The stop of the old version takes up to five seconds.
        for (int tenths = 5; tenths <= 130; tenths += 5)
        {
            using var fleet = new ScriptedFleet();
            fleet.Type(fleet.Deploy("shop", ("web", Text("v1"))));
            string before = fleet.Registry.Jobs["shop-web.service"].Unit.Hash;
            _ = fleet.Begin($"{fleet.Deploy("shop", ("web", Text("v2")))} --wait 6s");
            fleet.Until(() => fleet.Registry.Deployments.Count == 2);
            fleet.Pass(tenths / 10.0);
            fleet.ReadDelay = TimeSpan.FromSeconds(0.7);

            fleet.Type("rollback --app shop");

            Assert.Equal(before, fleet.Registry.Jobs["shop-web.service"].Unit.Hash);
            outcomes.Add(fleet.Progress.Phase == OperationPhase.Restored);
        }

        Assert.Equal(2, outcomes.Count);
    }
}
