using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Data.Runs;

/// <summary>Computes the writes with which the present step of a record's run ends. A second engine may repeat them.</summary>
internal sealed class DataOutcome(BackupRecord record, ClusterState state, Func<string, SecretVersion?> findSecret, DateTimeOffset now)
{
    private readonly DataRun _run = record.Run!;

    private IEnumerable<DataStep> Installs => _run.Steps.Where(step => step.Action == DataAction.Install);

    /// <summary>Returns the changes that make the installed copies the current ones, if that is the step.</summary>
    public DataChange[] ListSwitches()
    {
        var recording = new DataRecording(state, now);
        foreach (var install in _run.Current.Action == DataAction.Switch ? Installs : [])
        {
            Array.ForEach(install.Data, key => Switch(install.Unit, DataPlace.Parse(key), recording));
        }

        return [.. recording.Changes];
    }

    /// <summary>Returns the pinned units that must first be allowed on the new machine, if that is the step.</summary>
    public (string Unit, Relocation Relocation)[] ListRelocations() =>
    [
        .. from job in _run.Units.Select(state.Jobs.GetValueOrDefault).OfType<Job>()
           where _run.Current.Action == DataAction.Switch && !job.Requirements.IsMetBy(_run.To)
           select (job.Name, new Relocation(job.Requirements.MachineId!, _run.To)),
    ];

    /// <summary>Returns the changed records. The one with the run comes last.</summary>
    public BackupRecord[] ListRecords(DataResult result)
    {
        string unit = _run.Current.Unit;
        if (unit == record.Unit)
        {
            return [Advance(Learn(record, result), result)];
        }

        return [Learn(state.Backups.GetValueOrDefault(unit) ?? new(unit), result), Advance(record, result)];
    }

    private BackupRecord Learn(BackupRecord own, DataResult result)
    {
        var job = state.Jobs.GetValueOrDefault(own.Unit);
        bool isSample = _run.Request.Options.IsSample;
        own = own with
        {
            Identity = job is null ? own.Identity : new DataIdentities(state).Of(job),
            Snapshots = [.. (result.Snapshots ?? own.Snapshots).Take(DataResult.MostSnapshots)],
            Foreign = [.. (result.Foreign ?? own.Foreign).Take(DataResult.MostSnapshots)],
            Proof = own.Proof.With(result.Check ?? (isSample ? new(result.Error) : null), now),
            LastRun = isSample ? own.LastRun : now,
        };
        if (result.Error is { } error)
        {
            var exceeded = result.ExceedsPause ? job?.Application.Backup?.Pause : null;
            bool isBackup = _run.Request.Kind == DataRunKind.Backup;
            var failed = own with { Error = error, Fault = result.Fault, Failures = own.Failures + 1, GapOfFile = null };
            return isBackup ? failed with { ExceededPause = exceeded } : own;
        }

        var mended = own with { Error = null, Fault = DataFault.Other, Failures = 0, ExceededPause = null, GapOfFile = null };
        if (_run.Current.Action is DataAction.Backup or DataAction.FinalBackup && result.Snapshot is { } saved)
        {
            var secret = findSecret(job!.Application.Backup?.Secret ?? "");
            mended = result.Gap is null ? mended : mended with { Error = result.Gap, GapOfFile = job.Unit.Hash };
            return mended with { LastSnapshot = saved, LastSuccess = now, OwedSince = null, Secret = secret, Warnings = result.Warnings };
        }

        // The repository learns of the new generation by its first backup.
        return _run.Current.Action == DataAction.Install ? mended with { OwedSince = now } : own;
    }

    private BackupRecord Advance(BackupRecord own, DataResult result)
    {
        var step = _run.Current;
        if (result.Error is not null)
        {
            return own.End(result.Error);
        }

        if (_run.Request.Kind == DataRunKind.Restore && step.Action == DataAction.Install)
        {
            result = result with { Warnings = [.. LostJobs.OfRestore(step.Unit, _run, state), .. WarnOfReplicas(step.Unit)] };
        }

        DataStep[] steps = [.. _run.Steps];
        steps[_run.Done] = step with { Result = result with { Snapshots = null, Foreign = null } };
        var next = _run with { Steps = steps, Done = _run.Done + 1 };
        if (step.Action == DataAction.Switch && _run.From is { } from && from != _run.To && !FormerDisk.Is(from))
        {
            own = own.WithChores(Installs.Select(install => SupersedeOn(from, install)));
        }

        own = own with { Run = next };

        // A move with --force has accepted the gap.
        return next.Done == steps.Length ? own.End(_run.Request.Kind == DataRunKind.Backup ? result.Gap : null) : own;
    }

    /// <summary>A silent machine may have writes that the snapshot lacks. Any other restore is meant to undo them.</summary>
    private DataStep SupersedeOn(string machineId, DataStep install)
    {
        var download = Array.FindLast(_run.Steps, step => step.Unit == install.Unit && step.Result?.Snapshot is not null);
        bool mayHaveNewer = _run.Request.Kind == DataRunKind.Restore && !state.HasAgent(machineId);
        var since = mayHaveNewer ? download?.Result!.Snapshot!.Time : null;
        return install with { Action = DataAction.Supersede, Machine = machineId, Result = null, Since = since };
    }

    /// <summary>The copies of other services under the same name, such as those of sibling instances, stay as they are.</summary>
    private void Switch(string unit, DataPlace place, DataRecording recording)
    {
        var job = state.Jobs.GetValueOrDefault(unit);
        var role = job is null ? DataRole.Owner : DataView.RoleOf(job);
        bool isStrict = job?.Requirements.IsStrict ?? true;
        var arrival = new DataUse(_run.To, unit, DataStanding.Current, role, now, IsStrict: isStrict, App: job?.App);
        foreach (var one in recording.State.Data.Overlapping(place).Select(found => found.Place).Union([place]).ToArray())
        {
            var uses = recording.UsesOf(one);
            bool isOwn = one == place || uses.Any(use => use.Unit == unit);
            bool isMissing = isOwn && !uses.Any(use => use.Unit == unit && use.Machine == _run.To);
            recording.Set(one, (isMissing ? uses.Add(arrival) : uses).Select(Judge));
        }

        DataUse Judge(DataUse use)
        {
            bool isOfRun = _run.Units.Contains(use.Unit);
            if (use.Machine == _run.To)
            {
                return isOfRun || use.Role != DataRole.Owner ? use with { Standing = DataStanding.Current, IsSuperseded = false } : use;
            }

            if (use.Machine == _run.From && !use.IsSpread)
            {
                return use with { Standing = DataStanding.Older, IsSuperseded = true };
            }

            return isOfRun ? use with { Standing = DataStanding.Older } : use;
        }
    }

    private IEnumerable<string> WarnOfReplicas(string unit) => state.Jobs.Values
        .Where(job => job.TargetState == TargetState.Launched && DataView.AreSiblings(unit, job.Name) && !_run.Units.Contains(job.Name))
        .Select(job => $"{job.Name} has kept running: if the instances replicate their data, that may undo the restore of {unit}")
        .Take(1);
}
