using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Coreutil.Core.Linux;

/// <summary>
/// A set of descriptors in the kernel (epoll(7)). A wait for one of a thousand costs as much as a wait for one of two. Each descriptor has
/// a number, by which <see cref="Wait"/> reports it. A descriptor leaves the set when its last copy is closed.
/// </summary>
public sealed class Epoll : IDisposable
{
    private const int AddOperation = 1;
    private const int RemoveOperation = 2;
    private const int ModifyOperation = 3;
    private const uint ClosedByPeer = 0x2000;
    private const uint OneShot = 1u << 30;

    private readonly SafeFileHandle _set =
        new(SystemError.Check(LibC.EpollCreate(LibC.OpenCloseOnExec), "epoll_create1"), ownsHandle: true);

    /// <summary><see cref="Wait"/> reports the descriptor as long as it has input, has ended or has failed.</summary>
    /// <exception cref="IOException">The kernel has no room for it.</exception>
    public void Add(SafeHandle descriptor, long number) => Control(AddOperation, descriptor, new(LibC.PollIn, number));

    /// <param name="wantsInput">False: <see cref="Wait"/> reports the descriptor only if it has ended or failed.</param>
    public void Modify(SafeHandle descriptor, long number, bool wantsInput) =>
        Control(ModifyOperation, descriptor, new(wantsInput ? LibC.PollIn : ClosedByPeer, number));

    public void Remove(SafeHandle descriptor) => Control(RemoveOperation, descriptor, default);

    /// <summary>Adds or changes a plain descriptor, which is its own number. One that the kernel refuses is never reported.</summary>
    /// <param name="isOnce">True: the descriptor is reported only once until the next call.</param>
    public void Watch(int descriptor, bool isOnce, uint events = LibC.PollIn)
    {
        var wanted = new Report(events | (isOnce ? OneShot : 0), descriptor);
        if (!TryControl(ModifyOperation, descriptor, wanted))
        {
            TryControl(AddOperation, descriptor, wanted);
        }
    }

    /// <summary>Call this before the descriptor is closed, because a copy in a child process would keep it in the set.</summary>
    public void Unwatch(int descriptor) => TryControl(RemoveOperation, descriptor, default);

    /// <summary>Returns the filled part of <paramref name="room"/>. It is empty after a signal.</summary>
    public ReadOnlySpan<Report> Wait(Span<Report> room, bool mayBlock)
    {
        int count = LibC.EpollWait(_set, room, room.Length, mayBlock ? Timeout.Infinite : 0);
        return count < 0 && Marshal.GetLastPInvokeError() == LibC.Interrupted ? [] : room[..SystemError.Check(count, "epoll_wait")];
    }

    public void Dispose() => _set.Dispose();

    private void Control(int operation, SafeHandle descriptor, Report wanted) =>
        SystemError.Check(LibC.EpollControl(_set, operation, descriptor, wanted), "epoll_ctl");

    private bool TryControl(int operation, int descriptor, Report wanted) =>
        !_set.IsClosed && LibC.EpollControl(_set, operation, descriptor, wanted) == 0;

    /// <summary>The kernel's <c>epoll_event</c>. It has no padding on x86-64.</summary>
    [StructLayout(LayoutKind.Sequential, Pack = 4)]
    public readonly record struct Report(uint Events, long Number);
}
