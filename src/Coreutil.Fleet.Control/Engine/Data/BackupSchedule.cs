using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Engine.Data;

/// <summary>Begins the backups that are due. It never begins a restore.</summary>
internal sealed class BackupSchedule(ClusterState state, Func<string, SecretVersion?> findSecret, DateTimeOffset now)
{
    /// <summary>The orders of all runs share one key.</summary>
    private const int MostRuns = 16;

    /// <summary>A backup leaves this time to a start or a deployment. A unit that stays ill needs its backup all the more.</summary>
    private static readonly TimeSpan _startGrace = TimeSpan.FromMinutes(10);

    private readonly DataRules _rules = new(state);
    private readonly DataPlanner _planner = new(state, now);
    private readonly HashSet<string> _busyMachines = [.. state.DataRuns.SelectMany(run => run.Steps).Select(step => step.Machine)];

    /// <summary>After <see cref="ListChanges"/>: when the result changes although the registry does not.</summary>
    public DateTimeOffset NextTime { get; private set; } = DateTimeOffset.MaxValue;

    /// <summary>A record lasts as long as its unit, or the record of that unit's data.</summary>
    public BackupRecord[] ListUnused() => [.. state.Backups.Values.Where(IsUnused)];

    /// <summary>The unit that has waited longest comes first, so a frequent backup starves no other.</summary>
    public BackupRecord[] ListChanges()
    {
        var jobs = state.Jobs.Values.Where(BackupTimes.IsScheduled).OrderBy(job => state.Backups.GetValueOrDefault(job.Name)?.LastRun);
        return [.. jobs.Select(FindChange).OfType<BackupRecord>()];
    }

    private bool IsUnused(BackupRecord record) =>
        record.Run is null && !state.Jobs.ContainsKey(record.Unit) && !state.Data.UsedBy(record.Unit).Any();

    private BackupRecord? FindChange(Job job)
    {
        var stored = state.Backups.GetValueOrDefault(job.Name) ?? new(job.Name);
        if (stored.Run is not null)
        {
            return null;
        }

        // A new value may name an empty store, or have a wrong password. That must not show only at the next time of the calendar.
        var record = stored;
        bool isUntried = record.Secret is null || record.Secret != findSecret(job.Application.Backup!.Secret);
        if (record.OwedSince is null && isUntried)
        {
            record = record with { OwedSince = now };
        }

        if (state.Machines.GetValueOrDefault(job.TargetMachine ?? "") is { } machine)
        {
            record = record with { FencedMachine = machine.HasFence ? machine.Id : null };
        }

        record = record with { Run = IsDue(job, record) ? TryBegin(job) : null };
        return record == stored ? null : record;
    }

    private bool IsDue(Job job, BackupRecord record)
    {
        if (BackupTimes.FindNext(job.Application.Backup!, record) is not { } next)
        {
            return false;
        }

        if (next <= now && (state.Deployment is not null || !Readiness.IsHealthy(state, job)))
        {
            next += _startGrace;
        }

        NextTime = next > now && next < NextTime ? next : NextTime;
        return next <= now;
    }

    /// <summary>A machine makes one backup at a time, because each needs room for a copy.</summary>
    private DataRun? TryBegin(Job job)
    {
        if (_busyMachines.Count >= MostRuns || _busyMachines.Contains(job.TargetMachine ?? ""))
        {
            return null;
        }

        var (run, _) = _planner.Plan(new($"{now.UtcTicks}-{_busyMachines.Count}", DataRunKind.Backup, job.Name));
        return run is not null && _rules.FindRival(run) is null && _busyMachines.Add(run.To) ? run : null;
    }
}
