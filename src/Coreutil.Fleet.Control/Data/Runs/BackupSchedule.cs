using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Reservations;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Data.Runs;

/// <summary>Begins the backups and the checks of repositories that are due. It never begins a restore.</summary>
internal sealed class BackupSchedule(ClusterState state, Func<string, SecretVersion?> findSecret, DateTimeOffset now)
{
    /// <summary>The orders of all runs share one key.</summary>
    private const int MostRuns = 16;

    /// <summary>A backup leaves this time to a start or a deployment. A unit that stays ill needs its backup all the more.</summary>
    private static readonly TimeSpan _startGrace = TimeSpan.FromMinutes(10);

    private readonly DataIdentities _identities = new(state);
    private readonly DataPlanner _planner = new(state, now);
    private readonly HashSet<string> _busyMachines = [.. state.DataRuns.SelectMany(run => run.Steps).Select(step => step.Machine)];

    /// <summary>After <see cref="ListChanges"/>: when the result changes although the registry does not.</summary>
    public DateTimeOffset NextTime { get; private set; } = DateTimeOffset.MaxValue;

    private IEnumerable<Job> BackedUp => state.Jobs.Values.Where(job => job is { Application.Backup: not null, IsExtra: false });

    /// <summary>A record lasts as long as its unit or the record of that unit's data, and until the next name has its backup.</summary>
    public BackupRecord[] ListUnused() =>
        [.. state.Backups.Values.Where(IsUnused).Except(BackedUp.Select(_identities.FindPredecessor).OfType<BackupRecord>())];

    /// <summary>The unit that has waited longest comes first, so a frequent backup starves no other.</summary>
    public BackupRecord[] ListChanges()
    {
        var jobs = BackedUp.Where(job => BackupTimes.IsScheduled(job) || state.Backups.ContainsKey(job.Name));
        return [.. jobs.OrderBy(job => state.Backups.GetValueOrDefault(job.Name)?.LastRun).Select(FindChange).OfType<BackupRecord>()];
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
        var record = BackupTimes.WithoutFuture(stored, now) with { Identity = _identities.Of(job) };
        bool isUntried = record.Secret is null || record.Secret != findSecret(job.Application.Backup!.Secret);

        // A new file may have closed the gap of the last snapshot, whose alert must then end.
        isUntried |= record.GapOfFile is { } hash && hash != job.Unit.Hash;
        if (record.OwedSince is null && BackupTimes.IsScheduled(job) && (isUntried || _identities.FindPredecessor(job) is not null))
        {
            record = record with { OwedSince = now };
        }

        record = record with { Run = FindDueRun(job, record) };
        return record == stored ? null : record;
    }

    /// <summary>An unloaded unit gets no backup, but its repository is still checked.</summary>
    private DataRun? FindDueRun(Job job, BackupRecord record)
    {
        var request = new DataRequest($"{now.UtcTicks}-{_busyMachines.Count}", DataRunKind.Backup, job.Name);
        if (BackupTimes.IsScheduled(job) && IsDue(job, BackupTimes.FindNext(job.Application.Backup!, record)))
        {
            return TryBegin(job, request);
        }

        var proof = request with { Kind = DataRunKind.Verify, Options = new() { IsSample = true } };
        return IsDue(job, BackupTimes.FindNextProof(record)) ? TryBegin(job, proof) : null;
    }

    private bool IsDue(Job job, DateTimeOffset? time)
    {
        if (time is not { } next)
        {
            return false;
        }

        if (next <= now && (Conflicts.FindHolder([job.Name], state) is not null || !Readiness.IsHealthy(state, job)))
        {
            next += _startGrace;
        }

        NextTime = next > now && next < NextTime ? next : NextTime;
        return next <= now;
    }

    /// <summary>A machine makes one backup at a time, because each needs room for a copy.</summary>
    private DataRun? TryBegin(Job job, DataRequest request)
    {
        if (_busyMachines.Count >= MostRuns || _busyMachines.Contains(job.TargetMachine ?? ""))
        {
            return null;
        }

        var (run, _) = _planner.Plan(request);
        if (run is null || Conflicts.FindBlocker(new(run.Title, Claims.OfDataRun(run, state)), state) is not null)
        {
            return null;
        }

        return _busyMachines.Add(run.To) ? run : null;
    }
}
