using System.IO.Pipelines;
using System.Net.WebSockets;
using System.Security.Cryptography;
using System.Text;
using Coreutil.Etcd.Server.Http;
using Coreutil.Etcd.Server.Sockets;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Coreutil.Etcd.Server.Api.V3;

/// <summary>
/// Runs a call of the JSON gateway over a WebSocket (RFC 6455). The client's messages are the request's body, and each line of the answer
/// is a message.
/// </summary>
internal static class GatewaySocket
{
    private const string AcceptSuffix = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";

    private static readonly TimeSpan _longestClose = TimeSpan.FromSeconds(2);

    public static bool IsWanted(HttpRequest request) =>
        string.Equals(request.Headers.Upgrade, "websocket", StringComparison.OrdinalIgnoreCase) && request.Method == "GET";

    public static async Task RunAsync(HttpContext context, Func<Task> call)
    {
        var upgrade = context.Features.Get<IHttpUpgradeFeature>();
        if (upgrade is not { IsUpgradableRequest: true } || context.Request.Headers.SecWebSocketVersion != "13")
        {
            await Reply.RefuseAsync(context, StatusCodes.Status400BadRequest, "a WebSocket needs 'Connection: Upgrade' and version 13");
            return;
        }

        await LongWork.BeginAsync();
        Accept(context.Request.Headers, context.Response.Headers);
        using var socket = WebSocket.CreateFromStream(await upgrade.UpgradeAsync(), new() { IsServer = true });
        using var gone = CancellationTokenSource.CreateLinkedTokenSource(context.RequestAborted);
        var (requests, answers) = (new Pipe(), new Pipe());
        context.Request.Body = requests.Reader.AsStream();
        context.Response.Body = answers.Writer.AsStream();
        context.RequestAborted = gone.Token;
        var receiving = ReceiveAsync(socket, requests.Writer, gone);
        var sending = SendAsync(socket, answers.Reader, gone.Token);
        try
        {
            await call();
            await context.Response.BodyWriter.FlushAsync(gone.Token);
        }
        finally
        {
            await answers.Writer.CompleteAsync();

            // Both fail only with the connection.
            await sending.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            gone.CancelAfter(_longestClose);
            await receiving.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private static void Accept(IHeaderDictionary request, IHeaderDictionary response)
    {
#pragma warning disable CA5350 // The protocol demands this hash, which protects nothing.
        byte[] proof = SHA1.HashData(Encoding.ASCII.GetBytes($"{request.SecWebSocketKey}{AcceptSuffix}"));
#pragma warning restore CA5350
        response.Upgrade = "websocket";
        response.SecWebSocketAccept = Convert.ToBase64String(proof);

        // A browser can set no other header.
        if (request.SecWebSocketProtocol.ToString().Split(',', StringSplitOptions.TrimEntries) is ["Bearer", var token])
        {
            request.Authorization = token;
            response.SecWebSocketProtocol = "Bearer";
        }
    }

    private static async Task ReceiveAsync(WebSocket socket, PipeWriter body, CancellationTokenSource gone)
    {
        try
        {
            while (await socket.ReceiveAsync(body.GetMemory(), gone.Token) is { MessageType: not WebSocketMessageType.Close } part)
            {
                body.Advance(part.Count);
                await body.FlushAsync(gone.Token);
            }

            await socket.CloseOutputAsync(WebSocketCloseStatus.NormalClosure, null, gone.Token);
        }
        finally
        {
            await gone.CancelAsync();
        }
    }

    private static async Task SendAsync(WebSocket socket, PipeReader body, CancellationToken cancel)
    {
        bool isLineOpen = false;
        while (await body.ReadAsync(cancel) is { Buffer: { IsEmpty: false } buffer })
        {
            int end = buffer.FirstSpan.IndexOf((byte)'\n');
            isLineOpen = end < 0;
            var part = isLineOpen ? buffer.First : buffer.First[..end];
            await socket.SendAsync(part, WebSocketMessageType.Text, endOfMessage: !isLineOpen, cancel);
            body.AdvanceTo(buffer.GetPosition(isLineOpen ? part.Length : end + 1));
        }

        if (isLineOpen)
        {
            await socket.SendAsync(ReadOnlyMemory<byte>.Empty, WebSocketMessageType.Text, endOfMessage: true, cancel);
        }

        await socket.CloseOutputAsync(WebSocketCloseStatus.NormalClosure, null, cancel);
    }
}
