using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Admission.Rules;

/// <summary>Says if <c>MembersOnly=</c> takes a global unit off a worker, because the plan of a deployment has no step for that.</summary>
internal sealed class MembersOnlyRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome) =>
        from job in outcome.Changed
        where job is { IsGlobal: true, Requirements.NeedsMember: true, TargetState: not TargetState.Inactive }
        from state in outcome.Proposal.Before.StatesOf(job.Name)
        where outcome.Proposal.Before.Machines.GetValueOrDefault(state.MachineId) is { IsMember: false }
        let text = $"{job.Name} stops on Machine({state.MachineId}), because it has MembersOnly=true"
        select new Violation(text, text) { Weight = Weight.Note };
}
