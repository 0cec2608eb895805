using System.Collections.Immutable;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Engine.Moves;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Data.Runs;

/// <summary>Turns a request into the steps of a run. All that the registry can refuse is refused here, before anything stops.</summary>
internal sealed class DataPlanner(ClusterState state, DateTimeOffset now)
{
    private const int MostNamedMachines = 3;

    /// <summary>The check reads the whole snapshot, because the download deletes the present files.</summary>
    private static readonly DataAction[] _inPlace =
    [
        DataAction.Prepare, DataAction.Check, DataAction.Prepare, DataAction.Stop, DataAction.Download, DataAction.Install,
        DataAction.Switch, DataAction.Start,
    ];

    private readonly DataRules _rules = new(state);

    private MovePlanner Moves => field ??= new(state);

    public (DataRun? Run, string? Refusal) Plan(DataRequest request)
    {
        if (!state.Jobs.TryGetValue(request.Unit, out var job))
        {
            return (null, $"{request.Unit} does not exist: deploy or submit it first");
        }

        if (_rules.WhyUnfit(request, job) is { } unfit)
        {
            return (null, unfit);
        }

        string? home = _rules.HomeOf(job);
        if (request.Kind == DataRunKind.Move && home is not null && HasArrived(request, home))
        {
            return (new(request, now, [job.Name], home, Steps: [], home) { IsOver = true }, null);
        }

        if (request is { Options.Path: not null, MachineId: { } receiver })
        {
            return PlanFetch(request, job, home, receiver);
        }

        if (_rules.WhyUnreachable(request, job, home) is { } unreachable)
        {
            return (null, unreachable);
        }

        bool isAtHome = request.Kind is DataRunKind.Backup or DataRunKind.Verify;
        return isAtHome ? PlanAtHome(request, job, home!) : PlanTransfer(request, job, home);
    }

    private static bool HasArrived(DataRequest request, string home) =>
        request.MachineId is null ? !request.Leave.Contains(home) : request.MachineId == home;

    private static DataStep Step(DataAction action, Job job, string machineId) =>
        new("", action, job.Name, machineId, DataRules.KeysOf(job));

    private (DataRun?, string?) PlanAtHome(DataRequest request, Job job, string home)
    {
        DataStep[] steps = request.Kind == DataRunKind.Verify
            ? [Step(DataAction.Verify, job, home)]
            : [Step(DataAction.Prepare, job, home), Step(DataAction.Backup, job, home)];
        return (RunOf(request, FindSharers(job, home), home, home, steps), null);
    }

    /// <summary>The unit counts as the source, so that the rules for its backups hold on that machine.</summary>
    private (DataRun?, string?) PlanFetch(DataRequest request, Job job, string? home, string to) =>
        _rules.WhyNoReader(request with { Source = job.Name }, to) is { } obstacle
            ? (null, $"{_rules.Label(to)} cannot fetch the files: {obstacle}")
            : (RunOf(request, [job], home, to, [Step(DataAction.Verify, job, to)]), null);

    private (DataRun?, string?) PlanTransfer(DataRequest request, Job job, string? home)
    {
        string? from = home is null ? null : FormerDisk.MachineOf(home);
        bool canStay = request.Kind == DataRunKind.Restore && from is not null && state.HasAgent(from);
        bool stays = canStay && (request.MachineId ?? from) == from;
        var group = stays ? FindSharers(job, from!) : FindGroup(job);
        Job[] owners = [.. group.Where(one => IsRestored(one) || (!stays && one.Application.Backup is not null))];
        if (!stays && _rules.WhyTied(request, group, owners) is { } tie)
        {
            return (null, tie);
        }

        // A pin gives way to a named destination, and to the loss of its machine. A drain leaves it as it is.
        string? to = stays ? from : request.MachineId ?? Choose();
        bool mayUnpin = request.MachineId is not null || (request.Kind == DataRunKind.Restore && to is null);
        if (mayUnpin)
        {
            group = [.. group.Select(one => WithoutPin(one, request))];
            to ??= Choose();
        }

        if (to is null)
        {
            var others = state.Machines.Keys.Except(request.Leave).Take(MostNamedMachines);
            var reasons = others.Select(id => $" ({_rules.Label(id)}: {WhyNot(id)})");
            return (null, $"no other machine can take {job.Name} and its data{string.Concat(reasons)}");
        }

        if (WhyNot(to) is { } obstacle)
        {
            return (null, $"{_rules.Label(to)} cannot take {job.Name}: {obstacle}");
        }

        if (request.Options.IsInPlace)
        {
            string elsewhere = $"--in-place replaces the files on the machine that has {job.Name}: leave it out for another machine";
            var steps = Array.ConvertAll(_inPlace, action => Step(action, job, to));
            return stays ? (RunOf(request, group, home, to, steps), null) : (null, elsewhere);
        }

        // The other databases of a group lose nothing in a restore, unless their machine is lost too.
        bool isLost = home is null || !state.HasAgent(home);
        var byWay = owners.ToLookup(owner => isLost || IsRestored(owner));
        return (RunOf(request, group, home, to, ListSteps(job, [.. byWay[true]], [.. byWay[false]], from ?? to, to)), null);

        bool IsRestored(Job one) => request.Kind == DataRunKind.Restore && one.Name == job.Name;

        string? WhyNot(string id) => _rules.WhyNoTarget(request, owners, id) ?? (stays ? null : FindObstacle(group, id));

        string? Choose() => Moves.Board.Choose(group[0].Service, Resources.Sum(group), Takes)?.Id;

        bool Takes(MachineState machine) => !request.Leave.Contains(machine.Id) && WhyNot(machine.Id) is null;
    }

