namespace Coreutil.FunctionalTests.Failover;

/// <summary>What one fault has cost. The times are seconds, and null stands for never.</summary>
internal sealed record MatrixResult(MatrixFault Fault, string[] Roles)
{
    public const double VisitsGoal = 45;
    public const double AlertGoal = 120;

    public const string Heading = """
        | fault | roles | visits fail for | failed | longest pause | alert after | alert | failed at the return | healed after | misses |
        |---|---|---|---|---|---|---|---|---|---|
        """;

    /// <summary>From the fault to the beginning of the last visit that has failed.</summary>
    public required double? Recovery { get; init; }

    public required int FailedVisits { get; init; }

    /// <summary>The longest time without any successful visit. Visits that only wait count here, and not as failed.</summary>
    public required double? Pause { get; init; }

    /// <summary>The first alert that names the right machine and part, with its time since the fault.</summary>
    public required PagedAlert? Alert { get; init; }

    /// <summary>The alerts that call another machine broken.</summary>
    public required string[] FalseAlerts { get; init; }

    public required int FailedVisitsAtReturn { get; init; }

    /// <summary>From the end of the fault to a whole site without alerts.</summary>
    public required double? Healing { get; init; }

    /// <summary>Returns what is wrong however slow the computer is.</summary>
    public IEnumerable<string> FindFailures()
    {
        if (Recovery is null)
        {
            yield return "visits keep failing";
        }

        if (Alert is null)
        {
            yield return "no alert names the machine and the part";
        }

        if (Healing is null)
        {
            yield return "the alerts do not end";
        }
    }

    /// <summary>Returns all goals that were missed, which needs a computer that does nothing else.</summary>
    public List<string> FindMisses()
    {
        List<string> misses = [.. FindFailures(), .. FalseAlerts.Select(alert => $"false alert: {alert}")];
        if (Recovery > VisitsGoal)
        {
            misses.Add("visits fail for too long");
        }

        if (Pause > VisitsGoal)
        {
            misses.Add("writes pause for too long");
        }

        if (Alert?.Time > AlertGoal)
        {
            misses.Add("the alert is late");
        }

        return misses;
    }

    /// <summary>Returns a line of the table below <see cref="Heading"/>.</summary>
    public override string ToString()
    {
        string[] fields =
        [
            Fault.Name, string.Join(", ", Roles), Format(Recovery), $"{FailedVisits}", Format(Pause), Format(Alert?.Time),
            Alert?.Text.Split(':')[0] ?? "-", $"{FailedVisitsAtReturn}", Format(Healing), string.Join("; ", FindMisses()),
        ];
        return $"| {string.Join(" | ", fields)} |";
    }

    private static string Format(double? seconds) => seconds is null ? "-" : FormattableString.Invariant($"{seconds:0} s");
}
