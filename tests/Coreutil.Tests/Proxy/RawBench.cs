using System.Collections.Concurrent;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Proxy;

/// <summary>An ingress between a raw client and a raw instance. The client has one connection, so its requests follow each other.</summary>
internal sealed class RawBench : IAsyncDisposable
{
    public const string Ok = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n";
    private RawServer? _instance;

    public ProxyBench Proxy { get; } = new();

    public RawHttp1 Client { get; private set; } = new(Stream.Null);

    public ConcurrentQueue<RawRequest> Requests { get; } = [];

    public static string RequestOf(string method, string target, string headers = "", string body = "")
    {
        string length = body == "" ? "" : $"Content-Length: {body.Length}\r\n";
        return $"{method} {target} HTTP/1.1\r\nHost: 127.0.0.1\r\n{headers}{length}\r\n{body}";
    }

    /// <param name="responseTo">Null closes the connection.</param>
    public Task StartAsync(Func<RawRequest, string?> responseTo) => StartScriptAsync(async request =>
    {
        await request.Connection.ReadBodyAsync(request.Head);
        string? response = responseTo(request);
        await request.Connection.WriteAsync(response ?? "");
        return response is not null;
    });

    /// <param name="answer">Returns whether the connection stays open.</param>
    public async Task StartScriptAsync(Func<RawRequest, Task<bool>> answer)
    {
        _instance = new(request =>
        {
            Requests.Enqueue(request);
            return answer(request);
        });
        await Proxy.StartAsync(ProxyBench.TableOf($"127.0.0.1:{_instance.Port}"));
        Client = new(await ProxyBench.ConnectAsync(Proxy.Http));
    }

    public async Task<RawMessage> SendAsync(string method, string target = "/", string headers = "", string body = "")
    {
        await Client.WriteAsync(RequestOf(method, target, headers, body));
        return Assert.IsType<RawMessage>(await Client.ReadResponseAsync(method));
    }

    public async ValueTask DisposeAsync()
    {
        Client.Dispose();
        await (_instance?.DisposeAsync() ?? default);
        await Proxy.DisposeAsync();
    }
}