    /// <summary>The first backup of a move makes the final one short, and gives the target something to read before the stop.</summary>
    private static DataStep[] ListSteps(Job job, Job[] restored, Job[] moved, string from, string to) =>
    [
        Step(DataAction.Prepare, job, to),
        .. moved.Select(owner => Step(DataAction.Backup, owner, from)),
        .. moved.Select(owner => Step(DataAction.Check, owner, to)),
        .. restored.Select(owner => Step(DataAction.Download, owner, to)),
        Step(DataAction.Prepare, job, to),
        Step(DataAction.Stop, job, from),
        .. moved.Select(owner => Step(DataAction.FinalBackup, owner, from)),
        .. moved.Select(owner => Step(DataAction.Download, owner, to)),
        .. restored.Concat(moved).Select(owner => Step(DataAction.Install, owner, to)),
        Step(DataAction.Switch, job, to),
        Step(DataAction.Start, job, to),
    ];

    private DataRun RunOf(DataRequest request, ImmutableArray<Job> group, string? from, string to, DataStep[] steps)
    {
        string[] units = [.. group.Select(job => job.Name)];
        var numbered = steps.Select((step, number) => step with { Id = $"{request.Id}-{number}" });
        return new(request, now, units, to, [.. numbered], from) { Healthy = Array.FindAll(units, MustBeHealthy) };

        bool MustBeHealthy(string unit) =>
            (request.Kind == DataRunKind.Restore && unit == request.Unit) || Readiness.IsPresumedHealthy(state, new(unit));
    }

    /// <summary>Returns the unit, the others that name its data on the machine, and their timers, sockets and paths.</summary>
    private ImmutableArray<Job> FindSharers(Job job, string machineId)
    {
        var users = DataRules.PlacesOf(job).SelectMany(Moves.Board.DataUsers.Of).Where(user => user.MachineId == machineId);
        Job[] sharers = [job, .. users.Select(user => user.Job)];
        return [.. sharers.Concat(sharers.SelectMany(Moves.Board.PartnersOf)).DistinctBy(one => one.Name)];
    }

    /// <summary>A unit without a machine goes alone, and draws its peers when it is placed.</summary>
    private ImmutableArray<Job> FindGroup(Job job)
    {
        var groups = job.TargetMachine is { } machineId ? Moves.Board.GroupsOn(machineId) : [];
        return groups.FirstOrDefault(group => group.Any(one => one.Name == job.Name), [WithoutPeers(job)]);
    }

    private static Job WithoutPeers(Job job) => job with { Requirements = job.Requirements with { Peers = [] } };

    /// <summary>A pin may keep secrets from the workers, so only a user who names one sends the unit there.</summary>
    private Job WithoutPin(Job job, DataRequest request)
    {
        var own = job.Requirements;
        bool avoidsWorkers = own.MachineId is not null && request.MachineId is null && state.Machines.Values.Any(one => one.IsMember);
        return job with { Requirements = own with { MachineId = null, NeedsMember = own.NeedsMember || avoidsWorkers } };
    }

    private string? FindObstacle(ImmutableArray<Job> group, string machineId)
    {
        if (state.Drains.ContainsKey(machineId))
        {
            return "the machine is drained";
        }

        foreach (var job in group)
        {
            if (Moves.Board.On(machineId).FindObstacle(WithoutPeers(job)) is { } obstacle)
            {
                return group.Length == 1 ? obstacle : $"{job.Name} must go there too: {obstacle}";
            }
        }

        return Moves.Fits(group, state.Machines[machineId]) ? null : "it and the units that are tied to it do not fit there together";
    }
}
