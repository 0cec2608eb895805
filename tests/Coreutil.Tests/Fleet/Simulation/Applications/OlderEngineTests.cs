using Coreutil.Fleet.Machines;
using Coreutil.Tests.Fleet.Simulation.Apps;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Applications;

// docs/reference/compatibility.md: fleetctl takes the steps itself while the machines say that they have 0.3.0.
public sealed class OlderEngineTests : IDisposable
{
    private readonly ScriptedFleet _fleet = new() { ShownRevision = Revisions.Release03 };

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData("two", 0, "two")]
    [InlineData("bad", 1, "one")]
    public void A_secret_is_deployed_or_keeps_its_value(string value, int code, string received)
    {
        _fleet.SetSecret("pw", "one");
        _fleet.Type($"deploy {_fleet.Files(("web", Text("v", "Credential=pw")))}");

        _fleet.SetSecret("pw", value, code);

        Assert.Equal(received, _fleet.Find("web")!.Credentials["pw"]);
    }

    [Theory]
    [InlineData("secret set a FILE b FILE", "too old for several values")]
    [InlineData("drain --surge m1", "--surge needs")]
    public void A_command_that_would_be_done_in_part_is_refused(string line, string reason) =>
        _fleet.Expect(1, line.Replace("FILE", _fleet.Write("value", "x"), StringComparison.Ordinal)).Says(reason);

    [Fact]
    public void A_rebalance_ends_at_its_limit()
    {
        _fleet.StartOn("m1", Text("v"), "a", "b", "c");

        _fleet.Type("rebalance --max 1");

        Assert.Single(_fleet.Stops);
    }

    [Fact]
    public void A_failed_move_ends_a_rebalance_when_its_unit_is_back()
    {
        _fleet.StartOn("m1", Text("picky"), "a", "b");
        _fleet.Machines[1].Host.Poison = _fleet.Machines[2].Host.Poison = "picky";

        _fleet.Expect(1, "rebalance");

        Assert.Equal("a/m1/picky b/m1/picky", _fleet.Running);
    }

    [Fact]
    public void A_rollback_aborts_the_deployment_under_way()
    {
        _fleet.Start(Text("v1"), "web");
        _fleet.Deploy("web", Text("v2"));

        _fleet.Type("rollback");

        Assert.Equal("web=v1", _fleet.Programs());
    }
}
