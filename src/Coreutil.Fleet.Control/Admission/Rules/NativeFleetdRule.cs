using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;

namespace Coreutil.Fleet.Admission.Rules;

/// <summary>A unit with a setting that fleet 1.0 lacks needs an engine and a machine of coreutil.</summary>
internal sealed class NativeFleetdRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome)
    {
        var machines = outcome.Proposal.Before.Machines.Values;
        if (machines.All(machine => machine.IsNative))
        {
            yield break;
        }

        // A script may submit or start a unit that then waits for the installation.
        var weight = outcome.Proposal.IsDeployment ? Weight.IfNew : Weight.Note;
        foreach (var job in outcome.Changed.Where(job => job.Application.Used is not null).DistinctBy(job => (job.Service, job.Unit.Hash)))
        {
            foreach (var (role, candidates) in RolesOf(job, machines))
            {
                if (candidates is [var first, ..] && !candidates.Any(machine => machine.IsNative))
                {
                    string cause = $"Machine({first.Id}) {MachineState.UpstreamAdvice}";
                    string text = $"{job.Name}: {role} is too old for {job.Application.Used}=: {cause}";
                    yield return new($"{job.Service} {role}", text, job.Name) { Weight = weight };
                }
            }
        }
    }

    /// <summary>One engine of coreutil is enough, because it keeps those of fleet 1.0 from leading.</summary>
    private static (string Role, MachineState[] Candidates)[] RolesOf(Job job, IEnumerable<MachineState> machines)
    {
        var wanted = machines.Where(one => job.Requirements.IsMetBy(one.Id) && job.Requirements.FirstUnmetMetadata(one.Metadata) is null);
        return [("every machine that it may run on", [.. wanted]), ("the engine", [.. machines.Where(one => !one.IsEngineDisabled)])];
    }
}
