using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Data.Runs;

/// <summary>Turns steps into orders for machines, which travel as preparations, and reads the answers.</summary>
internal sealed class DataTasks(ClusterState state, Func<string, SecretVersion?> findSecret)
{
    /// <summary>Returns an order without settings, which is all that a chore needs.</summary>
    public static Preparation OrderOf(DataStep step)
    {
        string purpose = step.Action.ToString().ToLowerInvariant();
        var task = new DataTask($"{step.Id}-{purpose}", step.Action, step.Unit, step.Data)
        {
            // A machine that was only cut off still runs the unit, which can write until its stop.
            Units = step.Since is null ? [] : [step.Unit],
            Since = step.Since,
        };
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
            DataAction.Install => Describe(order.Task!, run) with { Generation = (record.Snapshots.FirstOrDefault()?.Generation ?? 0) + 1 },
            DataAction.Backup or DataAction.FinalBackup => ForWriting(Describe(order.Task!, run), run.Request, record),
            _ => ForReading(Describe(order.Task!, run), run),
        };
        return order with { Task = task };
    }

    private static ContainerBounds? ContainerOf(Job job)
    {
        if (job.Application is not { Container: { } container } settings)
        {
            return null;
        }

        var mounts = container.Volumes.Where(volume => volume.Source.Length > 0)
            .Select(volume => (Target: volume.Target.TrimEnd('/'), NamedData.OfVolume(volume).Place.Key))
            .Where(mount => mount.Target.StartsWith('/')).DistinctBy(mount => mount.Target);
        return new(mounts.ToDictionary(), DiscardsVolumes: settings.ImageVolumes is not { AreLasting: true }, settings.Image?.OwnTag);
    }

    /// <summary>Adds what each step on files must know about the unit.</summary>
    private DataTask Describe(DataTask task, DataRun run)
    {
        var job = state.Jobs[task.Unit];
        var identity = new DataIdentities(state).Of(job);
        return task with
        {
            App = job.App,
            Preview = state.FindPreviewOf(job)?.Id,
            Image = job.Application.Container?.One("Image"),
            Options = run.Request.Unit == task.Unit ? run.Request.Options : DataOptions.None,
            Bounds = BoundsOf(job, run),
            Owner = new(state.Lineage),
            DataId = identity?.Id,
            FormerUnits = identity?.FormerUnits ?? [],
            IsStoreDamaged = state.Backups.GetValueOrDefault(task.Unit) is { Proof.IsDamaged: true },
        };
    }

    private DataBounds BoundsOf(Job job, DataRun run)
    {
        bool changesMachine = run is { StopsUnits: true, From: not null } && run.From != run.To;
        var others = run.Steps.Where(step => step.Unit != job.Name).SelectMany(step => step.Data).Distinct();
        return new()
        {
            WritablePaths = NamedData.ReadWritablePaths(job.Name, new(UnitText.Read(job.Unit.Text))),
            OmittedPaths = [.. job.Application.Backup?.Omitted ?? []],
            MovedPaths = [.. others.Select(key => DataPlace.Parse(key).HostPath).OfType<string>()],
            NewData = changesMachine ? [.. DataRules.PlacesOf(job).Where(place => !HasCopy(place)).Select(place => place.Key)] : [],
            IsGuarded = changesMachine && (!run.Request.IsForced || run.Request.KeepsUnknownFiles),
            Container = ContainerOf(job),
        };

        // A unit that only reads a path of the machine does not make it fleet's.
        bool HasCopy(DataPlace place) => state.Data.Overlapping(place).SelectMany(record => record.Uses)
            .Any(use => use.Machine == run.To && (use.Role != DataRole.NonOwner || place.Kind != DataKind.Path));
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
            LongestGap = record.LastSuccess is { } last ? BackupTimes.FindLongestGap(settings, last) : TimeSpan.Zero,
            IsForced = isForced,
            MayCreate = isForced || record.Secret != findSecret(settings.Secret),
            UnitHash = job.Unit.Hash,
        };
    }

    private DataTask ForReading(DataTask task, DataRun run)
    {
        var job = state.Jobs[task.Unit];
        var request = run.Request.Unit == task.Unit ? run.Request : null;
        var made = Array.FindLast(run.Steps, step => step.Unit == task.Unit && step.Result?.Snapshot is not null);
        var record = state.Backups.GetValueOrDefault(request?.Source ?? task.Unit);
        task = task with
        {
            Secret = new DataRules(state).SecretOf(job, request?.Source),
            Snapshot = made?.Result!.Snapshot!.Id ?? request?.Snapshot,
            FollowsChoice = request is null && run.Request.Snapshot is not null,
            LastSnapshot = record?.LastSnapshot,
        };
        if (request?.Source is not { } source)
        {
            return task;
        }

        bool starts = run.Units.Any(unit => state.Jobs.GetValueOrDefault(unit)?.TargetState == TargetState.Launched);
        return task with
        {
            Source = source,
            Copy = new(HasData: state.Data.UsedBy(source).Any(), starts, state.Jobs.GetValueOrDefault(source)?.App),
            DataId = record?.Identity?.Id,
            FormerUnits = record?.Identity?.FormerUnits ?? [],
        };
    }
}
