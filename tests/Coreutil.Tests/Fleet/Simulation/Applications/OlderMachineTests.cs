using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Applications;

// docs/reference/compatibility.md: units with settings that a fleetd before revision 3 does not know.
public sealed class OlderMachineTests : IDisposable
{
    private readonly ScriptedFleet _fleet = new();

    private string? EngineVersion => _fleet.Store[_fleet.Paths.EngineVersion];

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData("Once=true")]
    [InlineData("MoveAfterRestarts=3")]
    [InlineData("MoveAfterRestarts=3\nGlobal=true")]
    public void An_older_machine_never_gets_such_a_unit(string demands)
    {
        _fleet.Machines[0].Revision = 2;
        _fleet.RestartFleetd(_fleet.Machines[0]);
        _fleet.Pass(5);

        _fleet.Start(Text("v", demands), "a", "b", "c");

        Assert.Equal(["m2", "m3"], _fleet.Runs.Select(run => run.Machine).Distinct().Order(StringComparer.Ordinal));
        _fleet.Type("why a").Says("its fleetd is too old");
    }

    [Fact]
    public void Older_engines_are_barred_from_the_first_such_unit_until_no_newer_fleetd_is_left()
    {
        _fleet.Start(Text("v"), "a");
        Assert.Equal("1", EngineVersion);

        _fleet.Start(Text("v", "Once=true"), "b");
        _fleet.Pass(330);
        Assert.Equal("100", EngineVersion);

        _fleet.Do(() => Array.ForEach([.. _fleet.Machines], machine => machine.Kill()));
        _fleet.Pass(301);
        Assert.Null(EngineVersion);
    }

    [Fact]
    public void An_older_engine_that_leads_is_barred_by_the_others()
    {
        string lease = """{"MachineID":"old","Version":1,"x-native":true}""";
        _fleet.Do(cancel => _fleet.Store.SetAsync(_fleet.Paths.Lease, lease, new(), cancel));
        _fleet.Pass(5);
        _fleet.Start(Text("v", "Once=true"), "a");
        Assert.Equal(("100", 0), (EngineVersion, _fleet.Runs.Count));

        _fleet.Do(() => _fleet.Store.Expire(_fleet.Paths.Lease));
        _fleet.Pass(20);

        Assert.Single(_fleet.Runs);
    }
}
