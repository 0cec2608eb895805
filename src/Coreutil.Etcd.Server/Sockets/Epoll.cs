using System.ComponentModel;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Coreutil.Etcd.Server.Sockets;

/// <summary>A set of descriptors in the kernel (epoll(7)). Each has a number that its owner chooses. A closed descriptor leaves the set.</summary>
internal sealed partial class Epoll : IDisposable
{
    private const int CloseOnExec = 0x80000;
    private const int Interrupted = 4;
    private const uint Readable = 1;
    private const uint ClosedByPeer = 0x2000;
    private readonly SafeFileHandle _set = new(Checked(Create(CloseOnExec), "epoll_create1"), ownsHandle: true);

    private enum Operation
    {
        Add = 1,
        Remove = 2,
        Modify = 3,
    }

    /// <summary><see cref="Wait"/> reports the descriptor as long as it has input, has ended or has failed.</summary>
    /// <exception cref="IOException">The kernel has no room for it.</exception>
    public void Add(SafeHandle descriptor, long number) => Checked(Control(_set, Operation.Add, descriptor, new(Readable, number)), "epoll_ctl");

    /// <param name="wantsInput">False: <see cref="Wait"/> reports the descriptor only if it has ended or failed.</param>
    public void Modify(SafeHandle descriptor, long number, bool wantsInput) =>
        Checked(Control(_set, Operation.Modify, descriptor, new(wantsInput ? Readable : ClosedByPeer, number)), "epoll_ctl");

    public void Remove(SafeHandle descriptor) => Checked(Control(_set, Operation.Remove, descriptor, default), "epoll_ctl");

    /// <summary>Returns the filled part of <paramref name="room"/>. It is empty after a signal.</summary>
    public ReadOnlySpan<Report> Wait(Span<Report> room, bool mayBlock)
    {
        int count = Collect(_set, room, room.Length, mayBlock ? Timeout.Infinite : 0);
        return count < 0 && Marshal.GetLastPInvokeError() == Interrupted ? [] : room[..Checked(count, "epoll_wait")];
    }

    public void Dispose() => _set.Dispose();

    internal static int Checked(int result, string call) =>
        result >= 0 ? result : throw new IOException($"{call} failed: {new Win32Exception(Marshal.GetLastPInvokeError()).Message}");

    [LibraryImport("libc", EntryPoint = "epoll_create1", SetLastError = true)]
    private static partial int Create(int flags);

    [LibraryImport("libc", EntryPoint = "epoll_ctl", SetLastError = true)]
    private static partial int Control(SafeHandle set, Operation operation, SafeHandle descriptor, in Report wanted);

    [LibraryImport("libc", EntryPoint = "epoll_wait", SetLastError = true)]
    private static partial int Collect(SafeHandle set, Span<Report> reports, int capacity, int milliseconds);

    /// <summary>The kernel's <c>epoll_event</c>. It has no padding on x86-64.</summary>
    [StructLayout(LayoutKind.Sequential, Pack = 4)]
    internal readonly record struct Report(uint Events, long Number);
}
