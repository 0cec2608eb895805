using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;

namespace Coreutil.Tests.Fleet.Simulation.Data;

// docs/reference/data.md, "Where a unit goes".
public sealed class FirstJobTests : IDisposable
{
    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData("Sticky=strict\nMachineID=m3", "", "m3")]
    [InlineData("Sticky=true\nMachineID=m2", "", "m2")]
    [InlineData("Sticky=strict", "MachineID=m3", "m3")]
    [InlineData("Sticky=strict", "", "m1")]
    public void Each_first_job_runs_where_its_service_will_run(string ofService, string ofJob, string machine)
    {
        string job = Dump($"Once=true\n{ofJob}");
        string[] files =
        [
            _fleet.Write("db.service", Service(ofService)), _fleet.Write("migrate@1.service", job), _fleet.Write("migrate@2.service", job),
        ];

        _fleet.Type($"deploy --strict {string.Join(' ', files)}");

        Assert.Equal(3, _fleet.Runs.Count);
        Assert.All(_fleet.Runs, run => Assert.Equal(machine, run.Machine));
    }

    [Theory]
    [InlineData("m1")]
    [InlineData("m2")]
    [InlineData("m3")]
    public void A_timer_and_its_service_end_up_beside_the_database_that_comes_with_them(string machine)
    {
        string[] files =
        [
            _fleet.Write("db.service", Service($"Sticky=strict\nMachineID={machine}")), _fleet.Write("dump.service", Dump()),
            _fleet.Write("dump.timer", "[Timer]\nOnCalendar=2040-01-01\n"),
        ];

        _fleet.Type($"deploy {string.Join(' ', files)}");

        Assert.Equal((machine, machine), (_fleet.PlaceOf("dump"), _fleet.PlaceOf("dump.timer")));
    }

    [Fact]
    public void A_job_runs_beside_the_service_that_gains_its_directory()
    {
        _fleet.TypeOnSecond($"deploy {_fleet.Write("db.service", Service("Sticky=strict", "old"))}");

        string service = _fleet.Write("db.service", Service("Sticky=strict", "old db"));
        _fleet.Type($"deploy {service} {_fleet.Write("migrate.service", Dump("Once=true"))}");

        Assert.Equal("m2", _fleet.PlaceOf("migrate"));
    }
}
