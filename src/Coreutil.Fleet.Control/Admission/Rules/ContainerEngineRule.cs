using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Admission.Rules;

/// <summary>The engine of some machine has the settings of a container. Outside a deployment the unit may wait for one.</summary>
internal sealed class ContainerEngineRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome)
    {
        var containers = outcome.Changed.Where(job => job.Application.Container is not null && job.TargetState != TargetState.Inactive);
        foreach (var job in containers.DistinctBy(job => (job.Service, job.Unit.Hash)))
        {
            // fleetctl itself tells of a cluster without any engine.
            var machines = Array.FindAll(outcome.MachinesFor(job), machine => machine.ContainerEngine is not null);
            string?[] lacks = Array.ConvertAll(machines, machine => Placement.FindLackOfEngine(job.Application.Container, machine));
            if (lacks.Length == 0 || lacks.Any(lack => lack is null))
            {
                continue;
            }

            string cause = $"{job.Name} fits no machine. Machine({machines[0].Id}): {lacks[0]}";
            yield return new($"{job.Service} {lacks[0]}", $"{cause}: change that line, or add such a machine", job.Name)
            {
                Weight = outcome.Proposal.IsDeployment && !job.IsGlobal ? Weight.IfNew : Weight.Note,
            };
        }
    }
}
