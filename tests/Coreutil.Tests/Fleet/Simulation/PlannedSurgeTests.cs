using Coreutil.Tests.Fleet.Simulation.Applications;
using Coreutil.Tests.Fleet.Simulation.Reservations;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation;

// docs/reference/surge.md, "Restarts and moves".
public sealed class PlannedSurgeTests : IDisposable
{
    private const string Surge = "Port=auto\nCheck=/\nSurge=true";

    private readonly ScriptedFleet _fleet = new();

    private bool HasExtra => _fleet.Registry.Jobs.Values.Any(job => job.IsExtra);

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [SlowTest]
    [InlineData("w", "", "restart w")]
    [InlineData("w@1", "", "restart w@1")]
    [InlineData("w@1", "Sticky=true", "restart w@1")]
    [InlineData("w", "", "drain m1")]
    [InlineData("w@1", "", "drain m1")]
    public void The_only_instance_has_no_gap_also_the_second_time(string unit, string line, string command)
    {
        _fleet.Start(Text("v1", $"{Surge}\n{line}"), unit);
        _fleet.Type(command);
        _fleet.Type(command.Replace("m1", _fleet.MachineOf(unit).Id, StringComparison.Ordinal));

        Assert.Equal((1, false), (_fleet.FewestServing, HasExtra));
        Assert.Equal(2, _fleet.Stops.Count(stop => stop.StartsWith($"{unit}.service", StringComparison.Ordinal)));
    }

    [Fact]
    public void No_extra_instance_opens_a_route_of_its_own()
    {
        _fleet.Start(Text("v1", $"{Surge}\nRoute=http://site%i.test"), "w@1");

        _fleet.Type("restart w@1").Says("would have another route");
    }

    [Fact]
    public void A_rebalance_has_no_gap()
    {
        _fleet.Type("drain m2 m3");
        _fleet.Start(Text("v1", Surge), "a", "b", "c");
        _fleet.Type("undrain m2 m3");
        _fleet.Type("rebalance");

        Assert.Equal((3, 3), (_fleet.FewestServing, _fleet.Registry.Jobs.Count));
        Assert.Equal(3, _fleet.Registry.Jobs.Values.DistinctBy(job => job.TargetMachine).Count());
    }

    [Theory]
    [InlineData("drain m2 m3", "restart w")]
    [InlineData("drain m3", "drain m1")]
    public void Without_room_the_command_goes_on_and_says_so(string preparation, string command)
    {
        _fleet.Start(Text("v1", $"{Surge}\nMemory=600M"), "w");
        _fleet.Type(preparation);
        _fleet.Type(command).Says("w.service has Surge=true, but stops first, because no machine fits");

        Assert.Matches("^w/m./v1$", _fleet.Running);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_restart_goes_on_without_an_extra_instance_that_fails(bool crashes)
    {
        _fleet.Start(Text("v1", Surge), "w@1");
        (_fleet.Machines[1].Host.Poison, _fleet.Machines[1].Host.Sick) = crashes ? ("v1", "none") : ("none", "v1");
        _fleet.Type("restart --timeout 30s w@1").Says("stops first, because the extra instance w@2.service");

        Assert.Equal(("w@1/m1/v1", false), (_fleet.Running, HasExtra));
    }

    [Fact]
    public void A_deployment_waits_for_the_stand_in_of_a_restart()
    {
        _fleet.Start(Text("v1", Surge), "w");
        var restart = _fleet.Begin("restart w");
        _fleet.Until(() => HasExtra);
        _fleet.Type($"deploy {_fleet.Write("w.service", Text("v2", Surge))}");

        Assert.Equal((0, 1, "w/m1/v2"), (_fleet.End(restart), _fleet.FewestServing, _fleet.Running));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(2)]
    [InlineData(5)]
    public void An_aborted_restart_leaves_no_gap_and_no_extra_instance(int seconds)
    {
        _fleet.Start(Text("v1", Surge), "w");
        _fleet.Begin("restart w");
        _fleet.Until(() => HasExtra);
        _fleet.Pass(seconds);
        _fleet.Do(cancel => _fleet.Operations.AbortAsync(_fleet.Registry.Operations.Keys.Single(), cancel));
        _fleet.Pass(60);

        Assert.Equal((1, "w/m1/v1"), (_fleet.FewestServing, _fleet.Running));
    }

    [Theory]
    [InlineData("Surg=true", "did you mean Surge=")]
    [InlineData("[Timer]\nOnCalendar=daily", "[Timer] has no effect in a .service file")]
    [InlineData("Port=auto\nRoute=http://a.test\nRouteHeader=X-A: b \\\nSurge=true", "Surge= has no effect")]
    public void A_line_without_effect_fails_a_deployment(string line, string message)
    {
        string file = _fleet.Write("w.service", Text("v1", line));
        _fleet.Expect(1, $"deploy {file}").Says(message);
        Assert.Empty(_fleet.Registry.Jobs);

        _fleet.Type($"deploy {_fleet.Write("w.service", Text("v1", Surge))}");
    }
}
