using System.Collections.Concurrent;
using System.Collections.Immutable;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Backups;

/// <summary>Carries out the tasks for data in this machine's assignment, and has their answers. Only the agent's loop changes it.</summary>
/// <param name="listLoaded">Returns the loaded units with the data that they name.</param>
public sealed class DataKeeper(
    IDataWorker worker, CopyBars bars, Func<IEnumerable<(string Unit, IEnumerable<NamedData> Data)>> listLoaded, TimeProvider time)
{
    /// <summary>A thawed unit must first answer what has queued up, and its container's own check must pass again.</summary>
    private static readonly TimeSpan _recovery = TimeSpan.FromSeconds(5);

    private readonly ConcurrentDictionary<Preparation, Work> _works = [];
    private readonly ConcurrentDictionary<string, long> _seenPaused = new(StringComparer.Ordinal);
    private readonly Dictionary<string, SupplyNote> _refusals = new(StringComparer.Ordinal);
    private readonly BackgroundWork<string, Task> _endings = new(time);
    private bool _hasStrays = true;

    public required VanishGuard Guard { get; init; }

    public required FoundFiles Found { get; init; }

    /// <summary>Called before each step of a restore for a preview, so that its end deletes the restored files.</summary>
    public Func<DataTask, CancellationToken, Task> ClaimForPreviewAsync { get; init; } = (_, _) => Task.CompletedTask;

    /// <summary>The answers by their names, and the reasons of the units that are barred.</summary>
    public Dictionary<string, SupplyNote> ListNotes()
    {
        var notes = new Dictionary<string, SupplyNote>(_refusals.Concat(Found.Notes), StringComparer.Ordinal);
        foreach (var (order, work) in _works)
        {
            if (work is { Answer: { } answer, Stop.IsCancellationRequested: false })
            {
                notes[order.Name] = answer;
            }
        }

        return notes;
    }

    /// <summary>True while a backup has frozen the unit. A stop would then run into its timeout, and a start spoil the copy.</summary>
    public bool IsPaused(string unit) =>
        !_works.IsEmpty && _works.Any(work => work.Value.Writers.Contains(unit) && worker.IsPausing(work.Key.Task!));

    /// <summary>True while the unit's health must keep its last value. Any thread may call this.</summary>
    public bool IsExcused(string unit)
    {
        if (IsPaused(unit))
        {
            _seenPaused[unit] = time.GetTimestamp();
        }
        else if (_seenPaused.TryGetValue(unit, out long seen) && time.GetElapsedTime(seen) > _recovery)
        {
            _seenPaused.TryRemove(unit, out _);
        }

        return _seenPaused.ContainsKey(unit);
    }

    /// <summary>True if the unit must not be loaded. <see cref="ListNotes"/> has the reason until the next pass.</summary>
    public bool Bars(DesiredUnit unit, ApplicationSettings settings)
    {
        if (bars.Explain(unit.Name, hasBackup: settings.Backup is not null) is not { } reason)
        {
            return false;
        }

        _refusals[unit.Name] = new(unit.Hash, reason, IsFinal: true) { HasFailed = true };
        return true;
    }

    /// <summary>Returns why a unit must not be loaded or started, if files have vanished. It may take long, and changes nothing.</summary>
    /// <param name="owners">The unit itself, and those that its start would pull up.</param>
    public async Task<SupplyNote?> FindLackAsync(
        DesiredUnit unit, (string Unit, ImmutableArray<NamedData> Data)[] owners, CancellationToken cancel)
    {
        await Task.WhenAll(owners.Select(owner => Found.WaitAsync(owner.Unit, owner.Data)));
        foreach (var (owner, _) in owners)
        {
            if (await Guard.FindVanishedAsync(owner, cancel) is { } copy)
            {
                string reason = $"waits for its data {copy.Data}, which has vanished from its machine";
                string text = owner == unit.Name ? reason : $"needs {owner}, which {reason}";
                return new(unit.Hash, text, IsFinal: true) { Vanished = copy };
            }
        }

        return null;
    }

    /// <summary>Ends the work that is no longer wanted, and only then begins new work, which may concern the same files.</summary>
    /// <param name="wake">Called when a task has its answer.</param>
    public async Task FollowAsync(Assignment assignment, Action wake, CancellationToken cancel)
    {
        _refusals.Clear();
        Guard.Follow(assignment.Copies.Where(copy => !copy.IsFirst));
        await Found.FollowAsync(assignment.Copies.Where(copy => copy.IsFirst), data => FindWriters([data]) is not [], cancel);
        Preparation[] orders = [.. assignment.Preparations.Where(order => order.Task is not null)];
        _endings.BeginPass();
        while (_hasStrays || _works.Keys.Except(orders).Any())
        {
            _hasStrays = true;
            if (await _endings.TryTakeAsync("unwanted work", () => EndOthersAsync(orders, cancel), wake, cancel) is not { } ended)
            {
                return;
            }

            await ended;
            _hasStrays = false;
        }

        // An exception here is a bug.
        await Task.WhenAll(_works.Values.Select(work => work.Running).Where(running => running.IsFaulted));
        foreach (var order in orders.Where(order => !_works.ContainsKey(order) && !AwaitsStop(order.Task!)))
        {
            var work = _works[order] = new(FindWriters(order.Task!.Data), CancellationTokenSource.CreateLinkedTokenSource(cancel));
            work.Running = AnswerAsync(order, work, wake);
        }
    }

    /// <summary>The work stays listed until its unit has stopped, because its writers are frozen until then.</summary>
    private async Task EndOthersAsync(Preparation[] orders, CancellationToken cancel)
    {
        var unwanted = _works.Where(work => !orders.Contains(work.Key)).ToArray();
        try
        {
            foreach (var (_, work) in unwanted)
            {
                work.Stop.Cancel();
                await work.Running.EndAsync();
            }

            await worker.KeepAsync(orders.Select(order => order.Task!), cancel);
        }
        finally
        {
            foreach (var (order, work) in unwanted)
            {
                _works.TryRemove(order, out _);
                work.Stop.Dispose();
            }
        }
    }

    private bool AwaitsStop(DataTask task) => listLoaded().Any(loaded => task.Units.Contains(loaded.Unit));

    private string[] FindWriters(string[] keys)
    {
        var places = Array.ConvertAll(keys, DataPlace.Parse);
        return [.. listLoaded().Where(loaded => loaded.Data.Any(Writes)).Select(loaded => loaded.Unit)];

        bool Writes(NamedData data) => data.IsWritable && places.Any(data.Place.Overlaps);
    }

    private async Task AnswerAsync(Preparation order, Work work, Action wake)
    {
        DataResult result;
        try
        {
            result = await RunAsync(order.Task!, work.Writers, work.Stop.Token);
        }
        catch (Exception failure) when (ExpectedFailure.Is(failure))
        {
            result = new(failure.Message);
        }

        bool hasFailed = result.Error is not null;
        string text = hasFailed ? $"cannot use its backups: {result.Error}" : "is prepared";
        work.Answer = new(order.Ticket, text, IsFinal: hasFailed) { HasFailed = hasFailed, IsReady = !hasFailed, Result = result };
        wake();
    }

    private async Task<DataResult> RunAsync(DataTask task, string[] writers, CancellationToken cancel)
    {
        bool deletes = task is { Action: DataAction.Download, Options.IsInPlace: true };
        if ((deletes || task.Action is DataAction.FinalBackup or DataAction.Install) && writers is [var writer, ..])
        {
            return new($"{writer} is still loaded, and can write the data: unload it, and run the command again");
        }

        if (task is { Preview: not null, Action: DataAction.Check or DataAction.Download or DataAction.Install })
        {
            await ClaimForPreviewAsync(task, cancel);
        }

        switch (task.Action)
        {
            case DataAction.Stop:
                return new();
            case DataAction.Supersede:
                bars.Set(task.Unit, CopyBars.Superseded);
                return task.Since is null ? new() : await worker.RunAsync(task, writers, cancel);
            case DataAction.Download when deletes:
                bars.Set(task.Unit, CopyBars.Incomplete);
                return await worker.RunAsync(task, writers, cancel);
            case DataAction.Install:
                return await InstallAsync(task, cancel);
            case DataAction.Backup when task.IsForced:
                bars.Lift(task.Unit);
                return await worker.RunAsync(task, writers, cancel);
            case DataAction.Backup or DataAction.FinalBackup when bars.Explain(task.Unit, hasBackup: true) is { } reason:
                return new($"{task.Unit} {reason}");
            default:
                return await worker.RunAsync(task, writers, cancel);
        }
    }

    /// <summary>Several renames are not atomic, so no unit starts from before the first one until after the last.</summary>
    private async Task<DataResult> InstallAsync(DataTask task, CancellationToken cancel)
    {
        bars.Set(task.Unit, CopyBars.Incomplete);
        var result = await worker.RunAsync(task, [], cancel);
        if (result.Error is null)
        {
            Array.ForEach(task.Data, Guard.Forget);
            Array.ForEach([task.Unit, .. task.FormerUnits], bars.Lift);
        }

        return result;
    }

    private sealed class Work(string[] writers, CancellationTokenSource stop)
    {
        public string[] Writers => writers;

        public CancellationTokenSource Stop => stop;

        public Task Running { get; set; } = Task.CompletedTask;

        public SupplyNote? Answer { get; set; }
    }
}
