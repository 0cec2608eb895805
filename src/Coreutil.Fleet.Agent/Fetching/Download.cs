using System.Net.Sockets;
using System.Security.Cryptography;
using Coreutil.Core.Files;
using Coreutil.Core.Net;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Fetching;

/// <summary>Gets the bytes of one URL and compares them with the checksum.</summary>
internal sealed class Download(FetchItem item, Login? login, ulong limit, TimeProvider time)
{
    private const string CheckServer = "Check the server, and this machine's way to it";

    /// <summary>Called before that many bytes are written.</summary>
    public Func<long, Task> MakeRoom { get; init; } = _ => Task.CompletedTask;

    public async Task CopyToAsync(Stream file, CancellationToken cancel)
    {
        var proxy = new DownloadProxy(HttpClient.DefaultProxy, Environment.GetEnvironmentVariable);
        using var source = new WebFile(item.Url, limit, time, proxy)
        {
            UserAgent = "coreutil-fleetd",
            LogIn = request => login?.AddTo(request),
        };
        var response = await ReceiveAsync(source.RequestAsync(cancel));
        CheckStatus((int)response.StatusCode, source.HasLeftServer);

        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        while (await ReceiveAsync(source.ReadAsync(cancel)) is { IsEmpty: false } piece)
        {
            hash.AppendData(piece.Span);
            await MakeRoom(piece.Length);
            await file.WriteAsync(piece, cancel);
        }

        string sum = Convert.ToHexStringLower(hash.GetHashAndReset());
        if (sum != item.Sha256)
        {
            string cause = $"the file has the checksum sha256:{sum}, but the unit expects sha256:{item.Sha256}";
            throw FetchException.Final(item, cause, "Check the file on the server, and the checksum in Fetch=");
        }
    }

    private async Task<T> ReceiveAsync<T>(Task<T> step)
    {
        try
        {
            return await step;
        }
        catch (InputTooLargeException)
        {
            throw FetchException.TooLarge(item, "the file is", limit);
        }
        catch (TimeoutException silent)
        {
            throw FetchException.Temporary(item, silent.Message, CheckServer, silent);
        }
        catch (Exception failure) when (failure is HttpRequestException or IOException or SocketException)
        {
            throw FetchException.Temporary(item, CauseOf(failure), CheckServer, failure);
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

    private void CheckStatus(int status, bool hasLeftServer)
    {
        string cause = $"the server answered with status {status}";
        switch (status)
        {
            case 200:
                return;
            case 408 or 429 or >= 500:
                throw FetchException.Temporary(item, cause, CheckServer);
            case >= 300 and < 400:
                string rule = $"Use the final URL, because at most {WebFile.MostRedirects} redirects are followed, "
                    + "and none from https to http";
                throw FetchException.Final(item, cause, rule);
            case 401 or 403 or 404 when login is not null && hasLeftServer:
                throw FetchException.WrongLogin(item, $"{cause} after a redirect to another server, which gets no login");
            case 401 or 403 or 404 when login is not null:
                throw FetchException.WrongLogin(item, cause);
            default:
                throw FetchException.Final(item, cause, "Check the URL, and whether the server needs login=SECRET in Fetch=");
        }
    }
}
