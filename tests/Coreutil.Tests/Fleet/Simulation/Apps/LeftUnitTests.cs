using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Apps;

// A unit that an earlier command has left waiting keeps no correct files from being deployed.
public sealed class LeftUnitTests : IDisposable
{
    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Fact]
    public void A_plan_foresees_that_a_waiting_unit_follows_its_new_peer()
    {
        _fleet.Start(Text("v1"), "web");
        _fleet.Start(Text("cache", "MachineOf=db.service"), "cache");
        string web = Text("v2", "MachineOf=cache.service", "[Unit]\nAfter=db.service\n");

        _fleet.Type($"deploy {_fleet.Files(("db", Text("db")), ("web", web))}");

        Assert.Single(_fleet.Registry.Jobs.Values.Select(job => job.TargetMachine).Distinct());
    }

    [Fact]
    public void Triggers_that_were_placed_apart_meet_when_their_service_is_loaded()
    {
        string timer = "[Timer]\nOnCalendar=2099-01-01 UTC\n";
        _fleet.Type($"submit {_fleet.Files(("report", Text("report", settings: "Type=oneshot\n")))}");
        _fleet.Type($"load {_fleet.Files(("report.timer", timer), ("other.timer", $"{timer}Unit=report.service\n"))}");
        Assert.NotEqual(_fleet.Registry.Jobs["report.timer"].TargetMachine, _fleet.Registry.Jobs["other.timer"].TargetMachine);

        _fleet.Type("load report");

        Assert.Single(_fleet.Registry.Jobs.Values.Select(job => job.TargetMachine).Distinct());
    }
}
