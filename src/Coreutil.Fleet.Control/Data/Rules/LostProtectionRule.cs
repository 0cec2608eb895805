using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Messages;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Data.Rules;

/// <summary>
/// A new file ends a unit's backups only if it says so. Each other way in which a command ends or weakens them gets a note, because nobody
/// reads the file of a rollback.
/// </summary>
internal sealed class LostProtectionRule : IAdmissionRule
{
    private const int ComparedTimes = 200;

    /// <summary>Any day does, as long as both calendars begin there.</summary>
    private static readonly DateTimeOffset _firstDay = new(2030, 1, 1, 0, 0, 0, TimeSpan.Zero);

    public IEnumerable<Violation> Find(Outcome outcome)
    {
        var proposal = outcome.Proposal;
        var removed = proposal.IsDeployment ? proposal.Removed.Except(proposal.Renamed.Values) : [];
        var changes = outcome.Changed.Select(job => (Name: outcome.PresentNameOf(job), Wanted: (Job?)job));
        return
            from change in changes.Concat(removed.Select(name => (Name: name, Wanted: (Job?)null)))
            let present = proposal.Before.Jobs.GetValueOrDefault(change.Name)
            where present is { Application.Backup: not null } && Outcome.CanRun(present) && present.Unit != change.Wanted?.Unit
            from loss in FindLosses(present, change.Wanted)
            let unit = change.Wanted?.Name ?? change.Name
            select EndsUnsaid(change.Wanted, proposal)
                ? new Violation(unit, $"{unit} {Describe(present.Application.Backup!)}", unit) { Weight = Weight.Always }
                : new Violation(unit, $"{unit} {loss}", unit) { Weight = Weight.Note };
    }

    /// <summary>A file that drops the data too is a case for <see cref="LeftDataRule"/>.</summary>
    private static bool EndsUnsaid(Job? wanted, Proposal proposal)
    {
        if (wanted is not { IsGlobal: false, Application.HasBackupLine: false } || proposal.IsRollback)
        {
            return false;
        }

        bool keepsData = wanted.Requirements.StatedStickiness != Stickiness.None && wanted.Requirements.Data.Any(data => data.IsWritten);
        return keepsData && proposal.ChecksDataOf(wanted);
    }

    private static string Describe(BackupSettings lost) =>
        $"would no longer be backed up, because its new file lacks Backup={lost.Secret}: keep that line, or write Backup=none";

    private static IEnumerable<string> FindLosses(Job present, Job? wanted)
    {
        var before = present.Application.Backup!;
        if (wanted?.Application.Backup is not { } after)
        {
            yield return $"is no longer backed up, because it loses Backup={before.Secret}: its snapshots stay";
            yield break;
        }

        if (after.Keep < before.Keep)
        {
            yield return $"keeps new snapshots only for BackupKeep={Describe(after.Keep)}, instead of {Describe(before.Keep)}: "
                + $"the present ones keep their time unless you run {Hint.Of("data backup --expire", wanted.Name)}";
        }

        if (LongestGap(after.Calendar) > LongestGap(before.Calendar))
        {
            yield return $"is backed up less often: BackupCalendar= changes from {before.Calendar} to {after.Calendar}";
        }

        if (after.Pause < before.Pause)
        {
            yield return after.Pause == TimeSpan.Zero
                ? "gets BackupPause=no, so the snapshots of a database would be torn"
                : $"gets a shorter BackupPause=, so a backup fails if its copy takes more than {Describe(after.Pause)}";
        }

        if (after.Secret != before.Secret)
        {
            yield return $"leaves its snapshots in the store of the secret {before.Secret}: a restore then reads only {after.Secret}";
        }

        var covered = NamedData.WrittenPlaces(wanted.Requirements.Data);
        var dropped = NamedData.WrittenPlaces(present.Requirements.Data).Where(one => !one.Parents.Prepend(one).Any(covered.Contains));
        foreach (var place in dropped)
        {
            yield return $"no longer backs up {place}";
        }
    }

    private static string Describe(TimeSpan span) => span switch
    {
        _ when span == BackupSettings.Forever => BackupSettings.Infinity,
        _ when span.Ticks % TimeSpan.TicksPerDay == 0 => $"{span.Days}d",
        _ => TimeText.Span(span),
    };

    private static TimeSpan LongestGap(CalendarSpec calendar)
    {
        var longest = TimeSpan.Zero;
        var last = calendar.Next(_firstDay);
        for (int count = 0; count < ComparedTimes && last is { } time && calendar.Next(time) is { } next; count++)
        {
            longest = next - time > longest ? next - time : longest;
            last = next;
        }

        return longest == TimeSpan.Zero ? TimeSpan.MaxValue : longest;
    }
}
