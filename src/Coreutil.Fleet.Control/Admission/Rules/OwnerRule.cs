using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Admission.Rules;

/// <summary>A deployment changes and removes no unit of another application.</summary>
internal sealed class OwnerRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome)
    {
        var proposal = outcome.Proposal;
        if (!proposal.IsDeployment)
        {
            yield break;
        }

        var services = outcome.Changed.Select(job => job.Service).Concat(proposal.Removed.Select(Instance.ServiceOf)).ToHashSet();
        var foreign = proposal.Before.Jobs.Values.Where(job => job.App is not null && job.App != proposal.App);
        foreach (var job in foreign.Where(job => services.Contains(job.Service)))
        {
            string advice = proposal.App is null ? $"add --app {job.App}" : "rename the file or the application";
            yield return new(job.Name, $"{job.Name} belongs to the application {job.App}: {advice}", job.Name) { Weight = Weight.Always };
        }
    }
}
