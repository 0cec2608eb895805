namespace Coreutil.Fleet.Api;

/// <summary>
/// Sends a change without a body at most once. .NET repeats a request without content if the connection ends before the answer, although
/// fleetd may have carried it out. That repetition also hides a stale connection, so these requests use only young ones.
/// </summary>
/// <param name="usual">The handler of the other requests, which tells how to connect.</param>
public sealed class ChangeSender(SocketsHttpHandler usual) : IDisposable
{
    /// <summary>Too short for a reboot or an idle timeout, but a command for many units does not need a handshake for each.</summary>
    public static readonly TimeSpan ConnectionLifetime = TimeSpan.FromMilliseconds(250);

    private readonly HttpMessageInvoker _http = new(new SocketsHttpHandler
    {
        ConnectCallback = usual.ConnectCallback,
        ConnectTimeout = usual.ConnectTimeout,
        AllowAutoRedirect = usual.AllowAutoRedirect,
        UseCookies = usual.UseCookies,
        UseProxy = usual.UseProxy,
        Proxy = usual.Proxy,
        PooledConnectionLifetime = ConnectionLifetime,
    });

    public static void PreventRepeat(HttpRequestMessage request) => request.Content = new ByteArrayContent([]);

    /// <summary>Returns as soon as the headers of the answer have arrived.</summary>
    public Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancel)
    {
        PreventRepeat(request);
        return _http.SendAsync(request, cancel);
    }

    public void Dispose() => _http.Dispose();
}
