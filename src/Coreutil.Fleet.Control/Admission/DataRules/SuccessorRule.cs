using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Admission.DataRules;

/// <summary>A user hands data over by stopping one service and creating another. The first then does not start beside the second.</summary>
internal sealed class SuccessorRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome)
    {
        foreach (var job in outcome.Changed.Where(IsLaunchedWriter))
        {
            if (outcome.Proposal.Before.Jobs.GetValueOrDefault(job.Name) is not { IsStopped: true } stopped)
            {
                continue;
            }

            foreach (var claim in DataClaim.DataOf(job))
            {
                var users = outcome.FindSharing(job, claim).Where(use => use.Claim.Place == claim.Place).Select(use => use.Job);
                if (users.FirstOrDefault(other => HasTakenOver(other, stopped) && !outcome.AreTied(job, other)) is { } successor)
                {
                    string text = $"{successor.Name} has taken over {claim} since {job.Name} was stopped: "
                        + "stop that one first, or share the data with MachineOf=";
                    yield return new(job.Name, text, job.Name) { Weight = Weight.Always };
                }
            }
        }
    }

    private static bool IsLaunchedWriter(Job job) => job.TargetState == TargetState.Launched && SharedDataRule.IsWriter(job);

    private static bool HasTakenOver(Job other, Job stopped) => IsLaunchedWriter(other)
        && other.CreatedIndex > stopped.StopIndex && other.TargetMachine == stopped.TargetMachine && other.Service != stopped.Service;
}
