using System.Net.Sockets;
using Microsoft.Win32.SafeHandles;

namespace Coreutil.Core.Linux;

/// <summary>Enters the network of a container or a service (network_namespaces(7)).</summary>
public static class NetworkNamespace
{
    private const nint NewNetwork = 0x40000000;

    /// <summary>Moves the calling thread, and the program that it executes, into the network of a path such as /proc/PID/ns/net.</summary>
    public static bool TryJoin(string path)
    {
        int network = LibC.Open(path, LibC.OpenRead | LibC.OpenCloseOnExec, 0);
        if (network < 0)
        {
            return false;
        }

        using var handle = new SafeFileHandle(network, ownsHandle: true);
        return LibC.SystemCall(Abi.Current.SetNamespaceCall, network, NewNetwork, 0, 0) == 0;
    }

    /// <summary>Returns a socket for IPv4 in the network of a process, or null if this one may not enter that.</summary>
    public static Socket? TryOpenSocket(int pid, SocketType type)
    {
        const int Internet = 2;
        int flags = (int)type | LibC.OpenCloseOnExec;
        int descriptor = -1;

        // The thread makes only system calls, because each thread that the runtime started from it would stay in that network.
        var visitor = new Thread(() => descriptor = TryJoin($"/proc/{pid}/ns/net") ? LibC.Socket(Internet, flags, 0) : -1);
        visitor.Start();
        visitor.Join();
        return descriptor < 0 ? null : SocketDescriptor.Adopt(descriptor);
    }
}
