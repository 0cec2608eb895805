using Coreutil.Etcd.Server.Metrics;
using Google.Protobuf;

namespace Coreutil.Etcd.Server.Api.V3;

/// <summary>A method of the v3 API.</summary>
/// <param name="Name">The service and the method, as in the path of gRPC.</param>
/// <param name="Paths">The paths of the JSON gateway, after <c>/v3/</c>.</param>
internal sealed record RpcMethod(string Name, string[] Paths, Func<RpcCall, Task> RunAsync)
{
    /// <summary>The answer has any number of messages.</summary>
    public bool IsStream { get; private init; }

    /// <summary>The call may wait for ever, so this member ends it when it stops.</summary>
    public bool MayWait { get; init; }

    /// <summary>The method may begin on a socket loop, because it leaves the loop itself before long work.</summary>
    public bool IsQuick { get; init; }

    public CallCounts Counts { get; private init; } = new(Name, CallCounts.Unary);

    public static RpcMethod Unary<TRequest, TResponse>(
        string name, string[] paths, MessageParser<TRequest> parser, Func<RpcCall, TRequest, Task<TResponse>> answer)
        where TRequest : class, IMessage<TRequest>
        where TResponse : IMessage => new(name, paths, async call =>
        {
            var response = await answer(call, await call.ReadOneAsync(parser));
            call.EndRequest();
            await call.WriteAsync(response, call.Lists, call.Cancel);
        });

    public static RpcMethod Stream(string name, string[] paths, Func<RpcCall, Task> run) =>
        new(name, paths, run) { IsStream = true, MayWait = true, Counts = new(name, "server_stream") };

    /// <summary>The client too sends any number of messages.</summary>
    public static RpcMethod TwoWayStream(string name, string[] paths, Func<RpcCall, Task> run) =>
        Stream(name, paths, run) with { Counts = new(name, "bidi_stream") };
}
