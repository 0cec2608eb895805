using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Migrations.History;
using Coreutil.Fleet.Registry;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Scheduling;

/// <summary>
/// Decides which units are fenced: their machine stops them when it is cut off, and they start elsewhere only after that. A unit is fenced
/// if it cannot bear a second copy, and another machine could take it.
/// </summary>
/// <param name="state">The cluster of <paramref name="snapshot"/>, perhaps after further decisions.</param>
public sealed class FenceRule(RegistrySnapshot snapshot, ClusterState state, Board board)
{
    private readonly Lazy<bool> _isKnownToAll = new(() => state.Machines.Values.All(machine => machine.Fences != FenceScope.None));

    private ILookup<string, Job> Instances => field ??= state.Jobs.Values.Where(IsWantedInstance).ToLookup(job => job.Service);

    /// <summary>Returns the sorted names of the units that will be fenced when all machines follow this rule.</summary>
    public static string[] ListFenced(RegistrySnapshot snapshot)
    {
        var unaware = snapshot.Machines.Values.Where(machine => machine.Fences == FenceScope.None);
        var machines = unaware.Select(machine => KeyValuePair.Create(machine.Id, machine with { Fences = FenceScope.Deployed }));
        var state = ClusterState.Of(DeployedUnits.Foresee(snapshot) with { Machines = snapshot.Machines.SetItems(machines) });
        var rule = new FenceRule(snapshot, state, new(state));
        return [.. state.Machines.Keys.SelectMany(id => rule.ListOn(id) ?? []).Order(StringComparer.Ordinal)];
    }

    /// <summary>Returns the machines whose fenced units may differ because of changes on other machines.</summary>
    /// <param name="changed">The units that may differ between the two.</param>
    public static IEnumerable<string> FindConcerned(RegistrySnapshot before, RegistrySnapshot after, IEnumerable<string> changed)
    {
        bool hasSameMachines = before.Machines == after.Machines && before.Absent == after.Absent && before.Hosts == after.Hosts;
        if (hasSameMachines && changed.All(name => Counts(before, name) == Counts(after, name)))
        {
            return [];
        }

        var ofDeployed = after.Jobs.Values.Where(job => job.IsDeployed && !SaysItBearsTwin(job)).Select(job => job.TargetMachine);
        var ofSetting = after.Machines.Values.Where(machine => machine.Fences == FenceScope.Movable).Select(machine => machine.Id);
        return ofDeployed.OfType<string>().Concat(ofSetting);

        static bool Counts(RegistrySnapshot snapshot, string name) => snapshot.Jobs.TryGetValue(name, out var job) && IsWantedInstance(job);
    }

    /// <summary>Returns <see cref="Assignment.Fenced"/> for a registered machine.</summary>
    public ImmutableArray<string>? ListOn(string machineId)
    {
        var machine = state.Machines[machineId];
        var fenced = board.JobsOn(machineId).Jobs.Where(job => IsFenced(job, machine));
        ImmutableArray<string> names = [.. fenced.Select(job => job.Name).Order(StringComparer.Ordinal)];
        return names.IsEmpty && machine.Fences != FenceScope.Movable ? null : names;
    }

    private static bool IsWantedInstance(Job job) =>
        job is { TargetState: not TargetState.Inactive, IsStopped: false, IsExtra: false } && UnitName.IsInstance(job.Name);

    /// <summary>fleet steers the clients of <c>Port=</c>, so they leave the copy that is cut off.</summary>
    private static bool SaysItBearsTwin(Job job) => job.Requirements.Surge ?? job.Requirements.Service.EndpointPort is not null;

    private bool IsFenced(Job job, MachineState machine)
    {
        if (machine.Fences == FenceScope.Movable)
        {
            return CanMove(job, machine.Id);
        }

        if (!job.IsDeployed || !_isKnownToAll.Value || !MustBeAlone(job, machine.Id))
        {
            return false;
        }

        // The unit manager would stop these too, and one of them may be a site or a database.
        var dependents = board.On(machine.Id).DependentsOf(job.Name).Where(other => !other.Application.IsJob);
        return DemandsFence(job) || dependents.All(other => MustBeAlone(other, machine.Id));
    }

    private bool MustBeAlone(Job job, string machineId)
    {
        var family = FamilyOf(job);
        bool isSingle = family.All(one => one.IsDeployed && !HasTwins(one) && !SaysItBearsTwin(one));
        bool runsProgram = family.Any(one => UnitName.Suffix(one.Name) is "service" or "timer");
        return (DemandsFence(job) || (isSingle && runsProgram)) && CanMove(job, machineId);
    }

    private bool DemandsFence(Job job) => FamilyOf(job).Any(one => one is { IsDeployed: true, Requirements.Surge: false });

    private bool HasTwins(Job job) => job.IsExtra || (UnitName.IsInstance(job.Name) && Instances[job.Service].Skip(1).Any());

    /// <summary>Returns a service with its timers, sockets and paths. They share one answer, because each would start the service.</summary>
    private Job[] FamilyOf(Job job)
    {
        var service = job.Requirements.Triggered is not null && board.PartnersOf(job) is [{ IsGlobal: false } first, ..] ? first : job;
        return [service, .. board.PartnersOf(service).Where(other => !other.IsGlobal)];
    }

    private bool CanMove(Job job, string machineId)
    {
        // A job with Once=true has its one run where it has begun.
        if (job.IsGlobal || job.Application.IsJob || board.GroupOf(job, machineId).Any(one => one.Requirements.IsSticky))
        {
            return false;
        }

        var leaders = LeadersOf(job);
        if (leaders.Any(one => one.Requirements.MachineId is not null))
        {
            return false;
        }

        // The machine that could take the unit may only be absent for a while.
        bool awaitsMachine = snapshot.Absent.Keys.Any(id => snapshot.Hosts.GetValueOrDefault(id) is not { IsForgotten: true });
        return state.Machines.Values.Any(other => other.Id != machineId && leaders.All(one => CouldRun(one, other)))
            || (awaitsMachine && state.IsFenced(job.Name, machineId));
    }

    /// <summary>Returns the job, and the units that it can only follow.</summary>
    private Job[] LeadersOf(Job job)
    {
        var names = Dependents.Of(job.Name, name => Followed(state.Jobs[name]).Where(state.Jobs.ContainsKey));
        return [job, .. names.Select(name => state.Jobs[name])];

        IEnumerable<string> Followed(Job one) => one.Requirements.Peers.Concat(board.PartnersOf(one).Select(other => other.Name));
    }

    /// <summary>The machine's other units and its drain do not count, because they can change while this one's machine is cut off.</summary>
    private static bool CouldRun(Job job, MachineState machine) =>
        Placement.FindObstacle(job with { Requirements = job.Requirements with { Peers = [] } }, machine, neighbours: []) is null;
}
