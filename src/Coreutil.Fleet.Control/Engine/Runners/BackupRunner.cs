using Coreutil.Fleet.Data.Runs;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Data;

namespace Coreutil.Fleet.Engine.Runners;

/// <summary>Writes the decisions of <see cref="DataStages"/> and <see cref="BackupSchedule"/>, and enforces their timeouts.</summary>
internal sealed class BackupRunner(IRegistry registry, TimeProvider time)
{
    private const int MostWrites = 64;

    /// <summary>A look at the schedule reads all units, so it does not follow each change.</summary>
    private static readonly TimeSpan _lookPause = TimeSpan.FromSeconds(2);

    private long _lookedAt = time.GetTimestamp();
    private DateTimeOffset _nextLook = DateTimeOffset.MinValue;

    /// <summary>True if a backup may be due although the registry has not changed since the last pass.</summary>
    public bool IsDue => time.GetUtcNow() >= _nextLook;

    public void Continue(OperationPass pass)
    {
        foreach (var record in pass.State.Backups.Values)
        {
            foreach (var chore in record.Chores.Where(one => pass.State.HasAgent(one.Machine)))
            {
                ContinueChore(record, chore, pass);
            }

            if (record.Run is { } run)
            {
                ContinueRun(record, run, pass);
            }
        }

        _nextLook = DateTimeOffset.MinValue;
        if (time.GetElapsedTime(_lookedAt) >= _lookPause && !pass.State.IsSettling)
        {
            pass.Add(cancel => FollowScheduleAsync(new(pass.State, pass.Index.Snapshot.CurrentSecret, time.GetUtcNow()), cancel));
        }
    }

    private void ContinueChore(BackupRecord record, DataStep chore, OperationPass pass)
    {
        // A user may have chosen the old copy again while its machine was away.
        bool isObsolete = chore.Action == DataAction.Supersede && pass.State.Jobs.TryGetValue(chore.Unit, out var job)
            && new DataRules(pass.State).HomeOf(job) == chore.Machine;
        if (!isObsolete)
        {
            pass.Preparations.Add(DataTasks.OrderOf(chore));
        }

        var answer = isObsolete ? null : DataTasks.FindAnswer(chore, pass.State);
        if (isObsolete || answer is not null)
        {
            pass.Add(cancel => registry.ChangeBackupAsync(record.EndChore(chore, answer), cancel));
        }
    }

    private void ContinueRun(BackupRecord record, DataRun run, OperationPass pass)
    {
        pass.IsBusy = true;
        var stages = new DataStages(run, pass.State);
        pass.Preparations.AddRange(stages.ListPreparations(record, pass.Index.Snapshot.CurrentSecret));
        var verdict = stages.Judge(record);
        var times = pass.MeasureStage($"data {record.Unit}", run.Current.Id, isHealthy: verdict is DataVerdict.End);
        var result = verdict switch
        {
            DataVerdict.End end when times.Healthy >= end.After => end.Result,
            DataVerdict.Wait wait when times.InStage >= wait.Timeout => new(wait.Reason),
            _ => null,
        };
        if (result is not null)
        {
            var outcome = new DataOutcome(record, pass.State, pass.Index.Snapshot.CurrentSecret, time.GetUtcNow());
            pass.Add(cancel => WriteAsync(outcome, result, cancel));
        }
    }

    /// <summary>The step ends only in a pass that finds all records of data as they should be.</summary>
    private async Task<ulong> WriteAsync(DataOutcome outcome, DataResult result, CancellationToken cancel)
    {
        if (outcome.ListRelocations() is [_, ..] pinned)
        {
            var writes = pinned
                .Select(one => registry.ChangeUnitAsync(one.Unit, unit => unit with { Relocation = one.Relocation }, cancel));
            return (await Task.WhenAll(writes)).Max();
        }

        if (outcome.ListSwitches() is [_, ..] switches)
        {
            return (await Task.WhenAll(switches.Select(change => registry.ChangeDataAsync(change, cancel)))).Max();
        }

        ulong index = 0;
        foreach (var record in outcome.ListRecords(result))
        {
            index = await registry.ChangeBackupAsync(record, cancel);
            if (index == 0)
            {
                break;
            }
        }

        return index;
    }

    private async Task<ulong> FollowScheduleAsync(BackupSchedule schedule, CancellationToken cancel)
    {
        var changes = schedule.ListChanges().Select(record => registry.ChangeBackupAsync(record, cancel));
        var removals = schedule.ListUnused().Select(record => registry.RemoveBackupAsync(record, cancel));
        ulong[] indexes = await Task.WhenAll(changes.Concat(removals).Take(MostWrites));
        (_lookedAt, _nextLook) = (time.GetTimestamp(), schedule.NextTime);
        return indexes.DefaultIfEmpty().Max();
    }
}
