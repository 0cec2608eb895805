using Coreutil.Fleet.Admission.Proposals;

namespace Coreutil.Fleet.Data.Rules;

/// <summary>A unit that an application adopts keeps its data.</summary>
internal sealed class AdoptionRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome)
    {
        foreach (var job in outcome.Changed)
        {
            if (!outcome.Proposal.Before.Jobs.TryGetValue(job.Name, out var present) || present.App == job.App)
            {
                continue;
            }

            foreach (var left in DataClaim.Of(present).Except(DataClaim.Of(job)).Where(claim => claim.Setting != DataClaim.Key))
            {
                string advice = left.Setting == DataClaim.Volume
                    ? "keep that until the unit is adopted"
                    : $"write StateDirectory=@DATA@, and add --set DATA={left.Path}";
                string text = $"{job.Name} has its data in {left}, which the new file lacks: {advice}";
                yield return new(job.Name, text, job.Name) { Weight = Weight.Always };
            }
        }
    }
}
