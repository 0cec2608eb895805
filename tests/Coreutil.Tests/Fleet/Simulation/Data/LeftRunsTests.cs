using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;

namespace Coreutil.Tests.Fleet.Simulation.Data;

// docs/internals/data-model.md: the runs go with their unit, also if a crash has left their key behind.
public sealed class LeftRunsTests
{
    [Theory]
    [InlineData("start")]
    [InlineData("deploy")]
    public void A_new_job_runs_although_a_crash_has_left_the_record_of_its_namesake(string command)
    {
        using var fleet = new ScriptedFleet();
        string create = $"{command} {fleet.Write("migrate.service", ScriptedFleet.Text("migrate", "Once=true", "Type=oneshot\n"))}";
        string key = fleet.Paths.Runs("migrate.service");
        fleet.Type(create);
        fleet.Pass(10);
        string record = fleet.Store[key]!;
        Says("Succeeded", record);
        fleet.Type("destroy migrate");
        fleet.Pass(10);
        fleet.Do(cancel => fleet.Store.SetAsync(key, record, new(), cancel));
        fleet.Pass(1);

        fleet.Type(create);
        fleet.Pass(10);

        Assert.Equal(2, fleet.Runs.Count);
    }
}
