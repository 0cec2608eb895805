using System.Net;
using System.Net.Sockets;
using Coreutil.Core.Net;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Rpc;

namespace Coreutil.Tests.Cluster.Callers;

/// <summary>A client at one port or socket, with its credential.</summary>
/// <param name="Name">The name in callers.txt.</param>
/// <param name="Pem">A file with its certificate and private key, or null.</param>
internal sealed record Caller(string Name, Uri Url, string? Pem = null)
{
    public (string Name, string Value)[] Headers { get; init; } = [];

    /// <summary>Replaces the body of the row.</summary>
    public string? Body { get; init; }

    /// <summary>The server refuses this caller by not knowing the path.</summary>
    public bool IsNotFoundARefusal { get; init; }

    /// <summary>An admitted request may still fail, because most rows name nothing that exists.</summary>
    public async Task<(bool IsAdmitted, string Answer)> AskAsync(RouteRow row)
    {
        using var http = Connect();
        return await AskAsync(row, http);
    }

    /// <param name="http">The result of <see cref="Connect"/>. A caller that keeps it saves a handshake for each row.</param>
    public async Task<(bool IsAdmitted, string Answer)> AskAsync(RouteRow row, HttpClient http)
    {
        using var request = RequestOf(row);
        try
        {
            using var reply = await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
            string text = await ReadStartAsync(reply).Soon();
            return (!IsRefusal(reply.StatusCode, text), $"{(int)reply.StatusCode} {text}");
        }
        catch (HttpRequestException closed) when (Url.Scheme == Uri.UriSchemeHttps && closed.InnerException is not SocketException)
        {
            return (false, closed.Message);
        }
    }

    /// <summary>A stream has no end, and tells a refusal in its first message.</summary>
    private static async Task<string> ReadStartAsync(HttpResponseMessage reply)
    {
        if (reply.Headers.TryGetValues("grpc-message", out var message))
        {
            return Uri.UnescapeDataString(message.Single());
        }

        using var reader = new StreamReader(await reply.Content.ReadAsStreamAsync());
        char[] start = new char[400];
        return new(start, 0, await reader.ReadAsync(start));
    }

    private bool IsRefusal(HttpStatusCode status, string text)
    {
        string[] refusalsOfV3 = ["etcdserver: permission denied", "etcdserver: user name is empty", "etcdserver: invalid auth token"];
        return status is HttpStatusCode.Unauthorized or HttpStatusCode.Forbidden or HttpStatusCode.Gone
            || (status == HttpStatusCode.NotFound && IsNotFoundARefusal)
            || refusalsOfV3.Any(refusal => text.Contains(refusal, StringComparison.Ordinal));
    }

    public HttpClient Connect()
    {
        // It trusts any server, so that a failed handshake is always the server's decision.
        var options = new EtcdClientOptions { Endpoints = [Url], CertFile = Pem, KeyFile = Pem, Servers = new(_ => null) };
        var handler = EtcdTls.CreateHandler(options, UnixUrl.Is(Url) ? (_, stop) => UnixSocket.ConnectAsync(Url.LocalPath, stop) : null);
        handler.AllowAutoRedirect = false;
        handler.ResponseDrainTimeout = TimeSpan.Zero;
        return new(handler) { BaseAddress = UnixUrl.Is(Url) ? new("http://localhost") : Url, Timeout = Eventually.Timeout };
    }

    private HttpRequestMessage RequestOf(RouteRow row)
    {
        var request = new HttpRequestMessage(new(row.Method), row.Target);
        Array.ForEach(Headers, header => request.Headers.TryAddWithoutValidation(header.Name, header.Value));
        if (row.Server == "grpc")
        {
            (request.Version, request.VersionPolicy) = (HttpVersion.Version20, HttpVersionPolicy.RequestVersionExact);
            request.Content = new ByteArrayContent(new byte[GrpcFrame.HeaderSize]);
            request.Content.Headers.ContentType = new(GrpcFrame.ContentType);
        }
        else if ((Body ?? row.Body) is { } json)
        {
            request.Content = new StringContent(json, encoding: null, "application/json");
        }

        return request;
    }
}
