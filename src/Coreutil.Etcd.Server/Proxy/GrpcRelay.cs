using System.Net;
using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.Api.V3;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;

namespace Coreutil.Etcd.Server.Proxy;

/// <summary>
/// Passes a worker's calls of gRPC to a member, in both directions at once. A call goes to another member only while none of its
/// messages was sent. After that the client gets the status "unavailable", and decides itself whether a second copy is safe.
/// </summary>
internal sealed class GrpcRelay(
    Forwarding forwarding, ProxyEndpoints endpoints, StuckEndpoints stuck, HttpMessageInvoker http, CancellationToken stopping)
{
    public async Task HandleAsync(HttpContext context)
    {
        // The client of a stream may be silent for as long as it likes.
        context.Features.Get<IHttpMinRequestBodyDataRateFeature>()?.MinDataRate = null;
        RpcError? failure = new(RpcCode.Unavailable, "proxy: zero endpoints currently available");
        foreach (string endpoint in stuck.Rank(endpoints.Available))
        {
            (failure, bool hasSent) = await TryAsync(context, endpoint);
            if (failure is null || hasSent || context.RequestAborted.IsCancellationRequested)
            {
                break;
            }
        }

        if (failure is not null)
        {
            GrpcCall.End(context.Response, failure, context.Response.HasStarted);
        }
    }

    /// <summary>Returns the failure if the answer is no gRPC, as for a machine that was removed.</summary>
    private static async Task<RpcError?> CopyAnswerAsync(HttpResponseMessage answer, HttpResponse response, CancellationToken cancel)
    {
        if (answer.StatusCode != HttpStatusCode.OK)
        {
            string reason = (await answer.Content.ReadAsStringAsync(cancel)).Trim();
            return new(RpcCode.Unavailable, $"proxy: the member answered with the status {(int)answer.StatusCode}: {reason}");
        }

        // An answer without messages has its status in the headers, and clients need those to end the stream.
        Forwarding.CopyHead(answer, response);
        if (answer.Headers.Contains("grpc-status"))
        {
            return null;
        }

        await using var body = await answer.Content.ReadAsStreamAsync(cancel);
        await Forwarding.CopyBodyAsync(body, response.Body, cancel, cancel);
        foreach (var (name, values) in answer.TrailingHeaders)
        {
            response.AppendTrailer(name, values.ToArray());
        }

        return null;
    }

    private async Task<(RpcError? Failure, bool HasSent)> TryAsync(HttpContext context, string endpoint)
    {
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(context.RequestAborted, stopping);
        using var visit = stuck.Enter(endpoint, ending.Cancel);
        using var messages = new RelayedMessages(context.Request.Body, ending.Token);
        using var request = forwarding.CreateRequest(context, endpoint, context.Request.Path.ToUriComponent(), messages);
        (request.Version, request.VersionPolicy) = (HttpVersion.Version20, HttpVersionPolicy.RequestVersionExact);
        RpcError? failure;
        try
        {
            using var answer = await http.SendAsync(request, ending.Token);
            failure = await CopyAnswerAsync(answer, context.Response, ending.Token);
        }
        catch (Exception broken) when (broken is HttpRequestException or IOException or OperationCanceledException)
        {
            // The endpoint does not count as failed, because all other requests may still work there.
            failure = new(RpcCode.Unavailable, $"proxy: the call to {endpoint} has broken off: {broken.GetBaseException().Message}");
        }

        await ending.CancelAsync();
        return (failure, await messages.EndAsync());
    }
}
