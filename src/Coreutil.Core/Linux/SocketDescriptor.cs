using System.Net.Sockets;

namespace Coreutil.Core.Linux;

public static class SocketDescriptor
{
    /// <summary>
    /// Returns a socket that owns the descriptor, and acts like a new one. .NET would take the O_NONBLOCK of an earlier owner for a choice,
    /// and pass that on to each accepted connection, which a <see cref="NetworkStream"/> then refuses. The flag itself stays.
    /// </summary>
    public static Socket Adopt(int descriptor) => new(new SafeSocketHandle(descriptor, ownsHandle: true)) { Blocking = true };
}
