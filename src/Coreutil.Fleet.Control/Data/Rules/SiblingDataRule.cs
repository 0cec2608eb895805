using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Data.Rules;

/// <summary>
/// No new instance takes the place of one that is stopped or gone by accident. Both name the same data, but the scheduler keeps the
/// copies of instances apart.
/// </summary>
internal sealed class SiblingDataRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome)
    {
        foreach (var job in outcome.Changed.Where(job => Outcome.CanRun(job) && WriterRule.IsWriter(job)))
        {
            foreach (var claim in DataClaim.DataOf(job).Where(claim => !outcome.HasUsed(job, claim)))
            {
                var siblings = outcome.UsesOf(claim).Select(use => use.Unit).Where(unit => DataView.AreSiblings(job.Name, unit)).ToList();
                if (siblings is [var sibling, ..] && !siblings.Exists(IsLaunched))
                {
                    string text = $"{job.Name} starts empty on any machine where {sibling} has not run, because each instance has "
                        + $"its own copy of {claim}";
                    yield return new(claim.Place, text, job.Name)
                    {
                        Weight = job.Requirements.IsStrict && !IsLoaded(job.Name) ? Weight.UnlessAbandoned : Weight.Note,
                        Advice = $"for that data, start {sibling} instead",
                    };
                }
            }
        }

        bool IsLoaded(string unit) => outcome.Proposal.Before.Jobs.GetValueOrDefault(unit) is { TargetState: not TargetState.Inactive };

        bool IsLaunched(string unit) => outcome.Units.GetValueOrDefault(unit) is { TargetState: TargetState.Launched };
    }
}
