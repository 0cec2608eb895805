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
        int size = Abi.Current.EpollEventSize;
        Span<byte> events = stackalloc byte[room.Length * size];
        int count = LibC.EpollWait(_set, events, room.Length, mayBlock ? Timeout.Infinite : 0);
        if (count < 0 && Marshal.GetLastPInvokeError() == LibC.Interrupted)
        {
            return [];
        }

        var reports = room[..SystemError.Check(count, "epoll_wait")];
        for (int i = 0; i < reports.Length; i++)
        {
            reports[i] = Decode(events[(i * size)..]);
        }

        return reports;
    }

    public void Dispose() => _set.Dispose();

    private void Control(int operation, SafeHandle descriptor, Report wanted)
    {
        Span<byte> encoded = stackalloc byte[Abi.Current.EpollEventSize];
        Encode(wanted, encoded);
        SystemError.Check(LibC.EpollControl(_set, operation, descriptor, encoded), "epoll_ctl");
    }

    private bool TryControl(int operation, int descriptor, Report wanted)
    {
        Span<byte> encoded = stackalloc byte[Abi.Current.EpollEventSize];
        Encode(wanted, encoded);
        return !_set.IsClosed && LibC.EpollControl(_set, operation, descriptor, encoded) == 0;
    }

    private static void Encode(Report report, Span<byte> encoded)
    {
        MemoryMarshal.Write(encoded, report.Events);
        MemoryMarshal.Write(encoded[Abi.Current.EpollDataOffset..], report.Number);
    }

    private static Report Decode(ReadOnlySpan<byte> encoded) =>
        new(MemoryMarshal.Read<uint>(encoded), MemoryMarshal.Read<long>(encoded[Abi.Current.EpollDataOffset..]));

    /// <summary>The content of the kernel's <c>epoll_event</c>, whose layout depends on the architecture.</summary>
    public readonly record struct Report(uint Events, long Number);
}
