using System.Net;
using System.Net.Sockets;
using Coreutil.Core.Files;
using Coreutil.Core.Tasks;

namespace Coreutil.Core.Net;

/// <summary>
/// One download with a limit. A redirect never leads from https to http, or takes the login to another server. A silent server causes a
/// <see cref="TimeoutException"/>, and a broken connection one of the runtime's exceptions.
/// </summary>
/// <param name="proxy">Null: that of the environment.</param>
public sealed class WebFile(Uri url, ulong limit, TimeProvider time, IWebProxy? proxy = null) : IDisposable
{
    public const int MostRedirects = 20;

    /// <summary>How long a server may send nothing. The total time has no limit, because a large file on a slow line is no fault.</summary>
    public static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);

    private const int BufferBytes = 128 * 1024;

    private readonly byte[] _buffer = new byte[BufferBytes];
    private readonly HttpMessageInvoker _client = new(new SocketsHttpHandler
    {
        // Some servers label a .tar.gz with "Content-Encoding: gzip".
        AutomaticDecompression = DecompressionMethods.None,

        // The handler's own redirects would change the escapes of a URL, and pass on a login that is in another header than Authorization.
        AllowAutoRedirect = false,
        MaxResponseDrainSize = 0,
        Proxy = proxy,
    });

    private HttpResponseMessage? _response;
    private Stream? _body;

    public string? UserAgent { get; init; }

    /// <summary>Adds the login to a request.</summary>
    public Action<HttpRequestMessage>? LogIn { get; init; }

    /// <summary>True once a redirect has left the server. The other one then chooses the URLs, so the login never returns.</summary>
    public bool HasLeftServer { get; private set; }

    /// <summary>The length that the server has announced, or 0.</summary>
    public long Expected { get; private set; }

    public long Received { get; private set; }

    /// <summary>Returns the last response, whose status the caller checks. It is a redirect if that may not be followed.</summary>
    public async Task<HttpResponseMessage> RequestAsync(CancellationToken cancel)
    {
        var target = ExactUrl.Of(url);
        for (int redirects = 0; ; redirects++)
        {
            using var request = CreateRequest(target);
            _response = await ReceiveAsync(stop => _client.SendAsync(request, stop), cancel);
            if (redirects == MostRedirects || RedirectOf(_response, target) is not { } next)
            {
                Expected = _response.Content.Headers.ContentLength ?? 0;
                return _response;
            }

            _response.Dispose();
            HasLeftServer |= (next.Scheme, next.IdnHost, next.Port) != (target.Scheme, target.IdnHost, target.Port);
            target = next;
        }
    }

    /// <summary>Returns the next piece of that response, which is valid until the next call. At the end it is empty.</summary>
    /// <exception cref="InputTooLargeException">The server has announced or sent more than the limit.</exception>
    public async Task<ReadOnlyMemory<byte>> ReadAsync(CancellationToken cancel)
    {
        var response = _response ?? throw new InvalidOperationException("the file has not been requested");
        CheckSize(Expected);
        var body = _body ??= await ReceiveAsync(response.Content.ReadAsStreamAsync, cancel);
        int count = await ReceiveAsync(stop => body.ReadAsync(_buffer, stop).AsTask(), cancel);
        Received += count;
        CheckSize(Received);
        return _buffer.AsMemory(0, count);
    }

    public void Dispose()
    {
        _body?.Dispose();
        _response?.Dispose();
        _client.Dispose();
    }

    /// <summary>Returns where a response leads, or null if it is no redirect that may be followed.</summary>
    internal static Uri? RedirectOf(HttpResponseMessage response, Uri from)
    {
        bool isRedirect = (int)response.StatusCode is 301 or 302 or 303 or 307 or 308;
        if (!isRedirect || response.Headers.Location is not { } location || ExactUrl.Resolve(from, location) is not { } next)
        {
            return null;
        }

        return next.Scheme == Uri.UriSchemeHttps || next.Scheme == from.Scheme ? next : null;
    }

    private HttpRequestMessage CreateRequest(Uri target)
    {
        var request = new HttpRequestMessage(HttpMethod.Get, target);
        request.Headers.Add("Accept", "*/*");
        request.Headers.Add("Accept-Encoding", "identity");
        if (UserAgent is not null)
        {
            request.Headers.Add("User-Agent", UserAgent);
        }

        if (!HasLeftServer)
        {
            LogIn?.Invoke(request);
        }

        return request;
    }

    private async Task<T> ReceiveAsync<T>(Func<CancellationToken, Task<T>> step, CancellationToken cancel)
    {
        using var deadline = new Deadline(Patience, time, cancel);
        try
        {
            return await step(deadline.Token);
        }
        catch (Exception failure) when (deadline.Token.IsCancellationRequested
            && failure is HttpRequestException or IOException or SocketException or OperationCanceledException)
        {
            cancel.ThrowIfCancellationRequested();
            throw new TimeoutException($"the server sent nothing for {Patience.TotalSeconds} s", failure);
        }
    }

    private void CheckSize(long bytes)
    {
        if ((ulong)bytes > limit)
        {
            throw new InputTooLargeException(url.OriginalString, (long)limit);
        }
    }
}
