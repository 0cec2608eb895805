using Coreutil.Etcd.Server.Heap;
using Coreutil.Etcd.Server.Settings;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Etcd.Server.Http;

/// <summary>
/// Limits the total size of the large request bodies in progress. A value takes about ten times its size in memory on its way through the log, and clients
/// decide how many values they send at the same time.
/// </summary>
/// <remarks>
/// A body counts as it arrives, and waits while there is no room. Unfinished bodies could fill the budget and wait for each other, so one
/// body at a time may exceed it.
/// </remarks>
internal sealed class BodyBudget(long maximum, TimeProvider time)
{
    public const string NoRoom = "too many large requests at the same time; try again";

    /// <summary>A body of at most this size does not count.</summary>
    public const int SmallBody = 64 << 10;

    private static readonly TimeSpan _longestWait = TimeSpan.FromSeconds(30);

    /// <summary>A client that sends nothing for this long loses its connection, if another one waits for room.</summary>
    private static readonly TimeSpan _longestStall = TimeSpan.FromSeconds(3);

    private static readonly TimeSpan _checkInterval = TimeSpan.FromSeconds(1);
    private readonly Lock _lock = new();
    private readonly Dictionary<Share, long> _shares = [];
    private TaskCompletionSource _freed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Share? _exceeding;
    private long _taken;

    /// <summary>The budget is a 128th of the memory, but always enough for a request of the maximum size.</summary>
    public static BodyBudget For(EtcdConfig config, TimeProvider time) =>
        new(Math.Max(config.MaximumRequestBytes, GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 128), time);

    /// <summary>An empty share. It is freed with the request at the latest.</summary>
    public Share Open(HttpContext context)
    {
        var share = new Share(this, new AwaitedClient(context, time));
        context.Response.RegisterForDispose(share);
        return share;
    }

    private async ValueTask<bool> GrowAsync(Share share, long bytes, CancellationToken cancel)
    {
        long started = time.GetTimestamp();
        while (TakeOrWait(share, bytes) is { } freed)
        {
            if (time.GetElapsedTime(started) >= _longestWait)
            {
                return false;
            }

            await freed.WaitAsync(_checkInterval, time, cancel).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancel.ThrowIfCancellationRequested();
        }

        return true;
    }

    /// <summary>Null if the share has grown. Otherwise a task that completes when some room is free.</summary>
    private Task? TakeOrWait(Share share, long bytes)
    {
        lock (_lock)
        {
            long more = bytes - _shares.GetValueOrDefault(share);
            bool fits = _taken + more <= maximum;
            if (fits || _exceeding is null || _exceeding == share)
            {
                _exceeding = fits ? _exceeding : share;
                _shares[share] = bytes;
                _taken += more;
                return null;
            }

            // The task is taken first, because a disconnected request may free its room at once.
            var freed = _freed.Task;
            foreach (var stalled in _shares.Keys.Where(other => other.Client.Stall >= _longestStall).ToArray())
            {
                stalled.Client.Disconnect();
            }

            return freed;
        }
    }

    private void Free(Share share)
    {
        lock (_lock)
        {
            if (_shares.Remove(share, out long bytes))
            {
                _taken -= bytes;
                _exceeding = _exceeding == share ? null : _exceeding;
                _freed.SetResult();
                _freed = new(TaskCreationOptions.RunContinuationsAsynchronously);
            }
        }
    }

    /// <summary>The room of one body. It may be disposed more than once.</summary>
    internal sealed class Share(BodyBudget budget, AwaitedClient client) : IDisposable
    {
        public AwaitedClient Client => client;

        /// <summary>Returns when the body may have this size. False if no room became free in time.</summary>
        public ValueTask<bool> GrowAsync(long bytes, CancellationToken cancel) => budget.GrowAsync(this, bytes, cancel);

        public void Dispose() => budget.Free(this);
    }
}
