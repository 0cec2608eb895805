using System.Net.Security;

namespace Coreutil.FunctionalTests.Ingress;

/// <summary>A client with one connection for each version of HTTP, which it keeps as long as the proxy does.</summary>
internal sealed class Visitor(int port) : IDisposable
{
    private RawHttp1? _http1;
    private RawHttp2? _http2;

    /// <summary>Returns null if no response has come.</summary>
    public Task<RawMessage?> SendAsync(Visit visit) => visit.IsHttp2 ? SendHttp2Async(visit) : SendHttp1Async(visit);

    public void Dispose()
    {
        _http1?.Dispose();
        _http2?.Dispose();
    }

    private async Task<RawMessage?> SendHttp1Async(Visit visit)
    {
        _http1 ??= new(await RawSockets.ConnectAsync(port, SslApplicationProtocol.Http11));
        var (first, second) = visit.Split(visit.Request.Head + visit.Request.FramedBody);
        await _http1.WriteAsync(first);
        await Task.Delay(visit.Pause);
        RawMessage? response = null;
        if (visit.Mishap != Mishap.ClientAborts)
        {
            await _http1.WriteAsync(second);
            response = await _http1.ReadResponseAsync(visit.Method);
        }

        if (response is not { IsComplete: true } || response.ValuesOf("connection") is ["close"])
        {
            _http1.Dispose();
            _http1 = null;
        }

        return response;
    }

    private async Task<RawMessage?> SendHttp2Async(Visit visit)
    {
        _http2 ??= await RawHttp2.ConnectAsync(port);
        var response = await SendAsync(_http2, visit);
        bool isServed = response is { IsComplete: true } && response.Status == visit.Response.Status;
        if (!isServed && !await _http2.PingAsync())
        {
            _http2.Dispose();
            _http2 = null;
        }

        return response;
    }

    private static async Task<RawMessage?> SendAsync(RawHttp2 connection, Visit visit)
    {
        bool hasBody = visit.Body != "";
        var (first, second) = visit.Split(visit.Body);
        int stream = await connection.OpenAsync(visit.Method, visit.Target, visit.Headers, hasBody, visit.Host);
        if (hasBody)
        {
            await connection.SendAsync(stream, first, isLast: false);
        }

        await Task.Delay(visit.Pause);
        if (visit.Mishap == Mishap.ClientAborts)
        {
            await connection.ResetAsync(stream);
            return null;
        }

        if (hasBody)
        {
            await connection.SendAsync(stream, second, isLast: true);
        }

        return await connection.ReadResponseAsync(stream);
    }
}
