using System.Collections.Immutable;
using System.Globalization;
using Coreutil.Core.Tasks;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Overview;

/// <summary>
/// Logs who has changed what through this machine's API, and writes it into a ring of keys that all machines share. The writes happen in
/// the background, so that a command for many units is not slower, and a change does not fail because of its record.
/// </summary>
public sealed partial class ChangeRecorder(IRegistry registry, IKeysApi keys, RegistryKeys paths, TimeProvider time, ILogger log)
{
    public const int LargestBatch = 50;

    private static readonly TimeSpan _pause = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _pauseAfterFailure = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan _lastChance = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan _recurrence = TimeSpan.FromHours(1);
    private readonly ChangeRing _ring = new(keys, paths);
    private readonly Lock _lock = new();
    private readonly List<ClusterEvent> _waiting = [];
    private readonly List<ClusterEvent> _recurring = [];

    // For each caller, the number of its changes that the next batch has no room for.
    private readonly Dictionary<string, int> _surplus = new(StringComparer.Ordinal);
    private TaskCompletionSource _added = Waiting.NewSignal();
    private EventBatch? _unwritten;

    /// <summary>True on a worker, which may not write the ring. The member that passes a restart on to it has recorded that.</summary>
    public bool OnlyLogs { get; init; }

    public DateTimeOffset Now => time.GetUtcNow();

    public void Add(ClusterEvent change)
    {
        Log(change);
        if (OnlyLogs)
        {
            return;
        }

        lock (_lock)
        {
            if (_waiting.Count < LargestBatch)
            {
                _waiting.Add(change);
            }
            else
            {
                _surplus[change.By] = _surplus.GetValueOrDefault(change.By) + 1;
            }

            _added.TrySetResult();
        }
    }

    /// <summary>Logs each call, but stores equal ones once an hour, so that a pool of connections cannot empty the ring.</summary>
    public void AddRecurring(ClusterEvent change)
    {
        bool isKnown;
        lock (_lock)
        {
            _recurring.RemoveAll(earlier => change.Time - earlier.Time >= _recurrence);
            isKnown = _recurring.Exists(earlier => earlier with { Time = change.Time } == change);
            if (!isKnown)
            {
                _recurring.Add(change);
            }
        }

        Action<ClusterEvent> record = isKnown ? Log : Add;
        record(change);
    }

    public LoopProgress Progress { get; } = new();

    public async Task RunAsync(CancellationToken cancel)
    {
        try
        {
            for (; ; )
            {
                if (_unwritten is null)
                {
                    await _added.Task.WaitAsync(cancel);
                }

                using (Progress.BeginPass())
                {
                    await FlushAsync(cancel);
                }

                await Task.Delay(_unwritten is null ? _pause : _pauseAfterFailure, time, cancel);
            }
        }
        catch (OperationCanceledException) when (cancel.IsCancellationRequested)
        {
            // A reload or an end of fleetd must lose neither the batch that was under way nor the next one.
            using var limit = new CancellationTokenSource(_lastChance, time);
            await FlushAsync(limit.Token);
            await FlushAsync(limit.Token);
            throw;
        }
    }

    /// <summary>Writes one batch. After a failure the next call tries the same batch again.</summary>
    public async Task FlushAsync(CancellationToken cancel)
    {
        try
        {
            _unwritten ??= TakeBatch();
            for (int attempt = 0; attempt < ChangeRing.MostAttempts && _unwritten is not null; attempt++)
            {
                _unwritten = await _ring.TryWriteAsync(_unwritten, cancel);
            }
        }
        catch (Exception failure) when (ExpectedFailure.Is(failure))
        {
            NotRecorded(log, failure.Message);
        }
    }

    private void Log(ClusterEvent change)
    {
        string unit = change.Unit.Length > 0 ? $" Unit({change.Unit})" : "";
        string machine = change.Machine.Length > 0 ? $" Machine({change.Machine})" : "";
        Changed(log, change.By, change.Text, unit, machine);
    }

    /// <summary>Returns null if no change waits. The newest change is the first one, as in all lists of events.</summary>
    private EventBatch? TakeBatch()
    {
        ImmutableArray<ClusterEvent> changes;
        lock (_lock)
        {
            var counted = _surplus.Select(caller => new ClusterEvent(
                Now, "", "", string.Create(CultureInfo.InvariantCulture, $"{caller.Value} more changes"), caller.Key));
            changes = [.. _waiting.Concat(counted).Reverse()];
            _waiting.Clear();
            _surplus.Clear();
            _added = Waiting.NewSignal();
        }

        return changes.IsEmpty ? null : new(ClusterEvents.NextNumber(registry.Snapshot.ChangeBatches), changes);
    }

    [LoggerMessage(140, LogLevel.Information, "Change by {Caller}: {What}{Unit}{Machine}")]
    private static partial void Changed(ILogger log, string caller, string what, string unit, string machine);

    [LoggerMessage(141, LogLevel.Warning, "Changes are recorded later, because the write to etcd failed: {Cause}")]
    private static partial void NotRecorded(ILogger log, string cause);
}
