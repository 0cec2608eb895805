using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Migrations.Data;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Engine;

/// <summary>
/// Keeps the records of data. A machine starts a unit only by its assignment, and the engine writes no assignment while a placement
/// lacks its record. So the record has each copy before it exists, also after a change of the leader, and no agent needs to know of it.
/// </summary>
internal sealed class DataRecorder(EngineWrites writes, TimeProvider time)
{
    // What the last import has read, so that a pass need not look at each machine.
    private (Planner Planner, IReadOnlyDictionary<string, MachineState> Machines)? _imported;

    /// <summary>Records what users and earlier engines have done. Returns false if that has outdated the state.</summary>
    public async Task<bool> CatchUpAsync(Planner planner, ClusterState state, CancellationToken cancel)
    {
        var recording = new DataRecording(state, time.GetUtcNow());
        bool hasNewMachines = _imported != (planner, state.Machines);
        if (hasNewMachines)
        {
            recording.Identify(planner.Registry.Snapshot.Previews.Values);
            recording.FollowDisks();
        }

        recording.FollowFoundFiles();
        recording.Follow(planner.Unrecorded);

        // After a loss of the registry, the units that still run must be recorded first.
        bool isImportDue = hasNewMachines && !state.IsSettling;
        var marks = isImportDue ? DataImport.AddTo(recording, planner.Registry.Snapshot.DataMarks) : [];
        if (await WriteAsync(recording, planner, cancel))
        {
            await writes.MarkDataAsync(marks, cancel);
            _imported = state.IsSettling ? null : (planner, state.Machines);
        }

        return !recording.Changes.Any();
    }

    /// <summary>Records the decisions that the store has accepted. Returns the records, or null if no machine may learn of them.</summary>
    public async Task<DataCatalog?> RecordAsync(Planner planner, ClusterState state, Decision[] accepted, CancellationToken cancel)
    {
        var recording = new DataRecording(state.With(accepted), time.GetUtcNow());
        planner.Unrecorded.UnionWith(accepted.Select(decision => decision.UnitName));
        recording.Follow(planner.Unrecorded);
        return await WriteAsync(recording, planner, cancel) && recording.Barred.Count == 0 ? recording.State.Data : null;
    }

    private async Task<bool> WriteAsync(DataRecording recording, Planner planner, CancellationToken cancel)
    {
        if (!await writes.ChangeDataAsync(recording.Changes, cancel))
        {
            return false;
        }

        planner.Unrecorded.IntersectWith(recording.Barred);
        return true;
    }
}
