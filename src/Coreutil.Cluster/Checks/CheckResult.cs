namespace Coreutil.Cluster.Checks;

/// <summary>The numbers are the exit codes that monitoring plugins use.</summary>
public enum Level
{
    Ok = 0,
    Warning = 1,
    Critical = 2,
}

/// <summary>The result of one check. The text of a problem ends with its remedy.</summary>
public sealed record CheckResult(string Check, Level Level, string Text)
{
    /// <summary>The cluster works as it was set up, so the result must not change what a monitor reads.</summary>
    public bool IsAdvice { get; init; }

    public static void Note(IEnumerable<CheckResult> results, Action<string> report)
    {
        foreach (var problem in results.Where(result => result.Level != Level.Ok))
        {
            report($"note: {problem.Text}");
        }
    }
}
