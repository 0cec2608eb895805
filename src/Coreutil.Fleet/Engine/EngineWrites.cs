using System.Collections.Immutable;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Engine;

/// <summary>Writes the decisions and assignments of a leader, and knows how far the mirror must have come before its next pass.</summary>
internal sealed class EngineWrites(IRegistry registry, EngineMetrics metrics, ILogger log)
{
    // A full pass has 2,000 writes. They must end within the lease, also on a slow store.
    private const int Writers = 64;
    private ulong _lastIndex;

    /// <summary>No write of this engine or an earlier one has a higher index.</summary>
    public ulong LastIndex
    {
        get => Volatile.Read(ref _lastIndex);
        set => Volatile.Write(ref _lastIndex, value);
    }

    /// <summary>Writes the removals, and then the placements. Returns the units whose write the store has refused.</summary>
    public async Task<ImmutableHashSet<string>> CarryOutAsync(Decision[] decisions, CancellationToken cancel)
    {
        var refused = ImmutableHashSet<string>.Empty;
        await Waiting.EachAsync(decisions.OfType<Decision.Unschedule>(), Writers, RemoveAsync);
        await Waiting.EachAsync(decisions.OfType<Decision.Schedule>(), Writers, PlaceAsync);
        return refused;

        async Task RemoveAsync(Decision.Unschedule removal)
        {
            if (Accept(removal, await registry.UnscheduleAsync(removal.UnitName, removal.MachineId, cancel)))
            {
                log.Unscheduled(removal.UnitName, removal.MachineId, removal.Reason);
            }
        }

        async Task PlaceAsync(Decision.Schedule placement)
        {
            if (Accept(placement, await registry.ScheduleAsync(placement.UnitName, placement.MachineId, cancel)))
            {
                log.Scheduled(placement.UnitName, placement.MachineId, placement.Reason);
            }
        }

        bool Accept(Decision decision, ulong index)
        {
            if (index == 0)
            {
                ImmutableInterlocked.Update(ref refused, all => all.Add(decision.UnitName));
                return false;
            }

            Note(index);
            metrics.OnDecision(decision);
            return true;
        }
    }

    public async Task AssignAsync(AssignmentPlan orders, CancellationToken cancel)
    {
        await Waiting.EachAsync(
            orders.Written, Writers, async pair => Note(await registry.WriteAssignmentAsync(pair.Key, pair.Value, cancel)));
        await Waiting.EachAsync(orders.Removed, Writers, id => registry.RemoveAssignmentAsync(id, cancel));
    }

    /// <summary>Makes the next pass wait until the snapshot contains the write with this index.</summary>
    public void Note(ulong index)
    {
        for (ulong known = LastIndex; known < index; known = LastIndex)
        {
            Interlocked.CompareExchange(ref _lastIndex, index, known);
        }
    }
}
