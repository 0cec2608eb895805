using Coreutil.Benchmarks.Report;
using Coreutil.Benchmarks.Tools;

namespace Coreutil.Benchmarks.Groups;

/// <summary>The CPU time of fleetd for the same command in a small cluster, and in one of ten times the size.</summary>
internal sealed class Scaling(Bench bench, LoneFleet fleet)
{
    private const int InstancesOfApplication = 3;

    public static void Measure(Bench bench)
    {
        Compare(bench, bench.Scale.Instances, (scaling, count) => scaling.MeasureInstances(count));
        Compare(bench, bench.Scale.Applications, (scaling, count) => scaling.MeasureRelease(count));
    }

    private static void Compare(Bench bench, int small, Func<Scaling, int, (string Row, double Seconds)[]> measure)
    {
        Contender[] sizes = [new("small", Role.Peer), new("ten times the size", Role.Ours)];
        foreach (var size in bench.Turns(sizes, mostRounds: 1))
        {
            int count = size.Role == Role.Peer ? small : 10 * small;
            foreach (var (row, seconds) in LoneFleet.Run(bench, fleet => measure(new(bench, fleet), count)))
            {
                bench.Record(size, row, seconds * 1e3, "ms");
            }
        }
    }

    private (string, double)[] MeasureInstances(int count)
    {
        string size = $"{bench.Scale.Instances:N0} instances";
        bench.Run(Deployment("web", count, version: 1));
        return
        [
            ($"{size}: status --failover", bench.Median(_ => CpuOf(() => Ask("status", "--failover")))),
            ($"{size}: drain --dry-run", bench.Median(_ => CpuOf(() => Ask("drain", "--dry-run", "m1")))),
            ($"{size}: one step of a rollout", MeasureStep(count)),
        ];
    }

    /// <summary>The first steps do not count, because they overlap with the plan.</summary>
    private double MeasureStep(int count)
    {
        const int FirstSteps = 2;
        using var rollout = new Child(bench, Deployment("web", count, version: 2));
        WaitForSteps(FirstSteps);
        return CpuOf(() => WaitForSteps(FirstSteps + bench.Scale.Repeats)) / bench.Scale.Repeats;

        void WaitForSteps(int steps) =>
            bench.Until($"{steps} steps", rollout, () => rollout.Output.Split("\nReplaced ").Length > steps, Child.LongestRun);
    }

    private (string, double)[] MeasureRelease(int count)
    {
        foreach (int[] numbers in Enumerable.Range(1, count).Chunk(10))
        {
            bench.RunTogether(numbers.Select(number => Deployment($"app{number}", InstancesOfApplication, version: 1)));
        }

        double seconds = bench.Median(round => CpuOf(() => bench.Run(Deployment("app1", InstancesOfApplication, 2 + round))));
        return [($"{bench.Scale.Applications:N0} applications: one release", seconds)];
    }

    /// <summary>Both commands exit with 1, because nothing survives the loss of the only machine.</summary>
    private void Ask(params string[] words)
    {
        using var command = new Child(bench, [.. fleet.Fleetctl, .. words]);
        command.WaitForExit();
        Bench.Require(command.Output.Contains("no other machine fits", StringComparison.Ordinal), $"the forecast failed: {command}");
    }

    private double CpuOf(Action work)
    {
        var before = fleet.Fleetd.Usage.CpuSecondsByThread;
        work();
        return fleet.Fleetd.Usage.CpuSecondsByThread.Sum(thread => Math.Max(0, thread.Value - before.GetValueOrDefault(thread.Key)));
    }

    private string[] Deployment(string app, int instances, int version)
    {
        string directory = Directory.CreateDirectory(bench.NewPath(app)).FullName;
        string text = $"[Service]\nExecStart=/bin/sleep {100_000 + version}\n[X-Fleet]\nInstances={instances}\n";
        File.WriteAllText($"{directory}/web@.service", text);
        return [.. fleet.Fleetctl, "deploy", "--wait=0s", "--batch=1", $"--app={app}", directory];
    }
}
