using System.Globalization;
using System.Runtime.InteropServices;
using System.Text;
using Coreutil.Core.Linux;

namespace Coreutil.Supervisor.Mounts;

/// <summary>A request of the kernel for an automount.</summary>
/// <param name="Token">The number that the answer must contain.</param>
/// <param name="IsExpiry">True if the file system has not been used for long and may be unmounted. False if a process waits for the file system.</param>
/// <param name="Process">The process that waits.</param>
internal readonly record struct AutofsRequest(uint Token, bool IsExpiry, int Process);

/// <summary>
/// A directory at which the kernel stops each process until a file system is mounted over it: autofs, protocol 5, direct mounts
/// (Documentation/filesystems/autofs.rst and autofs-mount-control.rst). Processes in unitd's process group are not stopped, so unitd never waits for itself.
/// </summary>
internal sealed unsafe class AutofsMount : IAutofsMount
{
    private const string Device = "/dev/autofs";

    // struct autofs_v5_packet: protocol version, type, token, and the waiting process.
    private const int PacketSize = 304;
    private const int TypeAt = 4;
    private const int TokenAt = 8;
    private const int ProcessAt = 32;
    private const int ExpireDirect = 6;

    // The numbers of AUTOFS_DEV_IOCTL_*_CMD; each is _IOWR(0x93, number, struct autofs_dev_ioctl).
    private const int OpenMount = 0x74;
    private const int Ready = 0x76;
    private const int Fail = 0x77;
    private const int SetPipe = 0x78;
    private const int Catatonic = 0x79;
    private const int SetTimeout = 0x7A;
    private const int Expire = 0x7C;

    /// <summary>
    /// The errno for processes that wait at an automount when it is removed. <see cref="NoSuchDevice"/> is the errno if their file system was not mounted.
    /// </summary>
    public const int HostDown = 112;
    public const int NoSuchDevice = 19;

    private const int BadDescriptor = 9;
    private const int DetachWithoutFollowing = 2 | 8;

    private readonly string _where;
    private readonly uint _device;

    private AutofsMount(string where, int pipe, uint device) => (_where, Pipe, _device) = (where, pipe, device);

    public int Pipe { get; }

    /// <summary>Returns the reason why this host has no automounts. Returns null if it has them.</summary>
    public static string? WhyNot()
    {
        // The kernel checks the rights of the caller before it checks the invalid descriptor.
        Call(Ready, -1, 0, 0);
        return Marshal.GetLastPInvokeError() == BadDescriptor ? null : $"{Device}: {Marshal.GetLastPInvokeErrorMessage()}";
    }

    public static AutofsMount Mount(string where, string? extraOptions, TimeSpan? timeout)
    {
        int* ends = stackalloc int[2];
        OpenPipe(ends);
        string options = string.Create(
            CultureInfo.InvariantCulture, $"fd={ends[1]},pgrp={LibC.GetProcessGroup()},minproto=5,maxproto=5,direct{(extraOptions is null ? "" : $",{extraOptions}")}");
        int refused = LibC.Mount("unitd", where, "autofs", 0, options);
        string why = Marshal.GetLastPInvokeErrorMessage();
        LibC.Close(ends[1]);
        if (refused != 0)
        {
            LibC.Close(ends[0]);
            throw new IOException($"mount autofs {where}: {why}");
        }

        return Keep(where, ends[0], timeout);
    }

    private static AutofsMount Keep(string where, int pipe, TimeSpan? timeout)
    {
        var (major, minor) = MountTable.FindAutomount(where) ?? throw new IOException($"{where}: there is no automount any more");

        // The kernel's own format of a device number (new_encode_dev).
        var kept = new AutofsMount(where, pipe, (uint)((minor & 0xff) | (major << 8) | ((minor & ~0xff) << 12)));
        kept.Tell(SetTimeout, (uint)Math.Ceiling(timeout?.TotalSeconds ?? 0), 0);
        return kept;
    }

    public static AutofsMount TakeOver(string where, TimeSpan? timeout)
    {
        int* ends = stackalloc int[2];
        OpenPipe(ends);
        try
        {
            var taken = Keep(where, ends[0], timeout);
            taken.Tell(Catatonic, 0, 0);
            taken.Tell(SetPipe, (uint)ends[1], 0);
            return taken;
        }
        finally
        {
            LibC.Close(ends[1]);
        }
    }

    public AutofsRequest? TryRead()
    {
        byte* packet = stackalloc byte[PacketSize];
        return LibC.Read(Pipe, packet, PacketSize) >= ProcessAt + sizeof(int)
            ? new(*(uint*)(packet + TokenAt), *(int*)(packet + TypeAt) == ExpireDirect, *(int*)(packet + ProcessAt))
            : null;
    }

    public void Answer(uint token, int error) => Tell(error == 0 ? Ready : Fail, token, -error);

    /// <summary>Runs on its own thread, because the call waits until the request is answered.</summary>
    public void BeginExpiring()
    {
        new Thread(() =>
        {
            int root = OpenRoot();
            while (Call(Expire, root, 0, 0) == 0)
            {
                // One file system has been unmounted. There may be more.
            }

            LibC.Close(root);
        })
        { IsBackground = true, Name = "expiry" }.Start();
    }

    public void Unmount()
    {
        LibC.Close(Pipe);
        while (LibC.Unmount(_where, DetachWithoutFollowing) == 0)
        {
            // The first call removes the file system, and the next one what lies below it.
        }
    }

    private static void OpenPipe(int* ends)
    {
        if (LibC.Pipe(ends, LibC.OpenCloseOnExec) != 0)
        {
            throw new IOException($"pipe: {Marshal.GetLastPInvokeErrorMessage()}");
        }
    }

    /// <summary>Opens the directory below the mounted file system. It is held open only during a call, because it keeps the automount busy.</summary>
    private int OpenRoot()
    {
        int size = Control.Size + Encoding.UTF8.GetByteCount(_where) + 1;
        byte* request = stackalloc byte[size];
        new Span<byte>(request, size).Clear();
        *(Control*)request = new Control(size, -1, _device, 0);
        Encoding.UTF8.GetBytes(_where, new Span<byte>(request + Control.Size, size - Control.Size));
        return Call(OpenMount, (Control*)request) == 0 ? ((Control*)request)->Descriptor : -1;
    }

    /// <summary>Sends a command to the automount. It fails silently if the automount is gone, because the end of the pipe reports that.</summary>
    private void Tell(int command, uint first, int second)
    {
        int root = OpenRoot();
        Call(command, root, first, second);
        LibC.Close(root);
    }

    private static int Call(int command, int descriptor, uint first, int second)
    {
        var control = new Control(Control.Size, descriptor, first, second);
        return Call(command, &control);
    }

    private static int Call(int command, Control* control)
    {
        int device = LibC.Open(Device, LibC.OpenCloseOnExec, 0);
        if (device < 0)
        {
            return -1;
        }

        int result = LibC.DeviceControl(device, (nuint)(0xC0000000u | (Control.Size << 16) | (0x93 << 8) | (uint)command), control);
        int error = Marshal.GetLastPInvokeError();
        LibC.Close(device);
        Marshal.SetLastPInvokeError(error);
        return result;
    }

    /// <summary>struct autofs_dev_ioctl: version 1.0, its size including the path that follows, the automount's descriptor and two arguments.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private struct Control(int size, int descriptor, uint first, int second)
    {
        public const int Size = 24;

        public uint Major = 1;
        public uint Minor = 0;
        public uint Length = (uint)size;
        public int Descriptor = descriptor;
        public uint First = first;
        public int Second = second;
    }
}
