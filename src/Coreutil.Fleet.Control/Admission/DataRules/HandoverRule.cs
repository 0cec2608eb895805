using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Admission.DataRules;

/// <summary>Nobody loads a unit that a deployment has unloaded for its successor, because both would write to the same data.</summary>
internal sealed class HandoverRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome)
    {
        var before = outcome.Proposal.Before;
        var loaded = outcome.Changed.Where(job => job.TargetState != TargetState.Inactive && !job.Requirements.Data.IsEmpty);
        return
            from job in loaded
            where before.Jobs.GetValueOrDefault(job.Name)?.TargetState == TargetState.Inactive
            from deployment in before.Deployments.Values
            where job.CreatedIndex <= deployment.Plan.KnownIndex
            from step in deployment.Plan.Steps
            where step.Renames?.Unit == job.Name
            where !deployment.Progress.IsOver || outcome.Units.GetValueOrDefault(step.Unit)?.TargetState == TargetState.Launched
            let advice = deployment.Progress.IsOver ? $"destroy {step.Unit} first" : $"wait for it, or abort it with {deployment.AbortHint}"
            let text = $"deployment {deployment.Number} gives the data of {job.Name} to {step.Unit}: {advice}"
            select new Violation(job.Name, text, job.Name) { Weight = Weight.Always };
    }
}
