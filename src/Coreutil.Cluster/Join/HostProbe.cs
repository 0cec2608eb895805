using System.Net.Sockets;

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

    public static async Task<PortState> AskAsync(Uri url, CancellationToken cancel)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        limit.CancelAfter(_patience);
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
