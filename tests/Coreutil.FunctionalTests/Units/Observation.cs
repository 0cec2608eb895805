namespace Coreutil.FunctionalTests.Units;

/// <summary>
/// One run of a scenario: the operator's view, the traces of the services, and the states and log messages of each unit in their order.
/// </summary>
internal sealed record Observation(bool HasEnded, string Result, string Trace, string States, string Journal)
{
    /// <summary>True if the scenario ran to its end, and every state that it waited for was reached.</summary>
    public bool IsComplete => HasEnded && !Result.Contains("TIMED OUT", StringComparison.Ordinal);

    public override string ToString() =>
        $"{Result}{(HasEnded ? "" : "the scenario did not end\n")}trace:\n{Trace}states:\n{States}journal:\n{Journal}";
}
