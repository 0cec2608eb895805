using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Scheduling;

/// <summary>
/// The changes to the assignments of the machines. If the cluster contains an upstream fleetd, there are no assignments: all agents then read the whole
/// registry, as upstream's agent does.
/// </summary>
public sealed record AssignmentPlan(ImmutableArray<KeyValuePair<string, Assignment>> Written, ImmutableArray<string> Removed)
{
    /// <summary>
    /// The number of machines that check the lease in every interval. The others check it rarely, because a thousand machines would load the store.
    /// </summary>
    private const int Standbys = 6;

    /// <param name="registry">The present registry.</param>
    /// <param name="after">The cluster after the decisions.</param>
    /// <param name="board">The board of that cluster.</param>
    /// <param name="machineIds">The machines whose assignment may be wrong.</param>
    public static AssignmentPlan Of(RegistryIndex registry, ClusterState after, Board board, IEnumerable<string> machineIds)
    {
        var snapshot = registry.Snapshot;
        if (!snapshot.Layout.HasAssignments())
        {
            return new([], [.. snapshot.Assignments.Keys]);
        }

        string[] standbys = [.. StandbysOf(snapshot)];
        var fence = new FenceRule(snapshot, after, board);
        var preparations = after.Preparations.ToLookup(one => one.Machine, StringComparer.Ordinal);
        var byPresence = machineIds.Order(StringComparer.Ordinal).ToLookup(snapshot.Machines.ContainsKey);
        var wanted = byPresence[true].Select(id => KeyValuePair.Create(id, OrdersOf(id)));
        return new(
            [.. wanted.Where(pair => !IsTold(snapshot.Assignments.GetValueOrDefault(pair.Key)?.Orders, pair.Value))],
            [.. byPresence[false].Where(id => snapshot.Assignments.TryGetValue(id, out var told) && IsOutdated(id, told.Orders, after))]);

        Assignment OrdersOf(string id)
        {
            var units = UnitsOn(id, board, after);
            var copies = units.SelectMany(job => CopiesOf(job, id, after.Data));
            return OrdersFor(id, units, registry.StatesOn(id), snapshot.Epoch) with
            {
                IsStandby = standbys.Contains(id),
                Disk = snapshot.Machines[id].Disk,
                Reboot = after.Drains.GetValueOrDefault(id)?.Reboot is { Stage: RebootStage.Ordered } mark ? mark.Instance : null,
                Fenced = fence.ListOn(id),
                Preparations = [.. preparations[id]],
                Siblings = Siblings.Of(units, after.Jobs.Values, snapshot),
                OnTrial = RouteTrials.Select(units, id, after),
                Previews = units.Where(job => snapshot.FindPreviewOf(job) is not null)
                    .ToImmutableDictionary(job => job.Name, job => snapshot.FindPreviewOf(job)!.Id),
                Copies = [.. copies.OrderBy(copy => copy.Unit, StringComparer.Ordinal)],
            };
        }
    }

    public static IEnumerable<string> StandbysOf(RegistrySnapshot snapshot) =>
        snapshot.Machines.Values.Where(machine => !machine.IsEngineDisabled).Take(Standbys).Select(machine => machine.Id);

    /// <summary>
    /// A restart stops its unit only through the orders of the machine. The desired state stays "launched", so the unit starts again as
    /// soon as the restart goes on or is gone. The dependents keep their orders, because the agent starts them only after the unit.
    /// A timer, socket or path is only loaded too while its service is not on the machine, and a timer during a maintenance.
    /// </summary>
    private static ImmutableArray<Job> UnitsOn(string machineId, Board board, ClusterState state)
    {
        var stopping = state.Restarts.Where(restart => restart.Stage == RestartStage.Stopping && restart.Machine == machineId);
        string[] stopped = [.. stopping.Select(restart => restart.Unit)];
        var units = board.UnitsOn(machineId).Where(job => !state.KeepsUnloaded(job, machineId));
        return [.. units.Select(job => IsHeld(job) && !job.IsStopped ? job with { TargetState = TargetState.Loaded, StopId = null } : job)];

        bool IsHeld(Job job) =>
            stopped.Contains(job.Name) || state.IsPaused(job) || Ties.FindAbsentService(job, machineId, state, board) is not null;
    }

    /// <summary>
    /// True if the orders of an absent machine are no longer right. The machine follows the orders that it finds when it comes back. Without orders it waits
    /// for new ones.
    /// </summary>
    private static bool IsOutdated(string machineId, Assignment? told, ClusterState after) =>
        !after.Late.Contains(machineId) || told?.Reboot is not null
        || told?.Preparations.Any(order => order.Task is not null) == true
        || told?.Units.All(unit =>
            after.Jobs.TryGetValue(unit.Name, out var job) && unit == DesiredUnit.Of(job, machineId) && (job.IsGlobal || job.TargetMachine == machineId)) != true;

    /// <summary>Returns the orders for one machine.</summary>
    /// <param name="machineId">The machine.</param>
    /// <param name="units">The units that belong on the machine.</param>
    /// <param name="published">The units whose state the machine has published.</param>
    /// <param name="epoch">The name of the registry.</param>
    public static Assignment OrdersFor(string machineId, IReadOnlyCollection<Job> units, IEnumerable<string> published, string? epoch)
    {
        var names = units.Select(job => job.Name).ToHashSet(StringComparer.Ordinal);
        var finished = units.Where(job => job.HasRun && job.Application.HasDownloads).Select(job => job.Name);
        return new(IsStandby: false, [.. units.OrderBy(job => job.Name, StringComparer.Ordinal).Select(job => DesiredUnit.Of(job, machineId))])
        {
            Leaving = [.. published.Where(name => !names.Contains(name))],
            Finished = [.. finished.Order(StringComparer.Ordinal)],
            Epoch = epoch,
        };
    }

    /// <summary>
    /// True if the machine already has these orders. Units that have left since then do not matter to the machine, so they are not worth a write.
    /// </summary>
    private static bool IsTold(Assignment? told, Assignment wanted) =>
        told is not null && told.OnTrial.SequenceEqual(wanted.OnTrial) && told.Siblings.SequenceEqual(wanted.Siblings)
        && (told.IsStandby, told.Epoch, told.Disk, told.Reboot) == (wanted.IsStandby, wanted.Epoch, wanted.Disk, wanted.Reboot)
        && told.Preparations.SequenceEqual(wanted.Preparations) && told.Finished.SequenceEqual(wanted.Finished)
        && (told.Fenced is { } fenced && wanted.Fenced is { } next ? fenced.SequenceEqual(next) : told.Fenced == wanted.Fenced)
        && told.Units.SequenceEqual(wanted.Units) && told.Copies.SequenceEqual(wanted.Copies) && wanted.Leaving.All(told.Leaving.Contains);

    private static IEnumerable<RecordedCopy> CopiesOf(Job job, string machineId, DataCatalog data)
    {
        if (job is not { Requirements.IsStrict: true, IsExtra: false } || DataView.RoleOf(job) != DataRole.Owner)
        {
            return
                from record in job.Requirements.Data.IsEmpty ? [] : data.UsedBy(job.Name)
                from use in record.Uses
                where use is { IsFirst: true, IsUnchosen: true } && (use.Unit, use.Machine) == (job.Name, machineId)
                select new RecordedCopy(job.Name, record.Place.Key, use.Stamp, IsFirst: true);
        }

        return
            from place in NamedData.WrittenPlaces(job.Requirements.Data)
            let stamp = data.Find(place)?.StampOn(machineId)
            where stamp is not null
            select new RecordedCopy(job.Name, place.Key, stamp.Value);
    }
}
