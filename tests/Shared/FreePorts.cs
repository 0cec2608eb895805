using System.Net;
using System.Net.Sockets;

namespace Coreutil.Tests.Shared;

/// <summary>
/// Ports for servers that tests start. They are below the range that Linux uses for outgoing connections, and each port is returned only once. Therefore no
/// connection and no other test can take a port before its server starts.
/// </summary>
internal static class FreePorts
{
    private const int First = 14_000;
    private const int Count = 18_000;
    private static int _given = Random.Shared.Next(Count);

    public static int Next()
    {
        for (int attempt = 0; attempt < Count; attempt++)
        {
            int port = First + (int)((uint)Interlocked.Increment(ref _given) % Count);
            if (IsFree(port))
            {
                return port;
            }
        }

        throw new InvalidOperationException($"all ports from {First} to {First + Count - 1} are in use");
    }

    /// <summary>Returns the first of several consecutive ports.</summary>
    public static int NextRow(int count)
    {
        int first = Next();
        for (int found = 1; found < count; found++)
        {
            if (Next() is var next && next != first + found)
            {
                (first, found) = (next, 0);
            }
        }

        return first;
    }

    /// <summary>Only binds, because a child process that is just starting would go on listening with its copy of the socket.</summary>
    private static bool IsFree(int port)
    {
        using var probe = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            probe.Bind(new IPEndPoint(IPAddress.Any, port));
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }
}
