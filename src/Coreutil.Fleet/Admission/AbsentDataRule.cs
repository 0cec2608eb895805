using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Admission;

/// <summary>
/// A deployment says before its first step that a new unit cannot reach its data. Other commands leave a strict unit waiting, so
/// fleetctl asks after them.
/// </summary>
internal sealed class AbsentDataRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome)
    {
        var proposal = outcome.Proposal;
        var created = outcome.Changed.Where(job => !proposal.Before.Jobs.ContainsKey(job.Name) && DataView.PlacesOf(job).Length > 0)
            .Select(job => job.Name).ToHashSet(StringComparer.Ordinal);
        if (proposal.Kind != ProposalKind.Deployment || created.Count == 0)
        {
            yield break;
        }

        var notices = DataForecast.Of(ClusterState.Of(proposal.Before) with { Jobs = proposal.UnitsAfter });
        foreach (var (unit, text, isWaiting) in notices.Where(notice => created.Contains(notice.Unit)))
        {
            yield return new(unit, $"{unit} {text}", unit) { Weight = isWaiting ? Weight.Always : Weight.Warning };
        }
    }
}
