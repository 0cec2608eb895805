using System.Globalization;

namespace Coreutil.Units.Systemd;

/// <summary>Finds the result of a unit's last start that fits the state which systemd has just listed.</summary>
/// <param name="directory">The directory for <see cref="StartJobs"/>.</param>
/// <param name="isUser">True for the manager of the current user.</param>
internal sealed class StartResults(string directory, bool isUser)
{
    public StartJobs Jobs { get; } = new(directory);

    /// <param name="row">The unit in systemd's list.</param>
    /// <param name="before">The last start as it was known before the list was requested. Its job is older than the row.</param>
    /// <param name="cancel">Cancels the search in the journal.</param>
    public async Task<StartResult> FindAsync(SystemdUnitRow row, KnownStart before, CancellationToken cancel)
    {
        if (row.JobType is "start" or "restart")
        {
            // The job may also come from another unit, from an operator or from an earlier process.
            if (row.JobId != before.Job)
            {
                Jobs.Follow(row.Name, row.JobId, before);
            }

            return StartResult.Pending;
        }

        if (row.State.Activity.IsUp())
        {
            if (before.Result != StartResult.Done)
            {
                Jobs.Replace(row.Name, before, new(0, StartResult.Done));
            }

            return StartResult.Done;
        }

        var result = before.Job > 0 ? await FindEndAsync(row.Name, before, cancel) : before.Result;
        return result == StartResult.Pending && row.State.Activity == Activity.Failed ? StartResult.Failed : result;
    }

    /// <summary>Returns the result of a job that is not listed any more. systemd sends its signal before a list without the job.</summary>
    private async Task<StartResult> FindEndAsync(string unit, KnownStart before, CancellationToken cancel)
    {
        var now = Jobs.Of(unit);
        if (now.Job != before.Job)
        {
            return StartResult.Pending;
        }

        if (now.Result != StartResult.Pending || now.IsLost)
        {
            return now.Result;
        }

        // The signal came while no process was connected.
        var result = await ReadJournalAsync(unit, now.Job, cancel);
        Jobs.Replace(unit, now, new(now.Job, result) { IsLost = result == StartResult.Pending });
        return result;
    }

    /// <summary>systemd logs the end of a job with its number and its result.</summary>
    private async Task<StartResult> ReadJournalAsync(string unit, uint job, CancellationToken cancel)
    {
        string number = string.Create(CultureInfo.InvariantCulture, $"JOB_ID={job}");
        string? result = await ManagerJournal.ReadLastAsync(unit, isUser, "JOB_RESULT", [number], cancel);
        return result is null ? StartResult.Pending : StartJobs.ResultOf(result);
    }
}
