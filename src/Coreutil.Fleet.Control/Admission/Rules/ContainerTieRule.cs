using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Data.Rules;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;

namespace Coreutil.Fleet.Admission.Rules;

/// <summary>
/// Containers with a common network or volume are tied to one machine, because they would otherwise meet only by chance. A unit that is
/// started alone may come before the unit that ties it, so only a deployment is judged.
/// </summary>
internal sealed class ContainerTieRule : IAdmissionRule
{
    public IEnumerable<Violation> Find(Outcome outcome)
    {
        if (!outcome.Proposal.IsDeployment)
        {
            return [];
        }

        var volumes = FindUntied(outcome, container => container.NamedVolumes, NeedsTieForVolume).Select(pair =>
            new Violation(
                $"{pair.Job} volume {pair.Name}", SharedDataRule.Describe(outcome.Units[pair.Job], $"Volume={pair.Name}", pair.Other)));

        // The instances of one service need not meet in their network.
        var networks =
            from pair in FindUntied(outcome, container => container.NamedNetworks, (job, other) => job.Service != other.Service)
            let text = $"{pair.Job} shares Network={pair.Name} with {pair.Other}, but each machine has its own: "
                + "tie them with MachineOf= in [X-Fleet], or replace the network by Port= and Connect="
            select new Violation($"{pair.Job} network {pair.Name}", text);
        return volumes.Concat(networks);
    }

    /// <summary>A job of another owner, such as that of <c>fleetctl run</c>, finds the volume by its record.</summary>
    private static bool NeedsTieForVolume(Job job, Job other) => !other.Application.IsJob || other.App == job.App;

    private static IEnumerable<(string Job, string Name, string Other)> FindUntied(
        Outcome outcome, Func<ContainerSection, IEnumerable<string>> namesOf, Func<Job, Job, bool> needsTie)
    {
        foreach (var (job, name, others) in outcome.FindContainerUsers(namesOf).Where(use => !use.Job.IsGlobal))
        {
            if (others.FirstOrDefault(other => !other.IsGlobal && needsTie(job, other) && !outcome.Ties.AreTied(job, other)) is { } untied)
            {
                yield return (job.Name, name, untied.Name);
            }
        }
    }
}
