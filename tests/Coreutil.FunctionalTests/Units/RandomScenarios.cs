using System.Collections.Immutable;
using System.Globalization;

namespace Coreutil.FunctionalTests.Units;

/// <summary>
/// Small random units, for cases that the tables do not contain. They run only if COREUTIL_SEED gives a seed, which is part of their names. It may also contain
/// their number (<c>7:300</c>). Their result does not depend on timing: a process keeps running, ends at once, or ends during the pause of a step.
/// </summary>
internal static class RandomScenarios
{
    public static ImmutableArray<Scenario> Create()
    {
        string[] words = (Environment.GetEnvironmentVariable("COREUTIL_SEED") ?? "").Split(':');
        if (!int.TryParse(words[0], NumberStyles.None, CultureInfo.InvariantCulture, out int seed))
        {
            return [];
        }

        int count = words.Length > 1 ? int.Parse(words[1], CultureInfo.InvariantCulture) : 40;
        var random = new Random(seed);
        var names = Enumerable.Range(0, count).Select(i => string.Create(CultureInfo.InvariantCulture, $"random-{seed}-{i}"));
        return [.. names.Select(name => CreateOne(name, random)).Where(scenario => !new DocumentedDifferences(scenario).Apply)];
    }

    private static Scenario CreateOne(string name, Random random)
    {
        var (units, steps) = random.Next(20) switch
        {
            < 4 => RandomServices.CreateStages(random),
            < 10 => RandomServices.CreateLife(random),
            < 17 => RandomGroups.Create(random),
            _ => RandomTriggers.Create(random),
        };
        return new Scenario(name, null, IsUnordered: true, BriefState: "deactivating/final-sigterm", units, steps) { IsRandom = true };
    }

    public static T Pick<T>(this Random random, params T[] choices) => choices[random.Next(choices.Length)];

    /// <summary>Returns the line, or nothing in most cases.</summary>
    public static string Maybe(this Random random, int oneIn, string line) => random.Next(oneIn) == 0 ? $"{line}\n" : "";
}
