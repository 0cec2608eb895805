using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Engine.Data;

/// <summary>Turns steps into orders for machines, which travel as preparations, and reads the answers.</summary>
internal sealed class DataTasks(ClusterState state, Func<string, SecretVersion?> findSecret)
{
    /// <summary>Returns an order without settings, which is all that a chore needs.</summary>
    public static Preparation OrderOf(DataStep step)
    {
        string purpose = step.Action.ToString().ToLowerInvariant();
        var task = new DataTask($"{step.Id}-{purpose}", step.Action, step.Unit, step.Data);
        return new(step.Unit, Hash: "", step.Machine, purpose, step.Id) { Task = task };
    }

    public static DataResult? FindAnswer(DataStep step, ClusterState state)
    {
        var order = OrderOf(step);
        var note = state.SupplyNotes.GetValueOrDefault(order.Name)?.GetValueOrDefault(order.Machine);
        if (note?.Hash != order.Ticket)
        {
            return null;
        }

        // Without the ID of the final backup, the target would take an earlier snapshot.
        bool lacksSnapshot = step.Action == DataAction.FinalBackup && note.Result is { Error: null, Snapshot: null };
        return note.Result is { IsWhole: true } result && !lacksSnapshot ? result : new("its answer is damaged");
    }

    /// <summary>Returns the order for the present step.</summary>
    public Preparation OrderOf(DataRun run)
    {
        var step = run.Current;
        var order = OrderOf(step);
        var record = state.Backups.GetValueOrDefault(step.Unit) ?? new(step.Unit);
        var task = step.Action switch
        {
            DataAction.Stop => order.Task! with { Units = run.Units },
            DataAction.Install => order.Task! with { Generation = (record.Snapshots.FirstOrDefault()?.Generation ?? 0) + 1 },
            DataAction.Backup or DataAction.FinalBackup => ForWriting(order.Task!, run.Request, record),
            _ => ForReading(order.Task!, run),
        };
        return order with { Task = task };
    }

    private DataTask ForWriting(DataTask task, DataRequest request, BackupRecord record)
    {
        var job = state.Jobs[task.Unit];
        if (job.Application.Backup is not { } settings)
        {
            return task;
        }

        bool isForced = request is { Kind: DataRunKind.Backup, IsForced: true };
        return task with
        {
            Secret = settings.Secret,
            Pause = settings.Pause,
            Keep = settings.Keep,
            IsForced = isForced,
            MayCreate = isForced || record.Secret != findSecret(settings.Secret),
            UnitHash = job.Unit.Hash,
            Image = job.Application.Container?.One("Image"),
        };
    }

    private DataTask ForReading(DataTask task, DataRun run)
    {
        var job = state.Jobs[task.Unit];
        var request = run.Request.Unit == task.Unit ? run.Request : null;
        var made = Array.FindLast(run.Steps, step => step.Unit == task.Unit && step.Result?.Snapshot is not null);
        return task with
        {
            Secret = new DataRules(state).SecretOf(job, request?.Source),
            Source = request?.Source,
            Snapshot = made?.Result!.Snapshot!.Id ?? request?.Snapshot,
            Image = job.Application.Container?.One("Image"),
        };
    }
}
