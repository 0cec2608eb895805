using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;

namespace Coreutil.Fleet.Admission;

/// <summary>Finds the containers that would use one name in the engine of a machine.</summary>
internal static class ContainerUsers
{
    /// <summary>Returns each name of a changed container, with its other users that may get the same machine.</summary>
    public static IEnumerable<(Job Job, string Name, IEnumerable<Job> Others)> Of(
        Outcome outcome, Func<ContainerSection, IEnumerable<string>> namesOf)
    {
        var users = new Lazy<ILookup<string, Job>>(() => UsesOf(outcome.Units.Values).ToLookup(use => use.Name, use => use.Job));
        foreach (var (job, name) in UsesOf(outcome.Changed))
        {
            yield return (job, name, users.Value[name].Where(other => other.Name != job.Name && !Outcome.NeverMeet(job, other)));
        }

        IEnumerable<(Job Job, string Name)> UsesOf(IEnumerable<Job> jobs) =>
            from job in jobs
            where job.Application.Container is not null && Outcome.CanRun(job)
            from name in namesOf(job.Application.Container!)
            select (job, name);
    }
}
