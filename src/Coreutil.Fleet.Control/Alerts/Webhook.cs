using System.Text;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Settings;

namespace Coreutil.Fleet.Alerts;

/// <summary>Calls a receiver. Each method returns why that has failed, or null.</summary>
public sealed class Webhook(TimeProvider time)
{
    /// <summary>healthchecks.io sends this with the status 200.</summary>
    private const string UnknownCheck = "OK (not found)";

    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(10);

    /// <summary>It follows no redirect, because that would turn a message into a GET that seems to succeed.</summary>
    public Func<HttpMessageHandler> Connect { get; init; } = () => new SocketsHttpHandler
    {
        AllowAutoRedirect = false,
        MaxResponseDrainSize = 0,
        Proxy = new DownloadProxy(HttpClient.DefaultProxy, Environment.GetEnvironmentVariable),
    };

    public async Task<string?> PostAsync(Receiver receiver, AlertMessage message, CancellationToken cancel)
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, receiver.Alerts);
        request.Content = new ByteArrayContent(message.BodyFor(receiver.Alerts)) { Headers = { ContentType = new("application/json") } };

        // Without these, ntfy shows the whole JSON.
        request.Headers.Add("X-Template", "yes");
        request.Headers.Add("X-Message", "{{.text}}");
        request.Headers.Add("X-Markdown", "yes");
        return await SendAsync(request, Receiver.AlertVariable, cancel);
    }

    public async Task<string?> BeatAsync(Receiver receiver, CancellationToken cancel)
    {
        if (receiver.Heartbeat is null)
        {
            return null;
        }

        using var request = new HttpRequestMessage(HttpMethod.Get, receiver.Heartbeat);
        return await SendAsync(request, Receiver.HeartbeatVariable, cancel);
    }

    /// <summary>The runtime's own messages name the host, and the body of a refusal may quote the path.</summary>
    private static string Describe(Exception failure) => (failure as HttpRequestException)?.HttpRequestError switch
    {
        HttpRequestError.NameResolutionError => "has a host name that does not resolve",
        HttpRequestError.ConnectionError => "accepts no connection",
        HttpRequestError.SecureConnectionError => "fails in the TLS handshake, or has an untrusted certificate",
        HttpRequestError.ProxyTunnelError => "is refused by the proxy",
        _ => "does not return a valid HTTP response",
    };

    private async Task<string?> SendAsync(HttpRequestMessage request, string name, CancellationToken cancel)
    {
        request.Headers.UserAgent.Add(new("fleetd", FleetVersion.Current));
        if (request.RequestUri!.UserInfo is { Length: > 0 } login)
        {
            // RFC 7617 needs the colon also for a token without a password.
            string pair = login.Contains(':', StringComparison.Ordinal) ? login : $"{login}:";
            request.Headers.Authorization = new("Basic", Convert.ToBase64String(Encoding.UTF8.GetBytes(Uri.UnescapeDataString(pair))));
        }

        using var deadline = new Deadline(_timeout, time, cancel);
        using var client = new HttpMessageInvoker(Connect());
        try
        {
            using var response = await client.SendAsync(request, deadline.Token);
            if (!response.IsSuccessStatusCode)
            {
                return $"{name} returns the HTTP status {(int)response.StatusCode}";
            }

            bool isUnknown = response.Content.Headers.ContentLength == UnknownCheck.Length
                && Ascii.Equals(await response.Content.ReadAsByteArrayAsync(deadline.Token), UnknownCheck);
            return isUnknown ? $"{name} names a check that its monitor does not know" : null;
        }
        catch (OperationCanceledException) when (!cancel.IsCancellationRequested)
        {
            return $"{name} does not answer within {_timeout.TotalSeconds} seconds";
        }
        catch (Exception failure) when (failure is HttpRequestException or IOException or UriFormatException)
        {
            return $"{name} {Describe(failure)}";
        }
    }
}
