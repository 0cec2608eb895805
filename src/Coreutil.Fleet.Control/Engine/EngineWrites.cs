using System.Collections.Immutable;
using Coreutil.Fleet.Applications;
using Coreutil.Fleet.Applications.Planning;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Migrations.History;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Applications;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Scheduling;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Engine;

/// <summary>Writes the decisions and assignments of a leader, and knows how far the mirror must have come before its next pass.</summary>
/// <param name="keepLease">Renews the lease when that is due, because a full pass can take longer than it. Throws if it is lost.</param>
internal sealed class EngineWrites(IRegistry registry, Func<CancellationToken, Task> keepLease, EngineMetrics metrics, ILogger log)
{
    private const int Writers = 256;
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
        await WriteAllAsync(decisions.OfType<Decision.Unschedule>(), RemoveAsync, cancel);
        await WriteAllAsync(decisions.OfType<Decision.Schedule>(), PlaceAsync, cancel);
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
        await WriteAllAsync(orders.Written, async pair => Note(await registry.WriteAssignmentAsync(pair.Key, pair.Value, cancel)), cancel);
        await WriteAllAsync(orders.Removed, id => registry.RemoveAssignmentAsync(id, cancel), cancel);
    }

    /// <summary>
    /// A unit that is destroyed and started again between two assignments just continues. Its machine sees no change, so it does not know
    /// that the launch key is gone, and <c>fleetctl start</c> would wait for that key in vain.
    /// </summary>
    public Task RestoreLaunchKeysAsync(Decision[] accepted, RegistrySnapshot snapshot, TimeSpan ttl, CancellationToken cancel)
    {
        var unnoticed = accepted.OfType<Decision.Schedule>().Where(one => IsUnnoticed(snapshot.Jobs[one.UnitName], one.MachineId));
        return WriteAllAsync(unnoticed, one => registry.BeatLaunchedAsync(one.UnitName, one.MachineId, ttl, cancel), cancel);

        bool IsUnnoticed(Job job, string machineId) => job is { TargetState: TargetState.Launched, LaunchedOn: null }
            && snapshot.StatesOf(job.Name).Any(state => state.MachineId == machineId)
            && snapshot.Assignments.GetValueOrDefault(machineId)?.Orders?.Units.Contains(DesiredUnit.Of(job, machineId)) == true;
    }

    /// <summary>Returns false if a user has changed one of the records meanwhile.</summary>
    public async Task<bool> ChangeDataAsync(IEnumerable<DataChange> changes, CancellationToken cancel)
    {
        int refusals = 0;
        await WriteAllAsync(changes, ChangeAsync, cancel);
        return refusals == 0;

        async Task ChangeAsync(DataChange change)
        {
            ulong index = await registry.ChangeDataAsync(change, cancel);
            Note(index);
            Interlocked.Add(ref refusals, index == 0 ? 1 : 0);
        }
    }

    public Task MarkDataAsync(KeyValuePair<string, string>[] marks, CancellationToken cancel) =>
        WriteAllAsync(marks, async mark => Note(await registry.MarkDataAsync(mark.Key, mark.Value, cancel)), cancel);

    /// <summary>Stores the results of the deployments that have ended. Returns true if that has outdated the snapshot.</summary>
    public async Task<bool> RecordResultsAsync(RegistrySnapshot snapshot, CancellationToken cancel)
    {
        var concerned = AppRecords.FindUnrecorded(snapshot).Select(deployment => deployment.Plan.App ?? "").ToHashSet();
        if (concerned.Count == 0)
        {
            return false;
        }

        // A deployment's own record comes last, so another leader repeats all other writes.
        var apps = AppRecords.Of(snapshot).Values.ToLookup(app => concerned.Contains(app.Name));
        await WriteAllAsync(DeployedUnits.FindUnmarked(snapshot), name => registry.SetOwnerAsync([name], app: null, cancel), cancel);
        await WriteAllAsync(apps[false], StoreAsync, cancel);
        await WriteAllAsync(apps[true], StoreAsync, cancel);
        return true;

        async Task StoreAsync(AppRecord app)
        {
            string? known = OperationJson.WriteApp(snapshot.Apps.GetValueOrDefault(app.Name));
            var wanted = AppResults.Tidy(app, snapshot);
            if (OperationJson.WriteApp(wanted) != known)
            {
                // A command's write starts another pass, which then adds to it.
                Note(await registry.ChangeAppAsync(app.Name, found => OperationJson.WriteApp(found) == known ? wanted : found, cancel));
            }
        }
    }

    /// <summary>Takes the next step in the removal of the applications that have been destroyed.</summary>
    public async Task RemoveEndedAsync(RegistrySnapshot snapshot, CancellationToken cancel)
    {
        await WriteAllAsync(AppRemoval.FindNextUnits(snapshot), name => registry.DestroyJobAsync(name, cancel), cancel);
        foreach (var app in AppRemoval.FindRemoved(snapshot))
        {
            Note(await registry.ChangeAppAsync(app.Name, End, cancel));

            AppRecord? End(AppRecord? found) => found?.Revision == app.Revision ? found with { State = AppState.Ended } : found;
        }
    }

    /// <summary>Makes the next pass wait until the snapshot contains the write with this index.</summary>
    public void Note(ulong index)
    {
        for (ulong known = LastIndex; known < index; known = LastIndex)
        {
            Interlocked.CompareExchange(ref _lastIndex, index, known);
        }
    }

    private async Task WriteAllAsync<T>(IEnumerable<T> items, Func<T, Task> write, CancellationToken cancel)
    {
        foreach (var together in items.Chunk(Writers))
        {
            await keepLease(cancel);
            await Task.WhenAll(together.Select(write));
        }
    }
}
