using System.Text.Json;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Overview;

/// <summary>
/// Writes the events into a ring of keys while this machine leads, so that every machine shows the same list. It uses the engine's mirror, and sends no request
/// while nothing changes.
/// </summary>
public sealed partial class EventRecorder(
    IRegistry registry, IKeysApi keys, RegistryKeys paths, Func<bool> isLeader, string machineId, TimeProvider time, ILogger log)
{
    public const int Slots = 50;
    private static readonly TimeSpan _pause = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _patrol = TimeSpan.FromMinutes(1);
    private (RegistrySnapshot Snapshot, ClusterOverview Rows, ulong NextNumber)? _recorded;
    private TimeSpan _surveyTime;

    public LoopProgress Progress { get; } = new();

    public async Task RunAsync(CancellationToken cancel)
    {
        for (; ; )
        {
            long seen = registry.Version;
            using (Progress.BeginPass())
            {
                await ExpectedFailure.TryAsync(RecordAsync(cancel), reason => NotRecorded(log, reason));
            }

            // A large or busy leader records less often, so that its engine keeps the processor.
            await Task.Delay(_pause + (_surveyTime * 10), time, cancel);
            await registry.WaitForChangeAsync(seen, _patrol, cancel);
        }
    }

    /// <summary>After a failure the next call writes the same key again, so no event appears twice.</summary>
    public async Task RecordAsync(CancellationToken cancel)
    {
        if (!isLeader())
        {
            _recorded = null;
            return;
        }

        if (!registry.IsLive || registry.Snapshot is not { Epoch: not null } snapshot || ReferenceEquals(snapshot, _recorded?.Snapshot))
        {
            return;
        }

        long started = time.GetTimestamp();
        var rows = Survey.RowsOf(snapshot);
        _surveyTime = time.GetElapsedTime(started) is var used && used < _pause ? used : _pause;
        EventBatch batch = _recorded is { } last && last.Snapshot.Epoch == snapshot.Epoch
            ? new(last.NextNumber, ClusterEvents.Between(last.Rows, rows, time.GetUtcNow()))
            : new(ClusterEvents.NextNumber(snapshot.EventBatches), ClusterEvents.OfNewLeader(machineId, rows, time.GetUtcNow()));
        if (!batch.Events.IsEmpty)
        {
            await keys.SetAsync(paths.Events(batch.Number % Slots), JsonSerializer.Serialize(batch, OverviewJson.Default.EventBatch), new(), cancel);
        }

        _recorded = (snapshot, rows, batch.Events.IsEmpty ? batch.Number : batch.Number + 1);
    }

    [LoggerMessage(70, LogLevel.Warning, "Events are recorded later, because the write to etcd failed: {Cause}")]
    private static partial void NotRecorded(ILogger log, string cause);
}
