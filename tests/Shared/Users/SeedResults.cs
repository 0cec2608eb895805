using System.Collections.Concurrent;

namespace Coreutil.Tests.Shared.Users;

/// <summary>Gathers the sessions of many seeds, and reports those that have failed.</summary>
/// <param name="target">The target of <c>build.sh simulate</c> that repeats a seed.</param>
internal sealed class SeedResults(string target)
{
    private readonly ConcurrentDictionary<int, UserSession> _failed = [];
    private readonly ConcurrentBag<(int Steps, int Successes)> _counts = [];

    /// <param name="log">What the machines have logged.</param>
    public void Add(int seed, UserSession session, string log)
    {
        _counts.Add((session.Steps.Count, session.Steps.Count(step => step.Exit == 0)));
        if (session.Faults.Count == 0)
        {
            return;
        }

        _failed[seed] = session;
        if (Environment.GetEnvironmentVariable("COREUTIL_USERS_TRACES") is { Length: > 0 } directory)
        {
            string path = Path.Combine(Directory.CreateDirectory(directory).FullName, $"{target}-{seed}");
            File.WriteAllText($"{path}.txt", $"{session.Transcript}\n");
            File.WriteAllText($"{path}.log", log);
        }
    }

    public void AssertNoneFailed(ITestOutputHelper output)
    {
        string steps = $"{_counts.Sum(one => one.Steps)} steps, {_counts.Sum(one => one.Successes)} of them with exit code 0";
        output.WriteLine($"{_counts.Count} seeds, {_failed.Count} failed; {steps}");
        if (_failed.IsEmpty)
        {
            return;
        }

        int first = _failed.Keys.Min();
        var all = _failed.OrderBy(seed => seed.Key).Select(seed => $"seed {seed.Key}: {seed.Value.Faults[0]}");
        Assert.Fail($"run it again: ./build.sh simulate --target {target} --seeds 1 --from {first}\n"
            + $"{_failed[first].Transcript}\nall that fail:\n{string.Join('\n', all)}");
    }
}
