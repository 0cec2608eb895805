using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Releases;
using Coreutil.Fleet.Scheduling;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Applications;

// docs/guides/from-fleet.md, "While both run", and docs/reference/compatibility.md, "Releases in one cluster".
public sealed class OlderMachineTests : IDisposable
{
    private readonly ScriptedFleet _fleet = new();

    private string? EngineVersion => _fleet.Store[_fleet.Paths.EngineVersion];

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData("Once=true", "it runs fleet 1.0, which lacks Once=")]
    [InlineData("Port=auto\nGlobal=true", "it runs fleet 1.0, which lacks Port=")]
    [InlineData("Sticky=true", null)]
    public void Fleet_1_0_gets_no_unit_whose_settings_it_would_ignore(string demands, string? reason) =>
        Assert.Equal(reason, Placement.FindMismatch(SketchedCluster.Unit("a", Text("v", demands)), Fleets.Machine("m"), []));

    [Theory]
    [InlineData("0.4.0", "")]
    [InlineData("", "Global=true")]
    public void A_machine_that_breaks_the_rule_of_two_releases_gets_no_unit(string release, string demands)
    {
        Install(release);

        _fleet.Start(Text("v", demands), "a", "b", "c");

        Assert.Equal(["m2", "m3"], _fleet.Runs.Select(run => run.Machine).Distinct().Order(StringComparer.Ordinal));
        _fleet.Type("why a").Says("at most two adjacent releases");
    }

    [Fact]
    public void A_machine_of_the_previous_release_gets_any_unit()
    {
        Install(PreviousRelease.Version);

        _fleet.Start(Text("v", "Port=auto\nMachineID=m1"), "a");

        Assert.Equal("a/m1/v", _fleet.Running);
    }

    [Fact]
    public void A_sticky_unit_is_unloaded_until_its_machine_has_a_fitting_release()
    {
        _fleet.StartOn("m1", Text("db", "Sticky=true"), "db");

        Install("0.4.0");
        Assert.Equal("", _fleet.Running);
        _fleet.Type("why db").Says("it is unloaded, because coreutil");

        Install(ProgramVersion.Current);
        Assert.Equal("db/m1/db", _fleet.Running);
    }

    [Theory]
    [InlineData(false, true)]
    [InlineData(true, false)]
    public void A_fleetd_that_has_ended_for_its_upgrade_breaks_no_rule(bool hasEnded, bool isRefused)
    {
        var machine = Fleets.Machine("m") with { IsNative = true, CoreutilVersion = "0.4.0", LeavesWith = hasEnded ? [] : null };

        Assert.Equal(isRefused, Placement.FindReleaseObstacle(machine) is not null);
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

    private void Install(string release)
    {
        _fleet.Machines[0].Release = release;
        _fleet.RestartFleetd(_fleet.Machines[0]);
        _fleet.Pass(40);
    }
}
