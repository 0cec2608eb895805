using Coreutil.Core.Tasks;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Uploads;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Fetching.Uploads;

/// <summary>
/// Lets a member copy the uploads that it lacks, and remove those that no unit file names. It watches only the unit files and the
/// previews, and does not read the registry in a cluster without uploads.
/// </summary>
internal sealed partial class FileCare(OwnFiles own, IKeysApi keys, RegistryKeys paths, TimeProvider time, ILogger log)
{
    /// <summary>How long an upload stays without a unit file, and the time between two passes.</summary>
    public static readonly TimeSpan Patience = TimeSpan.FromHours(1);

    private static readonly TimeSpan _firstPause = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan _urgentPause = TimeSpan.FromMinutes(1);

    private volatile TaskCompletionSource _lacking = Waiting.NewSignal();
    private volatile TaskCompletionSource _previewChanged = Waiting.NewSignal();
    private bool _hasFilesOfEnded;

    private enum Lack
    {
        Nothing,
        Earlier,
        Current,
    }

    /// <summary>Tells each unit file that is or becomes stored, as the registry has it.</summary>
    public event Action<string?>? UnitFileSeen;

    public async Task WatchAsync(CancellationToken cancel)
    {
        await foreach (var change in new KeyWatcher(keys, time).WatchAsync(paths.Units, cancel))
        {
            var files = change switch
            {
                KeyChange.Listed listed => SingleKeys.FilesOf(listed.Root),
                KeyChange.Happened happened => happened.Events.Select(one => one.Node),
                _ => [],
            };
            foreach (var file in files)
            {
                UnitFileSeen?.Invoke(file.Value);
            }

            if (files.SelectMany(file => FileUses.SumsIn(file.Value)).Any(sum => own.Store.FindLength(sum) is null))
            {
                _lacking.TrySetResult();
            }
        }
    }

    public async Task WatchPreviewsAsync(CancellationToken cancel)
    {
        await foreach (var change in new KeyWatcher(keys, time).WatchAsync(paths.Apps, cancel))
        {
            if (change is KeyChange.Happened happened && happened.Events.Any(one => HasPreview(one.Node)))
            {
                _previewChanged.TrySetResult();
            }
        }

        static bool HasPreview(KeyNode node) => OperationJson.ReadApp(Path.GetFileName(node.Key), node.Value) is { Previews: not [] };
    }

    public LoopProgress Progress { get; } = new();

    public async Task RunAsync(CancellationToken cancel)
    {
        RemoveUnfinished();
        var (lack, pause) = (Lack.Nothing, TimeSpan.Zero);
        while (true)
        {
            var longest = _hasFilesOfEnded && pause > OwnFiles.Hold ? OwnFiles.Hold : pause;
            await Waiting.AnyAsync(time, longest, cancel, _lacking.Task, _previewChanged.Task);
            if (_previewChanged.Task.IsCompleted)
            {
                await Task.Delay(_firstPause, time, cancel);
                _previewChanged = Waiting.NewSignal();
            }

            if (_lacking.Task.IsCompleted)
            {
                // A deployment writes its unit files first, so one pass sees them all, and the plan.
                await Task.Delay(_firstPause, time, cancel);
                (_lacking, lack, pause) = (Waiting.NewSignal(), Lack.Current, TimeSpan.Zero);
            }

            using var pass = Progress.BeginPass();
            lack = await PassAsync(lack, cancel);
            pause = PauseAfter(lack, pause);
        }
    }

    private static TimeSpan PauseAfter(Lack lack, TimeSpan last)
    {
        var longest = lack == Lack.Current ? _urgentPause : Patience;
        return lack == Lack.Nothing ? Patience : TimeSpan.FromTicks(Math.Clamp(last.Ticks * 2, _firstPause.Ticks, longest.Ticks));
    }

    [LoggerMessage(170, LogLevel.Warning, "This member lacks the upload sha256:{Sum}: {Cause}")]
    private static partial void LogLack(ILogger log, string sum, string cause);

    [LoggerMessage(171, LogLevel.Warning, "Cannot check the uploads of this member: {Cause}")]
    private static partial void LogFailure(ILogger log, string cause);

    private void RemoveUnfinished()
    {
        try
        {
            own.Store.RemoveUnfinished();
        }
        catch (Exception failure) when (ExpectedFailure.Is(failure))
        {
            LogFailure(log, failure.Message);
        }
    }

    private async Task<Lack> PassAsync(Lack known, CancellationToken cancel)
    {
        try
        {
            string[] present = [.. own.Store.List().Select(file => file.Sum)];
            if (present.Length == 0 && known == Lack.Nothing)
            {
                return Lack.Nothing;
            }

            var uses = await own.ReadUsesAsync(cancel);
            string[] unused = [.. present.Except(uses.Current).Except(uses.Earlier).Except(uses.Copies).Except(uses.EarlierCopies)];
            foreach (string sum in unused)
            {
                own.Store.RemoveIfIdle(sum, uses.OfPreviews.Contains(sum) ? OwnFiles.Hold : Patience);
            }

            _hasFilesOfEnded = unused.Intersect(uses.OfPreviews).Any(sum => own.Store.FindLength(sum) is not null);
            return await CopyAsync(uses, present, cancel);
        }
        catch (Exception failure) when (ExpectedFailure.Is(failure))
        {
            LogFailure(log, failure.Message);
            return Lack.Current;
        }
    }

    private async Task<Lack> CopyAsync(FileUses uses, string[] present, CancellationToken cancel)
    {
        var lack = Lack.Nothing;
        foreach (string sum in uses.Current.Concat(uses.Earlier).Except(present))
        {
            bool isCurrent = uses.Current.Contains(sum);
            try
            {
                await (isCurrent ? own.KeepAsync(sum, cancel) : own.KeepIfRoomAsync(sum, cancel));
            }
            catch (UploadException failure) when (isCurrent)
            {
                LogLack(log, sum, failure.Message);
                lack = Lack.Current;
            }
            catch (UploadException)
            {
                // All members may have dropped it at their limit, so this is no fault.
                lack = lack == Lack.Nothing ? Lack.Earlier : lack;
            }
        }

        return lack;
    }
}
