using Coreutil.Core.Go;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Jobs.Backups;

namespace Coreutil.Fleet.Backups.Work;

/// <summary>Copies a unit's data as it is at one moment. That is what a crash would leave, so fleet needs to know no database.</summary>
/// <param name="canCopyLive">True for a path on which a <see cref="LiveCopy"/> works.</param>
internal sealed class PausedCopy(
    WorkOrder order, WorkFolder folder, Func<string, bool> canCopyLive, TimeProvider time, CancellationToken cancel)
{
    /// <summary>Returns the length of the pause.</summary>
    public async Task<TimeSpan> RunAsync(string[] copies)
    {
        if (order.FreezeError is { } error)
        {
            throw new IOException(error);
        }

        var files = new FileTools(time, cancel);
        var isLive = order.Paths.Zip(copies).ToLookup(pair => order.Groups.Length > 0 && canCopyLive(pair.First));
        LiveCopy[] live = [.. isLive[true].Select(pair => new LiveCopy(pair.First, pair.Second))];
        await Task.WhenAll(live.Select(copy => copy.ListAsync(files, time.GetUtcNow())));

        // A process freezes only between its writes, so none that began before the list ends after the copy.
        var pause = live.Length == 0 ? TimeSpan.Zero : await PauseAsync(_ => Task.CompletedTask);
        await Task.WhenAll(live.Select(copy => copy.CopyAsync(files)));
        pause += await PauseAsync(CompleteAsync);
        await Task.WhenAll(live.Select(copy => copy.FinishAsync(files)));
        return pause;

        async Task CompleteAsync(FileTools limited)
        {
            var frozenAt = time.GetUtcNow();
            await Task.WhenAll(live.Select(copy => copy.CatchUpAsync(limited)));
            await Task.WhenAll(isLive[false].Select(pair => limited.CopyAsync(pair.First, pair.Second)));
            if (await limited.FindChangedAsync(order.Paths, frozenAt) is { } changed)
            {
                throw new IOException($"{changed} has changed during the pause: let only units that name this data write it");
            }
        }
    }

    private async Task<TimeSpan> PauseAsync(Func<FileTools, Task> work)
    {
        using var deadline = new Deadline(order.Groups.Length > 0 ? order.Task.Pause : Timeout.InfiniteTimeSpan, time, cancel);
        var freezer = new Freezer(folder.FrozenFile);
        long begun = time.GetTimestamp();
        try
        {
            await freezer.FreezeAsync(order.Groups, time, deadline.Token);
            await work(new(time, deadline.Token));
            return order.Groups.All(Freezer.IsFrozen)
                ? time.GetElapsedTime(begun)
                : throw new IOException("a unit has ended or was thawed during the pause: try again");
        }
        catch (OperationCanceledException late) when (!cancel.IsCancellationRequested)
        {
            string error = $"the copy takes longer than BackupPause={GoDuration.Format(order.Task.Pause)}: raise that limit";
            throw new DataFaultException(DataFault.NoCopy, error, late) { ExceedsPause = true };
        }
        finally
        {
            freezer.Thaw();
        }
    }
}
