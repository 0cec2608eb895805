using System.Text;
using Microsoft.Net.Http.Headers;

namespace Coreutil.Proxy.Backends;

/// <summary>
/// An HTTP client with one connection to an instance, for one request at a time. A pool of .NET would not tell which connection a request
/// has used, would repeat requests of any method, and checks its idle timeout only once a second.
/// </summary>
internal sealed class BackendClient : IDisposable
{
    /// <summary>A request is lost if it meets a connection that the server is closing. gunicorn does that after two idle seconds.</summary>
    public static readonly TimeSpan IdleTimeout = TimeSpan.FromMilliseconds(800);

    private readonly Backend _backend;
    private readonly TimeProvider _time;
    private readonly HttpMessageInvoker _http;
    private BackendConnection? _connection;
    private long _answeredAt;

    public BackendClient(Backend backend, TimeProvider time)
    {
        (_backend, _time) = (backend, time);
        _http = new(new SocketsHttpHandler
        {
            UseProxy = false,
            UseCookies = false,
            AllowAutoRedirect = false,
            ActivityHeadersPropagator = null,
            RequestHeaderEncodingSelector = (_, _) => Encoding.Latin1,
            ResponseHeaderEncodingSelector = (_, _) => Encoding.Latin1,
            MaxResponseDrainSize = 0,
            ConnectCallback = (_, _) => ConnectAsync(),
        });
    }

    /// <summary>The time counts from the response's headers, because the server may be idle while the body waits in buffers.</summary>
    public bool IsExpired => _time.GetElapsedTime(_answeredAt) >= IdleTimeout;

    /// <summary>The server has announced an idle timeout, as Node.js does.</summary>
    public bool HasServerTimeout { get; private set; }

    public bool HasEarlyResponse => _connection is { HasEarlyResponse: true };

    /// <summary>After a failure: the server may have closed the connection as idle, without a look at the request.</summary>
    public bool MayHaveBeenIdle => _connection is { IsReused: true, HasReceived: false };

    public Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancel)
    {
        _connection?.BeginNextRequest();
        return _http.SendAsync(request, cancel);
    }

    public void OnResponse(HttpResponseMessage response)
    {
        _answeredAt = _time.GetTimestamp();
        HasServerTimeout = response.Headers.NonValidated.Contains(HeaderNames.KeepAlive);
    }

    /// <summary>Closes with a reset. An orderly close blocks a port for a minute, so some hundred a second would use up all.</summary>
    public void Reset()
    {
        _connection?.Socket.Close(timeout: 0);
        Dispose();
    }

    public void Dispose() => _http.Dispose();

    private async ValueTask<Stream> ConnectAsync()
    {
        // .NET asks for another connection in order to repeat the request.
        if (_connection is { HasSent: true })
        {
            throw new IOException("the instance has closed the connection without a response");
        }

        if (_backend.IsFrozen)
        {
            throw new IOException("the instance reads no requests");
        }

        // A failure to connect must not count as one of the earlier connection.
        _connection = null;
        _connection = await _backend.ConnectAsync();
        return _connection;
    }
}
