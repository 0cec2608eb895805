using System.Globalization;

namespace Coreutil.FunctionalTests.Fleet;

/// <summary>A small run of the simulation of large fleets. It checks the numbers of requests in Coreutil.Fleet/README.md.</summary>
public sealed class SimulationTests
{
    [Fact]
    [Lengthy]
    public async Task An_idle_fleet_sends_few_requests_and_a_change_costs_the_same_in_any_fleet()
    {
        string simulation = Path.Combine(Published.Root, "tests", "Coreutil.FleetSimulation", "bin", "Release", "net11.0", "Coreutil.FleetSimulation");
        Assert.SkipUnless(File.Exists(simulation), "the simulation is not built: ./build.sh build");
        const int Machines = 30;

        var run = await Published.RunAsync(simulation, [Published.Binary, Machines.ToString(CultureInfo.InvariantCulture), "300", "15"], TimeSpan.FromMinutes(5));

        Assert.True(run.ExitCode == 0, run.Error);
        var values = run.Output.Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(line => line.Split(": "))
            .ToDictionary(pair => pair[0].Trim(), pair => double.Parse(pair[1], CultureInfo.InvariantCulture));

        // In half a TTL of 30 seconds each machine causes two requests: its heartbeat, and the event for the mirror of the leader. The engines add their reads
        // of the lease. With the layout of upstream fleet each machine alone would read the lease twice every two seconds.
        Assert.InRange(values["requests a second while idle"], 1, (Machines * 2 / 15.0 * 1.5) + 12);

        // The write of the job by the API does not count. The rest is the assignment, its watch, the removal of the launched key, and the state.
        Assert.InRange(values["requests of the machines for one stop"], 1, 8);
    }
}
