using System.Collections.Concurrent;
using System.Net;
using System.Text;
using Coreutil.Core.Tasks;
using Coreutil.Etcd.Client.Grpc;
using Coreutil.Etcd.Rpc;
using Google.Protobuf;

namespace Coreutil.Etcd.Client.V3;

/// <summary>
/// Chooses gRPC or JSON for each endpoint. JSON passes every proxy, but takes most of etcd's time for a request.
/// <para>
/// gRPC begins after a success of the gateway, because the rare calls need that too. gRPC would also accept the common name of a
/// certificate as a user, which the gateway refuses.
/// </para>
/// </summary>
internal sealed class V3Transport(EtcdHttpClient http, bool triesGrpc, TimeProvider time)
{
    private static readonly TimeSpan _longestOpening = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan _longestGrpcOpening = TimeSpan.FromSeconds(3);
    private readonly ConcurrentDictionary<Uri, GrpcAvailability> _endpoints = new();

    /// <exception cref="EtcdUnavailableException">No endpoint answers.</exception>
    public Task<EtcdReply> SendAsync(V3Call call, MessageParser parser, string token, CancellationToken cancel)
    {
        var request = new EtcdRequest(HttpMethod.Post, $"/v3/{call.Path}")
        {
            Authorization = token,
            Patience = call.Patience,
            IsWrite = call.IsWrite,
            IsRepeatableWrite = call.IsRepeatableWrite,
            IsRefusalFinal = true,
        };
        return http.SendAsync(request, SendToAsync, cancel);

        async Task<EtcdReply> SendToAsync(Uri endpoint)
        {
            var grpc = triesGrpc && call.GrpcMethod is not null ? GrpcAt(endpoint) : null;
            if (grpc is { IsAvailable: true })
            {
                return await CallAsync(endpoint, call, parser, token, cancel);
            }

            var reply = await http.ReportAndSendToAsync(endpoint, request with { Json = GatewayJson.Write(call.Message) }, cancel);
            if (reply.IsSuccess && grpc?.TryBeginProbe() == true)
            {
                await ProbeAsync(endpoint, token, cancel);
            }

            return reply;
        }
    }

    /// <summary>Returns when the server has created or refused the watch.</summary>
    public async Task<GatewayWatch> OpenWatchAsync(WatchRequest message, string token, CancellationToken cancel)
    {
        var chosen = http.Choice.Current;
        var endpoint = http.UrlOf(chosen);
        using var limit = new Deadline(_longestOpening, TimeProvider.System, cancel);
        try
        {
            var watch = GrpcAt(endpoint).IsAvailable ? await TryWatchOverGrpcAsync(endpoint, message, token, limit.Token) : null;
            return watch ?? await WatchOverJsonAsync(message, token, limit.Token);
        }
        catch (OperationCanceledException) when (!cancel.IsCancellationRequested)
        {
            http.Choice.Leave(chosen.Number);
            throw new EtcdUnavailableException([$"etcd did not open a watch within {_longestOpening.TotalSeconds:0} s"]);
        }
    }

    private GrpcAvailability GrpcAt(Uri endpoint) => _endpoints.GetOrAdd(endpoint, static (_, clock) => new(clock), time);

    private async Task<EtcdReply> CallAsync(Uri endpoint, V3Call call, MessageParser parser, string token, CancellationToken cancel)
    {
        var grpc = GrpcAt(endpoint);
        long sentAt = time.GetTimestamp();
        using var limit = new Deadline(http.LimitOf(call.Patience, call.Message.CalculateSize()), TimeProvider.System, cancel);
        try
        {
            using var stream = await RpcStream.OpenAsync(http, endpoint, call.GrpcMethod!, call.Message, token, limit.Token);
            var answer = await stream.ReadSingleAsync(parser, limit.Token);
            grpc.OnAnswer();
            return new((int)HttpStatusCode.OK, [], 0, endpoint) { RpcAnswer = answer };
        }
        catch (RpcException refused)
        {
            grpc.OnAnswer();
            return new(refused.Error.HttpStatus, Encoding.UTF8.GetBytes(refused.Message), 0, endpoint) { RpcRefusal = refused.Error };
        }
        catch (OperationCanceledException) when (!cancel.IsCancellationRequested)
        {
            OnTimeout(endpoint, sentAt);
            throw;
        }
        catch (Exception failure) when (failure is HttpRequestException or IOException)
        {
            grpc.OnBroken();
            throw;
        }
    }

    private void OnTimeout(Uri endpoint, long sentAt)
    {
        if (GrpcAt(endpoint).OnTimeout(sentAt))
        {
            http.Calls.Reconnect();
        }
    }

    private async Task ProbeAsync(Uri endpoint, string token, CancellationToken cancel)
    {
        var grpc = GrpcAt(endpoint);
        try
        {
            // A proxy may answer with a status of gRPC although it cannot pass the call on.
            var reply = await CallAsync(endpoint, new("kv/txn", new TxnRequest(), "KV/Txn"), TxnResponse.Parser, token, cancel);
            if (!reply.IsSuccess)
            {
                grpc.OnProbeFailed();
            }
        }
        catch (OperationCanceledException)
        {
            // The caller has its answer, and a later one probes again.
        }
        catch (Exception failure) when (failure is HttpRequestException or IOException)
        {
            grpc.OnProbeFailed();
        }
    }

    /// <summary>Returns null after a failure or a timeout. The gateway's request then tries another connection or endpoint.</summary>
    private async Task<GatewayWatch?> TryWatchOverGrpcAsync(Uri endpoint, WatchRequest message, string token, CancellationToken cancel)
    {
        long sentAt = time.GetTimestamp();
        using var limit = new Deadline(_longestGrpcOpening, TimeProvider.System, cancel);
        try
        {
            var stream = await RpcStream.OpenAsync(http, endpoint, "Watch/Watch", message, token, limit.Token);
            return await GatewayWatch.OpenAsync(stream, stop => stream.ReadAsync(WatchResponse.Parser, stop), limit.Token);
        }
        catch (OperationCanceledException) when (!cancel.IsCancellationRequested)
        {
            OnTimeout(endpoint, sentAt);
            return null;
        }
        catch (Exception failure) when (failure is HttpRequestException or IOException or EtcdUnavailableException)
        {
            return null;
        }
    }

    private async Task<GatewayWatch> WatchOverJsonAsync(WatchRequest message, string token, CancellationToken cancel)
    {
        var request = new EtcdRequest(HttpMethod.Post, "/v3/watch", IsLongPoll: true)
        {
            Json = GatewayJson.Write(message),
            Authorization = token,
            NeedsLeader = true,
        };
        var stream = new JsonStream(await http.OpenStreamAsync(request, cancel));
        return await GatewayWatch.OpenAsync(stream, stop => stream.ReadAsync(WatchResponse.Parser, stop), cancel);
    }
}
