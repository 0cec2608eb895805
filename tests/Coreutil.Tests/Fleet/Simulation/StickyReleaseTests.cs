using Coreutil.Fleet.Api;
using Coreutil.Fleet.Registry.Records;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation;

// docs/reference/operations.md: a deployment that removes Sticky=true keeps the units on their machines until its end.
public sealed class StickyReleaseTests : IDisposable
{
    private const string InZone = "MachineMetadata=zone=a";
    private const string Together = "w@1/m1/v1 w@2/m1/v1 w@3/m1/v1";
    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    // The plan cannot tell what fits a machine that is not registered.
    [Fact]
    public void Instances_whose_machine_is_away_during_the_plan_are_not_displaced_together()
    {
        _fleet.StartOn("m2", Text("v1", "Sticky=true"), "w@1", "w@2", "w@3");
        _fleet.Do(_fleet.Machines[1].LosePower);
        _fleet.Until(() => !_fleet.Registry.Machines.ContainsKey("m2"));
        _fleet.Deploy("w@", Text("v2", "Conflicts=w@*"));

        _fleet.Do(_fleet.Machines[1].Start);

        Assert.Equal((OperationPhase.Restored, "w@1/m2/v1 w@2/m2/v1 w@3/m2/v1"), (_fleet.Finish(), _fleet.Running));
        Assert.Contains("Sticky=true", _fleet.Progress.Failure, StringComparison.Ordinal);
    }

    [Theory]
    [SlowTest]
    [InlineData("Conflicts=w@*")]
    [InlineData("Conflicts=w@*\nSticky=true")]
    public void Instances_that_get_their_machine_after_the_plan_get_no_file_that_does_not_fit_there(string demands)
    {
        _fleet.Start(Text("v1", $"Sticky=true\n{InZone}"), "w@1", "w@2", "w@3");
        _fleet.Start(Text("v1"), "a");
        _fleet.Deploy(("a", Text("slow")), ("w@", Text("v2", demands)));

        MoveZoneTo("m1");

        Assert.Equal(OperationPhase.Restored, _fleet.Finish());
        Assert.Contains("w@1.service has Sticky=true and would not fit its machine", _fleet.Progress.Failure, StringComparison.Ordinal);
        Assert.EndsWith(Together, _fleet.Running, StringComparison.Ordinal);
    }

    [Fact]
    public void A_release_that_would_move_too_many_instances_together_is_refused()
    {
        StartTogether();
        MoveZoneTo("m2");

        var refusal = Assert.Throws<FleetApiException>(() => _fleet.Deploy("w@", Text("v2", InZone)));

        Assert.EndsWith("would stop together, which needs --max-unavailable 3", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_release_moves_as_many_instances_as_the_user_allows()
    {
        StartTogether();
        MoveZoneTo("m2");
        _fleet.Deploy("w@", Text("v2", InZone), maxUnavailable: 3);

        Assert.Equal(OperationPhase.Done, _fleet.Finish());
        _fleet.Pass(30);
        Assert.Equal("w@1/m2/v2 w@2/m2/v2 w@3/m2/v2", _fleet.Running);
    }

    [Theory]
    [SlowTest]
    [InlineData("m2", "would stop together")]
    [InlineData(null, "would have no machine")]
    public void A_release_that_becomes_harmful_during_the_deployment_does_not_happen(string? machineId, string reason)
    {
        StartTogether();
        _fleet.Deploy("w@", Text("v2", InZone));
        _fleet.Until(() => _fleet.Stops.Count == 3);

        MoveZoneTo(machineId);

        Assert.Equal((OperationPhase.Restored, Together, 2), (_fleet.Finish(), _fleet.Running, _fleet.FewestServing));
        Assert.Contains(reason, _fleet.Progress.Failure, StringComparison.Ordinal);
    }

    private void StartTogether()
    {
        MoveZoneTo("m1");
        _fleet.Start(Text("v1", $"Sticky=true\n{InZone}"), "w@1", "w@2", "w@3");
    }

    /// <summary>Makes this machine the only one in the zone.</summary>
    private void MoveZoneTo(string? machineId)
    {
        foreach (string id in _fleet.Machines.Select(machine => machine.Id))
        {
            string zone = id == machineId ? "a" : "b";
            _fleet.Do(cancel => _fleet.Store.SetAsync(_fleet.Paths.MachineMetadata(id, "zone"), zone, new(), cancel));
        }
    }
}
