using System.Buffers;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Heap;
using Coreutil.Etcd.Server.Http;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.Metrics;
using Coreutil.Etcd.Server.Sockets;
using Coreutil.Etcd.Server.V2;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Etcd.Server.Api.V2;

/// <summary>
/// Answers a watch. The headers are sent at once. A long poll ends after one event, or after a batch of past events. A stream sends one line for each
/// event, first all past and then all new ones. It ends if its client reads too slowly. Upstream etcd leaves such a connection open and
/// sends nothing more (etcd.md §8.2).
/// </summary>
internal sealed class WatchHandler(int maximumWatches, ReplicatedStore store, WatcherHub watchers, MemberMetrics metrics, CancellationToken draining)
{
    /// <summary>A stream sends the events that are waiting together, up to this size.</summary>
    private const int PacketBytes = 32 << 10;

    /// <summary>Each stalled watcher of a large event holds a part of this size.</summary>
    private const int PartBytes = 8 << 10;

    private const int BatchEvents = 1000;
    private const int BatchBytes = 256 << 10;

    /// <param name="skipsHidden">Past events leave hidden keys out, as new ones do.</param>
    public async Task RunAsync(HttpContext context, KeysRequest.Watch watch, Func<ValueTask<bool>> mayWatch, bool skipsHidden = false)
    {
        string key = watch.Key.Length > 1 ? watch.Key.TrimEnd('/') : watch.Key;
        if (watchers.Count >= maximumWatches)
        {
            await Reply.ErrorAsync(context, new EtcdError(
                EtcdErrorCode.RaftInternal, $"too many watches: this member allows {maximumWatches} (--max-watches)", 0));
            return;
        }

        if (!store.Memory.TryAddWatch(key.Length))
        {
            await Reply.ErrorAsync(context, new EtcdError(EtcdErrorCode.RaftInternal, MemberMemory.NoRoomForWatch, 0));
            return;
        }

        metrics.CountWatch();
        var (registered, refusal) = watchers.Register(
            key, watch.IsRecursive, watch.IsStream, watch.SinceIndex, () => store.View, watch.IsBatch ? BatchEvents : 1, skipsHidden);
        if (registered is null)
        {
            await Reply.ErrorAsync(context, refusal!);
            return;
        }

        using var watcher = registered;
        using var onEnd = ClientEnd.InputEndedOf(context).Register(watcher.End);
        using var onStop = draining.Register(watcher.End);
        context.Response.ContentType = Reply.Json;
        KeysHandler.SetIndexes(context, watcher.RegisteredIndex, store.Loop.AppliedIndex, store.Loop.Term);
        try
        {
            // One event may have thousands of watchers. The pool sends it on all cores, and the loop stays free for other requests.
            await LongWork.BeginAsync();
            await SendAsync(context, watcher, watch.IsStream, mayWatch);
            if (watcher.IsOverrun)
            {
                metrics.CountSlowWatch();
            }

            // The client may ask again as soon as the response ends. This watch must not count then.
            watcher.Dispose();
            await context.Response.CompleteAsync();
        }
        catch (OperationCanceledException)
        {
            // The server is stopping. End the response here.
        }
    }

    /// <summary>Leaves a small last event in the buffer, so that it shares a packet with the end of the response.</summary>
    private async Task SendAsync(HttpContext context, Watcher watcher, bool isStream, Func<ValueTask<bool>> mayWatch)
    {
        StoreNode? rights = null;
        var (output, gone) = (context.Response.BodyWriter, context.RequestAborted);
        using var flow = new AnswerFlow(store.Memory.Answers, context);
        await context.Response.StartAsync(draining);
        for (long written = 0; !gone.IsCancellationRequested;)
        {
            if (watcher.Take() is not { } notice)
            {
                await FlushAsync(context, flow);
                flow.EndLarge();
                if (!await watcher.WaitAsync())
                {
                    return;
                }

                continue;
            }

            // Check the permission again before the first event, and after every change of users or roles. Upstream etcd checks it only at the start.
            if (rights != (rights = store.View.Auth) && !await mayWatch())
            {
                return;
            }

            if (notice.IsLarge)
            {
                written += await SendInPartsAsync(context, flow, notice.Event);
            }
            else
            {
                byte[] json = notice.ToJson();
                output.Write(json);
                written += json.Length;
            }

            if (output.UnflushedBytes >= PacketBytes)
            {
                await FlushAsync(context, flow);
            }

            if (!isStream && (!watcher.IsReplaying || written >= BatchBytes))
            {
                return;
            }
        }
    }

    /// <summary>While the client does not read, its events pile up.</summary>
    private async ValueTask FlushAsync(HttpContext context, AnswerFlow flow)
    {
        var flush = context.Response.BodyWriter.FlushAsync(draining);
        if (!flush.IsCompleted)
        {
            await flow.BeginLargeAsync(workBytes: 0, context.RequestAborted);
        }

        await flow.WaitAsync(flush);
    }

    /// <summary>Returns the number of bytes.</summary>
    private async Task<long> SendInPartsAsync(HttpContext context, AnswerFlow flow, KeyEvent occurred)
    {
        await flow.BeginLargeAsync(workBytes: 0, context.RequestAborted);
        using var parts = new EventParts(occurred);
        long written = 0;
        try
        {
            while (!parts.IsComplete && !context.RequestAborted.IsCancellationRequested)
            {
                var part = parts.NextPart(PartBytes);
                written += part.Length;
                await flow.WaitAsync(context.Response.BodyWriter.WriteAsync(part, draining));

                // Other requests get the thread between two parts.
                await LongWork.BeginAsync();
            }
        }
        catch (OperationCanceledException)
        {
            // The server is stopping. An orderly end of the response would pass a part of the event off as the whole.
            context.Abort();
            throw;
        }

        return written;
    }
}
