using System.Collections.Immutable;

namespace Coreutil.FunctionalTests.Units;

/// <summary>
/// Judges the only run of unitd by the runs of systemd. systemd has variants, because it orders some events by chance: of two stop
/// jobs of one command, the second may be queued before or after the first one runs.
/// </summary>
internal sealed record ScenarioComparison(Scenario Scenario, Observation Unitd, ImmutableArray<Observation> Systemd)
{
    /// <summary>True if the comparison fails, and another run of systemd could change that.</summary>
    public bool NeedsVariant => FindErrorOfUnitd() is null && FindMismatch() is not null;

    /// <summary>Returns why the scenario fails, or null.</summary>
    public string? FindError() => FindErrorOfUnitd() ?? FindMismatch();

    public override string ToString() => $"---- unitd\n{Unitd}{string.Concat(Systemd.Distinct().Select(run => $"---- systemd\n{run}"))}";

    private string? FindErrorOfUnitd()
    {
        if (!Unitd.IsComplete)
        {
            return "unitd did not complete the scenario";
        }

        if (Scenario is { Difference: not null, Ours.IsEmpty: true })
        {
            return "the scenario declares a difference: add a line 'ours' with what unitd does";
        }

        string? missing = Scenario.Ours.Except(Unitd.ToString().Split('\n')).FirstOrDefault();
        return missing is null ? null : $"the run of unitd lacks the line '{missing}'";
    }

    private string? FindMismatch()
    {
        var variants = Systemd.RemoveAll(run => !run.IsComplete);
        if (variants.IsEmpty)
        {
            return "systemd did not complete the scenario";
        }

        if (Scenario.Difference is { } reason)
        {
            return variants.Any(variant => variant != Unitd) ? null : $"no longer different ({reason}): take the line out";
        }

        return variants.Contains(Unitd) ? null : "the run of unitd equals no run of systemd";
    }
}
