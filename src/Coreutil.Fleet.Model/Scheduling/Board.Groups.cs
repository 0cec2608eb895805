using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Data;

namespace Coreutil.Fleet.Scheduling;

// The units that share a machine, move together or stop together.
public sealed partial class Board
{
    /// <summary>Returns the timers, sockets and paths that name this unit, whether they are tied to it or not.</summary>
    public IEnumerable<Job> TriggersOf(string name) => _triggers.Of(name).Select(trigger => _jobs[trigger]);

    /// <summary>Returns the service of a timer, socket or path, or the triggers of a service (<see cref="Ties"/>).</summary>
    public IReadOnlyList<Job> PartnersOf(Job job)
    {
        bool mayHaveAny = job.Requirements.Triggered is not null || _triggers.Of(job.Name).Count > 0;
        if (!mayHaveAny || !_jobs.TryGetValue(job.Name, out var stored))
        {
            return [];
        }

        // A global service does not follow its trigger.
        var triggers = stored.IsGlobal ? [] : TriggersOf(job.Name).Where(trigger => TiedServiceOf(trigger) is not null);
        return TiedServiceOf(stored) is { } service ? [service, .. triggers] : [.. triggers];
    }

    /// <summary>Returns the job, and all jobs of the machine that <c>MachineOf=</c>, a trigger or shared data ties to it.</summary>
    public ImmutableArray<Job> GroupOf(Job job, string machineId) => GroupOf(job, one => PeersOf(one, machineId));

    /// <summary>Returns <see cref="DataUsers.Around"/>, without the pairs that <see cref="Spreading"/> lets part.</summary>
    public IEnumerable<PlacedJob> SharersOf(Job job) => DataUsers.Around(job).Where(other =>
        !Spreading.AreOnlyNested(job, other.Job) || !Spreading.Spreads(job.Requirements.IsSticky ? other.Job : job, _jobs, _data));

    /// <summary>True if the job has a reason to join a unit of the machine. Non-owners of its data are none if they can follow.</summary>
    public bool HasTieOn(Job job, string machineId)
    {
        bool leadsNonOwners = DataView.RoleOf(job) == DataRole.Owner && !job.Requirements.IsStrict && job.TargetMachine != machineId;
        return PeersOf(job, machineId, withNonOwners: !leadsNonOwners).Any(other => other.Name != job.Name);
    }

    /// <summary>Returns the job, and then the jobs without a machine that can only go where it goes.</summary>
    public IEnumerable<Job> WithUnplacedFollowers(Job job)
    {
        return GroupOf(job, FindFollowers).OrderBy(one => one.Name != job.Name);

        IEnumerable<Job> FindFollowers(Job one) => _followers.Of(one.Name).Select(name => _jobs[name])
            .Append(Ties.ServiceOf(one, _jobs)).OfType<Job>()
            .Where(other => MachineOf(other) is null);
    }

    /// <summary>
    /// Returns the jobs of the machine in groups that must move together, because of <c>MachineOf=</c>, <c>Requires=</c> or a trigger.
    /// </summary>
    public IEnumerable<ImmutableArray<Job>> GroupsOn(string machineId)
    {
        var grouped = new HashSet<string>(StringComparer.Ordinal);
        var jobs = JobsOn(machineId);
        foreach (var job in jobs.Jobs.ToArray().Where(job => !grouped.Contains(job.Name)))
        {
            var group = GroupOf(
                job, one => [.. PeersOf(one, machineId), .. jobs.InOrder(one.Requirements.Needs), .. jobs.DependentsOf(one.Name)]);
            grouped.UnionWith(group.Select(member => member.Name));
            yield return group;
        }
    }

    /// <summary>Returns the job's instance on the machine, and the instances that the unit manager stops together with it.</summary>
    public ImmutableArray<Instance> StopsWith(Job job, string machineId)
    {
        var dependents = _units.GetValueOrDefault(machineId)?.DependentsOf(job.Name) ?? [];
        return [.. dependents.Prepend(job).Select(unit => Instance.Of(unit, machineId))];
    }

    private IEnumerable<Job> PeersOf(Job job, string machineId, bool withNonOwners = true)
    {
        var jobs = JobsOn(machineId);
        var sharers = SharersOf(job).Where(other => other.MachineId == machineId && !DataView.AreApart(job, other.Job))
            .Where(other => withNonOwners || other.Job.Requirements.IsSticky);
        var tied = PartnersOf(job).Concat(sharers.Select(other => other.Job)).Select(other => other.Name);
        return jobs.InOrder(job.Requirements.Peers.Concat(tied)).Concat(jobs.FollowersOf(job.Name));
    }

    private Job? TiedServiceOf(Job trigger)
    {
        var service = trigger.IsGlobal || trigger.TargetState == TargetState.Inactive ? null : Ties.ServiceOf(trigger, _jobs);
        return service?.TargetState == TargetState.Inactive ? null : service;
    }

    private static ImmutableArray<Job> GroupOf(Job job, Func<Job, IEnumerable<Job>> findTied)
    {
        List<Job> group = [job];
        HashSet<string> known = [job.Name];
        for (int next = 0; next < group.Count; next++)
        {
            group.AddRange(findTied(group[next]).Where(other => known.Add(other.Name)));
        }

        return [.. group.OrderBy(one => one.Requirements.Peers.Count).ThenBy(one => one.Name, StringComparer.Ordinal)];
    }
}
