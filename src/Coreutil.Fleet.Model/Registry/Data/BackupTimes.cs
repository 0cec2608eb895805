using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Registry.Data;

/// <summary>Decides when a backup is due, and when its lack is a problem.</summary>
public static class BackupTimes
{
    private const int LongestRetryMinutes = 60;

    /// <summary>Enough to meet the weekend of a calendar for office hours.</summary>
    private const int SampledBackups = 64;

    private static readonly TimeSpan _gapWithoutCalendar = TimeSpan.FromDays(2);

    /// <summary>The backups of a machine take turns, and an upload takes its time.</summary>
    private static readonly TimeSpan _grace = TimeSpan.FromHours(2);

    /// <summary>A new unit may write its first file much later, as in a directory for uploads.</summary>
    private static readonly TimeSpan _firstFileGrace = TimeSpan.FromDays(1);

    private static readonly TimeSpan _firstProofDelay = TimeSpan.FromMinutes(30);

    /// <summary>The leaders' clocks may differ by this much without a further backup.</summary>
    private static readonly TimeSpan _clockTolerance = TimeSpan.FromMinutes(5);

    /// <summary>Drops the times that a clock has recorded while it was ahead, which would put all backups off until then.</summary>
    public static BackupRecord WithoutFuture(BackupRecord record, DateTimeOffset now)
    {
        if (IsAhead(record.OwedSince ?? record.LastSuccess))
        {
            record = record with { OwedSince = now };
        }

        if (IsAhead(record.LastRun))
        {
            record = record with { LastRun = now.AddMinutes(-1) };
        }

        if (IsAhead(record.Proof.Passed) || IsAhead(record.Proof.Failed))
        {
            record = record with { Proof = record.Proof with { Passed = null, Failed = record.Proof.Failed is null ? null : now } };
        }

        return record;

        bool IsAhead(DateTimeOffset? time) => time > now + _clockTolerance;
    }

    /// <summary>Returns the longest time between two snapshots that the calendar explains.</summary>
    public static TimeSpan FindLongestGap(BackupSettings settings, DateTimeOffset from)
    {
        var longest = TimeSpan.Zero;
        for (int count = 0; count < SampledBackups && settings.Calendar.Next(from) is { } next; count++, from = next)
        {
            longest = next - from > longest ? next - from : longest;
        }

        // A backup may wait for its turn, or be repeated.
        return longest == TimeSpan.Zero ? _gapWithoutCalendar : longest * 2;
    }

    public static bool IsScheduled(Job job) =>
        job is { Application.Backup: not null, IsExtra: false, TargetState: not TargetState.Inactive } && !UnitName.IsTemplate(job.Name);

    /// <summary>Returns null if the calendar has no further time.</summary>
    public static DateTimeOffset? FindDue(BackupSettings settings, BackupRecord record) =>
        record.OwedSince ?? (record.LastSuccess is { } last ? settings.Calendar.Next(last) : null);

    /// <summary>Returns when the engine begins the next backup. It leaves a minute after each run, and more after failures.</summary>
    public static DateTimeOffset? FindNext(BackupSettings settings, BackupRecord record)
    {
        // Each further attempt would freeze the unit for as long again, and most likely in vain.
        if (record.ExceededPause == settings.Pause && record.LastRun is { } attempt)
        {
            return settings.Calendar.Next(attempt);
        }

        var pause = TimeSpan.FromMinutes(Math.Clamp(Math.ScaleB(1, record.Failures - 1), 1, LongestRetryMinutes));
        var earliest = record.LastRun + pause;
        var due = FindDue(settings, record);

        // A snapshot with a gap is not repeated before its time, because the next one would have it too.
        return record is { Error: not null, GapOfFile: null } || due < earliest ? earliest : due;
    }

    /// <summary>Returns when the engine checks the repository next, or null if that has no snapshot.</summary>
    public static DateTimeOffset? FindNextProof(BackupRecord record)
    {
        var due = record.Proof switch
        {
            { Failed: { } failed, IsDamaged: false } => failed.AddMinutes(LongestRetryMinutes),
            { Failed: null, Passed: null } => record.Snapshots.LastOrDefault()?.Time + _firstProofDelay,
            var proof => (proof.Failed ?? proof.Passed) + StoreProof.Interval,
        };

        // A check that a user has aborted must not begin again at once.
        var earliest = record.Ended is [{ Request.Options.IsSample: true } last, ..] ? last.Time.AddMinutes(LongestRetryMinutes) : due;
        return due < earliest ? earliest : due;
    }

    /// <summary>Like <see cref="FindFailure"/>, for a check or verification that no later one has made good.</summary>
    public static string? FindFailedProof(Job job, BackupRecord? record) =>
        job.Application.Backup is not null && record?.Proof.Error is { } error ? $"has failed the check of its backups: {error}" : null;

    /// <summary>Continues a sentence that begins with the unit's name. Returns null unless its last backup has failed.</summary>
    public static string? FindFailure(Job job, BackupRecord? record) =>
        IsScheduled(job) && record is { Error: { } error } && !AwaitsFirstFile(record) ? $"has failed its backup: {error}" : null;

    /// <summary>Like <see cref="FindFailure"/>, for a backup that is overdue.</summary>
    public static string? FindDelay(Job job, BackupRecord? record, DateTimeOffset now)
    {
        if (!IsScheduled(job) || record is null || FindDue(job.Application.Backup!, record) is not { } due)
        {
            return null;
        }

        var grace = AwaitsFirstFile(record) ? _firstFileGrace : _grace;
        return now - due > grace ? $"missed the backup that was due at {TimeText.Timestamp(due)}" : null;
    }

    /// <summary>True if the unit has had nothing to back up so far, which is no failure.</summary>
    public static bool AwaitsFirstFile(BackupRecord record) => record is { Fault: DataFault.NoFiles, Snapshots: [] };
}
