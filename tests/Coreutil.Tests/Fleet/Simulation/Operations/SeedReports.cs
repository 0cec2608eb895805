using Coreutil.Tests.Raft.Simulation;

namespace Coreutil.Tests.Fleet.Simulation.Operations;

/// <summary>Tells what has happened in the seeds that fail.</summary>
internal static class SeedReports
{
    private const int StepsShown = 200;

    /// <summary>Writes the whole trace of a seed, if the environment names a directory for it.</summary>
    public static void Keep(string name, FleetPlan plan, Func<List<string>> trace)
    {
        if (Environment.GetEnvironmentVariable("COREUTIL_FLEETS_TRACES") is { Length: > 0 } directory)
        {
            string path = Path.Combine(Directory.CreateDirectory(directory).FullName, $"{name}.txt");
            File.WriteAllLines(path, trace().Prepend(plan.ToString()));
        }
    }

    /// <summary>Returns the steps of one seed before its first failure, and the failures of all seeds.</summary>
    public static string Describe(FleetPlan plan, List<string> trace, IReadOnlyDictionary<int, IReadOnlyList<SimulationFailure>> failures)
    {
        var steps = trace.Take(trace.FindIndex(line => line.Contains(" FAILED ", StringComparison.Ordinal)) + 1).TakeLast(StepsShown);
        var all = failures.OrderBy(seed => seed.Key).SelectMany(seed => seed.Value.Select(failure => $"{seed.Key}: {failure.Message}"));
        return $"{plan}\nrun it again: ./build.sh simulate --target fleet --seeds 1 --from {plan.Seed}\n"
            + $"the steps before its first failure:\n{string.Join('\n', steps)}\nall that fail:\n{string.Join('\n', all)}";
    }
}
