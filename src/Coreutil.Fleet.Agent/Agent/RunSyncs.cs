using Coreutil.Core.Tasks;
using Coreutil.Fleet.Backups;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Previews;

namespace Coreutil.Fleet.Agent;

/// <summary>
/// Puts what a run has written on the disk before its success is recorded. A power cut could otherwise leave the record without the files,
/// and nothing would repeat the run. The sync continues in the background, because a busy disk takes its time. Not thread-safe.
/// </summary>
/// <param name="worker">Null in a simulation without data.</param>
internal sealed class RunSyncs(IDataWorker? worker, LocalUnits units, TimeProvider time)
{
    /// <summary>A quick sync needs no further look at the run.</summary>
    private static readonly TimeSpan _firstWait = TimeSpan.FromMilliseconds(250);

    /// <summary>A stop holds up other units, so it does not wait for a disk that hangs.</summary>
    private static readonly TimeSpan _waitAtStop = TimeSpan.FromSeconds(30);

    private readonly Dictionary<string, (DateTimeOffset Started, Task Work)> _syncs = new(StringComparer.Ordinal);

    /// <summary>Returns the end to record, or null while the sync continues.</summary>
    /// <param name="isStopping">The run cannot be looked at again.</param>
    public async Task<UnitRun?> ConfirmAsync(string service, UnitRun success, bool isStopping, CancellationToken cancel)
    {
        if (worker is null || units.Current.GetValueOrDefault(service) is not { } unit)
        {
            return success;
        }

        bool isNew = !_syncs.TryGetValue(service, out var sync) || sync.Started != success.Started;
        if (isNew)
        {
            _syncs[service] = sync = (success.Started, worker.SyncAsync(PlacesOf(service, unit), cancel));
        }

        if (!sync.Work.IsCompleted && (isNew || isStopping))
        {
            await Waiting.AnyAsync(time, isStopping ? _waitAtStop : _firstWait, cancel, sync.Work);
        }

        if (!sync.Work.IsCompleted && !isStopping)
        {
            return null;
        }

        // A failure is kept, because the kernel reports it only once.
        if (sync.Work.Exception?.InnerException is { } failure)
        {
            return success with { Result = RunResult.Failed, ExitCode = null, Note = $"its data is not safe: {failure.Message}" };
        }

        _syncs.Remove(service);
        return sync.Work.IsCompletedSuccessfully ? success : success.Lose("it was stopped before its data had reached the disk");
    }

    /// <summary>A program that names no place may write anywhere, but a container only to its own layer, which it loses anyway.</summary>
    private static DataPlace[] PlacesOf(string service, LocalUnit unit)
    {
        var named = Array.FindAll(UnitPlaces.Of(service, unit.Text ?? "", imageVolumes: []).Used, place => place.IsLasting);
        bool writesAnywhere = named.Length == 0 && unit.Application.Container is null;
        return writesAnywhere ? [DataPlace.OfPath("/"), DataPlace.OfPath("/var/lib")] : named;
    }
}
