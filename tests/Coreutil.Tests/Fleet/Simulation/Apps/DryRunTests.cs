using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Apps;

// fleetctl(1), --dry-run.
public sealed class DryRunTests
{
    [Theory]
    [InlineData("deploy FILE", "is done")]
    [InlineData("rollback", "is done")]
    [InlineData("scale w 2", "launched")]
    [InlineData("drain m1", "Moving")]
    [InlineData("secret set pw FILE", "is set")]
    [InlineData("secret deploy pw", "All units have")]
    public void A_dry_run_changes_nothing_and_claims_no_success(string command, string success)
    {
        using var fleet = new ScriptedFleet();
        fleet.SetSecret("pw", "one");
        fleet.Start(Text("v1", "Credential=pw"), "w@1");
        fleet.Type($"deploy {fleet.Files(("w@", Text("v2", "Credential=pw")))}");
        string line = command.Replace("FILE", fleet.Files(("w@", Text("v3"))), StringComparison.Ordinal);
        var before = Look();

        string planned = fleet.Type($"{line} --dry-run");
        fleet.Pass(15);

        Assert.Equal(before, Look());
        Assert.DoesNotContain(success, planned, StringComparison.Ordinal);
        fleet.Type(line).Says(success);

        object Look() => (fleet.Running, fleet.Runs.Count, fleet.Registry.Deployments.Count, fleet.Registry.CurrentSecret("pw"));
    }

    [Fact]
    public void The_dry_run_of_a_drain_fails_if_a_unit_could_not_move()
    {
        using var fleet = new ScriptedFleet();
        fleet.Start(Text("v", "Conflicts=w@*"), "w@1", "w@2", "w@3");

        fleet.Expect(1, "drain --dry-run m1").Says("not all units can move");
    }
}
