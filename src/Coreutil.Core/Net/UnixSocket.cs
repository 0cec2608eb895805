using System.Net.Sockets;
using Coreutil.Core.Files;

namespace Coreutil.Core.Net;

/// <summary>Unix sockets in the file system.</summary>
public static class UnixSocket
{
    /// <summary>Connects to the process that listens on a socket.</summary>
    public static async ValueTask<Stream> ConnectAsync(string path, CancellationToken cancel)
    {
        var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        try
        {
            await socket.ConnectAsync(new UnixDomainSocketEndPoint(path), cancel);
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    /// <summary>Removes the socket file of a killed process, if no process listens on it.</summary>
    /// <exception cref="IOException">A process listens on the socket, or the file is no socket.</exception>
    public static async Task RemoveStaleAsync(string path, CancellationToken cancel)
    {
        if (FileStatus.Of(path) is not { } status)
        {
            return;
        }

        if (!status.IsSocket)
        {
            throw new IOException($"{path} already exists and is no socket");
        }

        try
        {
            await (await ConnectAsync(path, cancel)).DisposeAsync();
        }
        catch (SocketException refused) when (refused.SocketErrorCode == SocketError.ConnectionRefused)
        {
            File.Delete(path);
            return;
        }

        throw new IOException($"another process answers there; stop the one that has {path}");
    }
}
