using Coreutil.Fleet.Registry.Records;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation;

// docs/reference/operations.md, and the settings Sticky= and Memory=.
public sealed class MoveTests : IDisposable
{
    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Fact]
    public void A_drain_moves_one_unit_at_a_time_and_outlasts_a_reboot()
    {
        StartOnFirst(Text("v"), "a", "b", "c");
        DrainFirst();
        Assert.Equal(("a/m2/v b/m3/v c/m2/v", 2, 3), (_fleet.Running, _fleet.FewestRunning, _fleet.Stops.Count));

        _fleet.Do(_ => _fleet.Machines[0].StopAsync());
        _fleet.Do(_fleet.Machines[0].Start);
        _fleet.Pass(10);
        _fleet.Start(Text("v"), "d");
        Assert.EndsWith("d/m3/v", _fleet.Running, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("Sticky=true", "", "a.service has Sticky=true")]
    [InlineData("MachineID=m1", "", "a.service has MachineID=")]
    [InlineData("", "Type=oneshot\n", "a.service has Type=oneshot and would run again")]
    [InlineData("Memory=600M", "", "no other machine fits")]
    public void A_unit_that_cannot_move_keeps_running(string demand, string setting, string reason)
    {
        _fleet.Start(Text("v", demand, setting), "a", "b", "c");
        DrainFirst();

        Assert.Empty(_fleet.Stops);
        Assert.EndsWith($"the machine is drained, but {reason}", _fleet.Why("a"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("", "a/m2/v s/m2/v")]
    [InlineData("\nConflicts=b.service", "a/m3/v s/m3/v")]
    [InlineData("\nSticky=true", "a/m1/v s/m1/v")]
    public void A_unit_moves_only_where_its_sidekick_can_follow(string demand, string expected)
    {
        _fleet.Start(Text("v"), "a", "b", "c");
        _fleet.Start(Text("v", $"MachineOf=a.service{demand}"), "s");
        DrainFirst();

        Assert.Equal(expected, _fleet.Running.Replace("b/m2/v c/m3/v ", "", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_unit_that_fails_on_its_new_machine_goes_back_and_no_other_one_moves(bool isDrain)
    {
        StartOnFirst(Text("v"), "a", "b");
        _fleet.Machines[1].Host.Poison = "/bin/";
        var (exit, text) = _fleet.Fleetctl(isDrain ? "drain m1" : "rebalance");
        Assert.Contains("failed on Machine(m2), so it goes back to m1", text, StringComparison.Ordinal);
        Assert.Equal(1, exit);
        _fleet.Pass(90);
        Assert.Equal(("a/m1/v b/m1/v", 1), (_fleet.Running, _fleet.Stops.Count));
        Assert.Equal(isDrain, _fleet.Why("b").EndsWith("has stopped, because a.service failed on Machine(m2)", StringComparison.Ordinal));
        Assert.Null(_fleet.Registry.Move);
    }

    [Fact]
    public void A_moving_unit_returns_if_no_other_machine_is_left()
    {
        _fleet.Start(Text("v"), "a");
        _fleet.Drain("m1");
        _fleet.Until(() => _fleet.Registry.Move is not null);
        _fleet.Drain("m2");
        _fleet.Drain("m3");
        _fleet.Pass(60);

        Assert.Equal(("a/m1/v", 1, null), (_fleet.Running, _fleet.Stops.Count, _fleet.Registry.Move));
    }

    [Fact]
    public void A_rebalance_makes_the_planned_moves_and_leaves_sticky_units()
    {
        StartOnFirst(Text("v", "Sticky=true"), "x", "y");
        StartOnFirst(Text("v"), "a", "b", "c", "d");
        string planned = _fleet.Fleetctl("rebalance --dry-run").Text.Replace("Would move", "Moving", StringComparison.Ordinal);

        Assert.Equal((0, $"{planned}No further move improves the balance.\n"), _fleet.Fleetctl("rebalance"));
        Assert.Equal(("a/m3/v b/m2/v c/m3/v d/m2/v x/m1/v y/m1/v", 5), (_fleet.Running, _fleet.FewestRunning));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_sticky_unit_waits_for_its_machine(bool isShutDown)
    {
        StartOnFirst(Text("v"), "a");
        StartOnFirst(Text("v", "Sticky=true"), "x");
        _fleet.Do(_ => isShutDown ? _fleet.Machines[0].StopAsync() : Task.CompletedTask);
        _fleet.Do(_fleet.Machines[0].LosePower);
        _fleet.Pass(900);
        Assert.Equal("a/m2/v", _fleet.Running);
        Assert.StartsWith("Sticky=true keeps it on Machine(m1)", _fleet.Why("x"), StringComparison.Ordinal);

        _fleet.Do(_fleet.Machines[0].Start);
        _fleet.Until(() => _fleet.Running == "a/m2/v x/m1/v");
    }

    [Theory]
    [InlineData("Memory=600M", "", 3)]
    [InlineData("", "MemoryMax=9G\nCPUQuota=900%\n", 4)]
    public void Only_reserved_memory_keeps_a_unit_from_running(string demand, string setting, int running)
    {
        _fleet.Start(Text("v", demand, setting), "a", "b", "c", "d");

        Assert.Equal(running, _fleet.Running.Split(' ').Length);
    }

    [Theory]
    [InlineData("MemoryMax=900M\n", "MemoryMax=100M\n")]
    [InlineData("CPUQuota=180%\n", "CPUQuota=10%\n")]
    public void Limits_decide_between_machines(string large, string small)
    {
        _fleet.Start(Text("v", "", large), "a", "b");
        _fleet.Start(Text("v", "", small), "c", "d");

        Assert.Equal("a/m1/v b/m2/v c/m3/v d/m3/v", _fleet.Running);
    }

    [Theory]
    [InlineData("")]
    [InlineData("\nGlobal=true\nMachineMetadata=first=yes")]
    public void A_version_that_needs_more_memory_moves_and_displaces_nobody(string neighbour)
    {
        _fleet.Do(cancel => _fleet.User.SetMachineMetadataAsync("m1", "first", "yes", cancel));
        StartOnFirst(Text("v", $"Memory=500M{neighbour}"), "a");
        StartOnFirst(Text("v", "Memory=500M"), "b");
        _fleet.Deploy("b", Text("v2", "Memory=800M"));

        Assert.Equal((OperationPhase.Done, "a/m1/v b/m2/v2", 1), (_fleet.Finish(), _fleet.Running, _fleet.Stops.Count));
    }

    private void StartOnFirst(string text, params string[] units) => _fleet.StartOn("m1", text, units);

    private void DrainFirst()
    {
        _fleet.Drain("m1");
        _fleet.Pass(90);
    }
}
