using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Admission.DataRules;

/// <summary>Warns where data gives a unit another machine than its file suggests.</summary>
internal sealed class PlacementRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome)
    {
        var before = outcome.Proposal.Before;
        bool showsWarnings = outcome.Proposal.Kind != ProposalKind.SingleUnit;
        foreach (var job in outcome.Changed.Where(job => showsWarnings && Outcome.CanRun(job)).DistinctBy(job => job.Service))
        {
            var sharers = DataClaim.Of(job).Where(claim => claim.Data is { IsLasting: true })
                .SelectMany(claim => outcome.FindSharing(job, claim)).Select(use => use.Job);
            if ((DataTexts.FindStalePin(job) ?? Spreading.Explain(job, sharers, outcome.Units, before.Data)) is { } text)
            {
                yield return new(job.Name, $"{job.Name} {text}") { Weight = Weight.Warning };
            }
        }
    }
}
