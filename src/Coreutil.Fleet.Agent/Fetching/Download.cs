using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Fetching;

/// <summary>Gets the bytes of one URL and compares them with the checksum.</summary>
internal sealed class Download(FetchItem item, Login? login, ulong limit, TimeProvider time)
{
    /// <summary>How long a server may send nothing. The total time has no limit, because a large file on a slow line is no fault.</summary>
    public static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);

    private const int MaxRedirects = 20;
    private const int BufferBytes = 128 * 1024;
    private const string CheckServer = "Check the server, and this machine's way to it";

    // Once a redirect has left the server, the other server chooses the URLs, so the login does not come back either.
    private bool _hasLeftServer;

    /// <summary>Called before that many bytes are written.</summary>
    public Func<long, Task> MakeRoom { get; init; } = _ => Task.CompletedTask;

    public async Task CopyToAsync(Stream file, CancellationToken cancel)
    {
        // The handler decompresses nothing, because some servers label a .tar.gz with "Content-Encoding: gzip".
        using var client = new HttpMessageInvoker(new SocketsHttpHandler
        {
            AutomaticDecompression = DecompressionMethods.None,
            AllowAutoRedirect = false,
            MaxResponseDrainSize = 0,
            Proxy = new DownloadProxy(HttpClient.DefaultProxy, Environment.GetEnvironmentVariable),
        });
        using var response = await RequestAsync(client, cancel);
        CheckStatus((int)response.StatusCode);
        CheckSize(response.Content.Headers.ContentLength ?? 0);

        await using var body = await ReceiveAsync(response.Content.ReadAsStreamAsync, cancel);
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        byte[] buffer = new byte[BufferBytes];
        long size = 0;
        while (await ReceiveAsync(stop => body.ReadAsync(buffer, stop).AsTask(), cancel) is > 0 and int count)
        {
            size += count;
            CheckSize(size);
            hash.AppendData(buffer, 0, count);
            await MakeRoom(count);
            await file.WriteAsync(buffer.AsMemory(0, count), cancel);
        }

        string sum = Convert.ToHexStringLower(hash.GetHashAndReset());
        if (sum != item.Sha256)
        {
            string cause = $"the file has the checksum sha256:{sum}, but the unit expects sha256:{item.Sha256}";
            throw FetchException.Final(item, cause, "Check the file on the server, and the checksum in Fetch=");
        }
    }

    // The handler's own redirects would also lead to schemes other than http and https.
    private async Task<HttpResponseMessage> RequestAsync(HttpMessageInvoker client, CancellationToken cancel)
    {
        var url = ExactUrl.Of(item.Url);
        for (int redirects = 0; ; redirects++)
        {
            using var request = new HttpRequestMessage(HttpMethod.Get, url);
            request.Headers.Add("Accept", "*/*");
            request.Headers.Add("Accept-Encoding", "identity");
            request.Headers.Add("User-Agent", "coreutil-fleetd");
            if (!_hasLeftServer)
            {
                login?.AddTo(request);
            }

            var response = await ReceiveAsync(stop => client.SendAsync(request, stop), cancel);
            if (redirects == MaxRedirects || RedirectOf(response, url) is not { } next)
            {
                return response;
            }

            response.Dispose();
            _hasLeftServer |= (next.Scheme, next.IdnHost, next.Port) != (url.Scheme, url.IdnHost, url.Port);
            url = next;
        }
    }

    private static Uri? RedirectOf(HttpResponseMessage response, Uri url)
    {
        bool isRedirect = (int)response.StatusCode is 301 or 302 or 303 or 307 or 308;
        if (!isRedirect || response.Headers.Location is not { } location || ExactUrl.Resolve(url, location) is not { } next)
        {
            return null;
        }

        return next.Scheme == Uri.UriSchemeHttps || next.Scheme == url.Scheme ? next : null;
    }

    private async Task<T> ReceiveAsync<T>(Func<CancellationToken, Task<T>> step, CancellationToken cancel)
    {
        using var stalled = new CancellationTokenSource(Patience, time);
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancel, stalled.Token);
        try
        {
            return await step(stop.Token);
        }
        catch (Exception failure) when (failure is HttpRequestException or IOException or SocketException or OperationCanceledException)
        {
            cancel.ThrowIfCancellationRequested();
            string cause = stalled.IsCancellationRequested ? $"the server sent nothing for {Patience.TotalSeconds} s" : CauseOf(failure);
            throw FetchException.Temporary(item, cause, CheckServer, failure);
        }
    }

    // The runtime's own messages can quote the server and the proxy's URL.
    private static string CauseOf(Exception failure) => (failure as HttpRequestException)?.HttpRequestError switch
    {
        HttpRequestError.NameResolutionError => "the name of the server or proxy was not found",
        HttpRequestError.ConnectionError => "the server or proxy accepts no connection",
        HttpRequestError.SecureConnectionError => "the TLS handshake failed, or this machine does not trust the server's certificate",
        HttpRequestError.ProxyTunnelError => "the proxy did not connect to the server",
        _ => "the answer broke off or is not valid HTTP",
    };

    private void CheckStatus(int status)
    {
        string cause = $"the server answered with status {status}";
        switch (status)
        {
            case 200:
                return;
            case 408 or 429 or >= 500:
                throw FetchException.Temporary(item, cause, CheckServer);
            case >= 300 and < 400:
                string rule = $"Use the final URL, because at most {MaxRedirects} redirects are followed, and none from https to http";
                throw FetchException.Final(item, cause, rule);
            case 401 or 403 or 404 when login is not null && _hasLeftServer:
                throw FetchException.WrongLogin(item, $"{cause} after a redirect to another server, which gets no login");
            case 401 or 403 or 404 when login is not null:
                throw FetchException.WrongLogin(item, cause);
            default:
                throw FetchException.Final(item, cause, "Check the URL, and whether the server needs login=SECRET in Fetch=");
        }
    }

    private void CheckSize(long bytes)
    {
        if ((ulong)bytes > limit)
        {
            throw FetchException.TooLarge(item, "the file is", limit);
        }
    }
}
