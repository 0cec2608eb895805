using System.Net.Sockets;
using System.Security.Cryptography.X509Certificates;
using Coreutil.Core.Tasks;
using Coreutil.Core.Tls;
using Coreutil.Fleet.Hosts;

namespace Coreutil.Cluster.Join;

internal enum PortState
{
    /// <summary>The host is switched off, or cannot be reached.</summary>
    Silent,

    /// <summary>The host runs, and nothing listens on the port.</summary>
    Closed,

    Open,
}

/// <summary>Finds out whether another machine is still there.</summary>
internal static class HostProbe
{
    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan _patienceBeforeRefusal = TimeSpan.FromSeconds(5);

    public static Task<PortState> AskAsync(Uri url, CancellationToken cancel) => AskAsync(url, _patience, cancel);

    /// <summary>Tries the ports that other machines need of this one, and describes each that is not open.</summary>
    public static Task<string[]> FindClosedAsync(Host host, bool hasMember, CancellationToken cancel) =>
        FindClosedAsync(hasMember ? [new(host.PeerUrl), new(host.ApiUrl)] : [new(host.ApiUrl)], cancel);

    public static async Task<string[]> FindClosedAsync(Uri[] urls, CancellationToken cancel)
    {
        var states = await Task.WhenAll(urls.Select(url => AskAsync(url, _patienceBeforeRefusal, cancel)));
        var closed = urls.Zip(states).Where(port => port.Second != PortState.Open);
        return [.. closed.Select(port => $"{port.First.Authority} ({(port.Second == PortState.Closed ? "refused" : "no answer")})")];
    }

    /// <summary>True if a fleetd with the key of this entry answers at its address. Nothing is sent to it.</summary>
    public static async Task<bool> ShowsKeyAsync(Host host, CancellationToken cancel)
    {
        bool isShown = false;
        using var handler = new SocketsHttpHandler { UseProxy = false };
        handler.SslOptions.RemoteCertificateValidationCallback = (_, shown, _, _) =>
        {
            isShown = shown is X509Certificate2 certificate
                && ShownKey.FingerprintOf(certificate.PublicKey.ExportSubjectPublicKeyInfo()) == host.Fingerprint;
            return false;
        };
        using var http = new HttpClient(handler) { Timeout = _patienceBeforeRefusal };
        Task handshake = http.GetAsync(new Uri(host.ApiUrl), cancel);
        await handshake.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return isShown;
    }

    private static async Task<PortState> AskAsync(Uri url, TimeSpan patience, CancellationToken cancel)
    {
        using var limit = new Deadline(patience, TimeProvider.System, cancel);
        using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        try
        {
            await socket.ConnectAsync(url.DnsSafeHost, url.Port, limit.Token);
            return PortState.Open;
        }
        catch (Exception failure) when (failure is SocketException or OperationCanceledException)
        {
            cancel.ThrowIfCancellationRequested();
            return failure is SocketException { SocketErrorCode: SocketError.ConnectionRefused } ? PortState.Closed : PortState.Silent;
        }
    }
}
