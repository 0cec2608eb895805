using System.Runtime.InteropServices;
using Coreutil.Core.Linux;

namespace Coreutil.Supervisor.Exec;

/// <summary>A network that has only a loopback device (PrivateNetwork=). All commands of a service share it.</summary>
internal sealed unsafe class PrivateNetwork
{
    private const nint NewNetwork = 0x40000000;
    private const nuint ReadFlags = 0x8913;
    private const nuint SetFlags = 0x8914;
    private const short Up = 1;

    private int? _descriptor;

    /// <summary>Creates the network if it does not exist yet.</summary>
    /// <param name="members">The processes of the service. If another unitd has started them, they are in the network that it created.</param>
    /// <returns>The path through which an executor joins the network.</returns>
    /// <exception cref="IOException">This process may not create a network, as in most containers.</exception>
    public string Open(IEnumerable<int> members) => $"/proc/{Environment.ProcessId}/fd/{_descriptor ??= Find(members) ?? Make()}";

    /// <summary>Releases the network. It disappears with the last process in it.</summary>
    public void Close()
    {
        if (_descriptor is { } descriptor)
        {
            LibC.Close(descriptor);
            _descriptor = null;
        }
    }

    private static int? Find(IEnumerable<int> members)
    {
        string? own = new FileInfo("/proc/self/ns/net").LinkTarget;
        string? theirs = members.Select(pid => $"/proc/{pid}/ns/net").FirstOrDefault(path => new FileInfo(path).LinkTarget is { } other && other != own);
        return theirs is not null && LibC.Open(theirs, LibC.OpenRead | LibC.OpenCloseOnExec, 0) is >= 0 and var found ? found : null;
    }

    private static int Make()
    {
        int made = -1;
        string why = "";

        // Only the thread that creates a network is in it.
        var maker = new Thread(() =>
        {
            made = TryEnterNew() ? LibC.Open("/proc/thread-self/ns/net", LibC.OpenRead | LibC.OpenCloseOnExec, 0) : -1;
            why = Marshal.GetLastPInvokeErrorMessage();
        });
        maker.Start();
        maker.Join();
        return made >= 0 ? made : throw new IOException($"cannot create a private network (PrivateNetwork=): {why}");
    }

    private static bool TryEnterNew()
    {
        if (LibC.SystemCall(Abi.Current.UnshareCall, NewNetwork, 0, 0, 0) != 0)
        {
            return false;
        }

        // struct ifreq: the name has 16 bytes, then come the flags. The new loopback device is down at first.
        const int InternetDatagram = 2;
        int socket = LibC.Socket(InternetDatagram, InternetDatagram, 0);
        byte* request = stackalloc byte[40];
        new Span<byte>(request, 40).Clear();
        "lo"u8.CopyTo(new Span<byte>(request, 16));
        bool isUp = LibC.DeviceControl(socket, ReadFlags, request) == 0;
        *(short*)(request + 16) |= Up;
        isUp = isUp && LibC.DeviceControl(socket, SetFlags, request) == 0;
        LibC.Close(socket);
        return isUp;
    }
}
