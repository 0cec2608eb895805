using System.Buffers;
using Coreutil.Etcd.Rpc;
using Google.Protobuf;

namespace Coreutil.Etcd.Client.V3;

/// <summary>
/// Sends transactions, leases and watches over gRPC while that works, because JSON takes most of the time of a request to the gateway.
/// <para>
/// Whatever does not succeed here is repeated through the gateway, which therefore remains the only place that logs in, explains a refusal
/// and tries other endpoints. After a failure of the connection the shortcut rests. The endpoint may be a proxy without HTTP/2, and the
/// one connection of HTTP/2 can stay dead long after the network is back.
/// </para>
/// </summary>
internal sealed class GrpcShortcut(EtcdHttpClient http, TimeProvider time)
{
    private const string Status = "grpc-status";

    /// <summary>An unused connection is closed within this time.</summary>
    private static readonly TimeSpan _rest = TimeSpan.FromMinutes(2);

    private long _restsUntil = long.MaxValue;

    /// <summary>
    /// The shortcut begins after a success of the gateway, because the other requests need that too. gRPC would also accept the common name
    /// of a certificate as a user, which the gateway refuses.
    /// </summary>
    public void OnGatewayAnswered() => Interlocked.CompareExchange(ref _restsUntil, long.MinValue, long.MaxValue);

    /// <summary>Returns null if the gateway must answer.</summary>
    public async Task<TransactionResult?> TryTransactAsync(
        Transaction transaction, string token, TimeSpan patience, CancellationToken cancel)
    {
        var answer = await TryCallAsync("KV/Txn", GrpcMessages.RequestOf(transaction), TxnResponse.Parser, token, patience, cancel);
        return answer is { Header: not null } ? GrpcMessages.ResultOf(answer) : null;
    }

    /// <summary>Returns the ID of a new lease, or null if the gateway must answer.</summary>
    public async Task<long?> TryGrantAsync(long seconds, string token, CancellationToken cancel)
    {
        var request = new LeaseGrantRequest { TTL = seconds };
        return (await TryCallAsync("Lease/LeaseGrant", request, LeaseGrantResponse.Parser, token, TimeSpan.Zero, cancel))?.ID;
    }

    /// <summary>Returns the new TTL of a lease, 0 if it has ended, or null if the gateway must answer.</summary>
    public async Task<long?> TryRenewAsync(long lease, string token, CancellationToken cancel)
    {
        // This method takes a stream of requests. etcd answers the only one, and then ends its side too.
        var request = new LeaseKeepAliveRequest { ID = lease };
        return (await TryCallAsync("Lease/LeaseKeepAlive", request, LeaseKeepAliveResponse.Parser, token, TimeSpan.Zero, cancel))?.TTL;
    }

    /// <summary>Returns null if the gateway must answer. Otherwise the server has created the watch.</summary>
    public Task<GatewayWatch?> TryWatchAsync(KeyRange range, ulong firstRevision, string token, TimeSpan atMost, CancellationToken cancel)
    {
        return TryAsync(atMost, OpenAsync, cancel);

        async Task<GatewayWatch?> OpenAsync(ChosenEndpoint endpoint, CancellationToken limit)
        {
            var request = new EtcdRequest(HttpMethod.Post, "/etcdserverpb.Watch/Watch", IsLongPoll: true) { Authorization = token };

            // Without this header, a member that is cut off from the others would keep the watch open and send nothing.
            var body = BodyOf(GrpcMessages.WatchOf(range, firstRevision));
            body.Headers.Add("hasleader", "true");
            var reply = await http.SendHttp2Async(endpoint, request, body, limit);
            var watch = await GatewayWatch.OpenAsync(await reply.Content.ReadAsStreamAsync(limit), GrpcMessages.TryTakeWatchMessage, limit);
            if (watch.Refusal is null)
            {
                return watch;
            }

            await watch.DisposeAsync();
            return null;
        }
    }

    public static ReadOnlyMemoryContent BodyOf(IMessage message)
    {
        int size = message.CalculateSize();
        var frame = new ArrayBufferWriter<byte>(GrpcFrame.HeaderSize + size);
        GrpcFrame.Write(frame, message, size);
        return new(frame.WrittenMemory) { Headers = { ContentType = new(GrpcFrame.ContentType) } };
    }

    private Task<T?> TryCallAsync<T>(
        string method, IMessage message, MessageParser<T> parser, string token, TimeSpan patience, CancellationToken cancel)
        where T : class, IMessage<T>
    {
        return TryAsync(http.LimitOf(patience, message.CalculateSize()), CallAsync, cancel);

        async Task<T?> CallAsync(ChosenEndpoint endpoint, CancellationToken limit)
        {
            var request = new EtcdRequest(HttpMethod.Post, $"/etcdserverpb.{method}") { Authorization = token };
            using var reply = await http.SendHttp2Async(endpoint, request, BodyOf(message), limit);
            var body = new ReadOnlySequence<byte>(await reply.Content.ReadAsByteArrayAsync(limit));
            if (!reply.TrailingHeaders.TryGetValues(Status, out var status) && !reply.Headers.TryGetValues(Status, out status))
            {
                throw new IOException("the answer is not from gRPC");
            }

            return status.First() == "0" ? GrpcMessages.TryTake(ref body, parser) : null;
        }
    }

    private async Task<T?> TryAsync<T>(TimeSpan atMost, Func<ChosenEndpoint, CancellationToken, Task<T?>> call, CancellationToken cancel)
        where T : class
    {
        if (time.GetTimestamp() < Volatile.Read(ref _restsUntil))
        {
            return null;
        }

        var endpoint = http.Choice.Current;
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        limit.CancelAfter(atMost);
        try
        {
            return await call(endpoint, limit.Token);
        }
        catch (OperationCanceledException) when (!cancel.IsCancellationRequested)
        {
            http.Choice.Leave(endpoint.Number);
        }
        catch (Exception failure) when (failure is HttpRequestException or IOException or EtcdUnavailableException or EtcdProtocolException)
        {
            // The gateway shows whether the endpoint is down.
        }

        Volatile.Write(ref _restsUntil, time.GetTimestamp() + (long)(_rest.TotalSeconds * time.TimestampFrequency));
        return null;
    }
}
