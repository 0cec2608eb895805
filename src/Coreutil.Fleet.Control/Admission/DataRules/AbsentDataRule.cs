using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Admission.DataRules;

/// <summary>
/// A deployment says before its first step that a unit cannot reach data that it newly names. Other commands leave a strict unit
/// waiting, so fleetctl asks after them.
/// </summary>
internal sealed class AbsentDataRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome)
    {
        var proposal = outcome.Proposal;
        var units = outcome.Changed.Where(job => NamesNewData(job, outcome)).Select(job => job.Name).ToHashSet(StringComparer.Ordinal);
        if (proposal.Kind != ProposalKind.Deployment || units.Count == 0)
        {
            yield break;
        }

        var notices = DataForecast.Of(ClusterState.Of(proposal.Before) with { Jobs = proposal.UnitsAfter });
        foreach (var (unit, text, isWaiting) in notices.Where(notice => units.Contains(notice.Unit)))
        {
            yield return new(unit, $"{unit} {text}", unit) { Weight = isWaiting ? Weight.Always : Weight.Warning };
        }
    }

    private static bool NamesNewData(Job job, Outcome outcome)
    {
        var had = outcome.Proposal.Before.Jobs.TryGetValue(outcome.PresentNameOf(job), out var present) ? DataView.PlacesOf(present) : [];
        return DataView.PlacesOf(job).Except(had).Any();
    }
}
