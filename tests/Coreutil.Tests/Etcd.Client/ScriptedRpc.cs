using Coreutil.Etcd.Client.Grpc;
using Coreutil.Etcd.Rpc;
using Google.Protobuf;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace Coreutil.Tests.Etcd.Client;

/// <summary>A member with a leader, whose other answers of gRPC come from the test. A watch breaks after its messages.</summary>
internal static class ScriptedRpc
{
    private const int StreamClosed = 5;

    /// <param name="answer">
    /// Gets the name of the method, and the request. It refuses with an <see cref="RpcException"/>, and resets the stream with an
    /// <see cref="EndOfStreamException"/>.
    /// </param>
    public static Task<LoopbackServer> StartAsync(Func<string, byte[], IEnumerable<IMessage>> answer, Func<IMessage>? status = null) =>
        LoopbackServer.StartAsync(http => AnswerAsync(http, answer, status), HttpProtocols.Http2);

    public static RpcClient Connect(this LoopbackServer member, TimeProvider time, string? user = null) =>
        new(new() { Endpoints = [member.Url], Username = user, Password = user }, Eventually.Timeout, time);

    private static IMessage StatusOf(Func<IMessage>? status) => status?.Invoke() ?? new StatusResponse { Leader = 1 };

    private static async Task AnswerAsync(HttpContext http, Func<string, byte[], IEnumerable<IMessage>> answer, Func<IMessage>? status)
    {
        using var body = new MemoryStream();
        await http.Request.Body.CopyToAsync(body, http.RequestAborted);
        byte[] request = body.ToArray()[GrpcFrame.HeaderSize..];
        string method = Path.GetFileName(http.Request.Path.Value!);
        http.Response.ContentType = GrpcFrame.ContentType;
        try
        {
            foreach (var message in method == "Status" ? [StatusOf(status)] : answer(method, request))
            {
                GrpcFrame.Write(http.Response.BodyWriter, message, message.CalculateSize());
            }

            if (method != "Watch")
            {
                http.Response.AppendTrailer("grpc-status", "0");
            }
        }
        catch (RpcException refusal)
        {
            http.Response.AppendTrailer("grpc-status", $"{(int)refusal.Error.Code}");
            http.Response.AppendTrailer("grpc-message", refusal.Message);
        }
        catch (EndOfStreamException)
        {
            http.Features.GetRequiredFeature<IHttpResetFeature>().Reset(StreamClosed);
        }
    }
}
