using System.Net.Sockets;
using Coreutil.Core.Linux;

namespace Coreutil.Core.Terminals;

/// <summary>The master of a pseudo-terminal (pty(7)). Its disposal hangs up the programs that use the terminal.</summary>
public sealed class PseudoTerminal : IDisposable
{
    private const int NotControlling = 0x100;
    private const nuint LockRequest = 0x40045431;
    private const nuint NumberRequest = 0x80045430;

    // A socket waits for any descriptor without a thread. The pipes of .NET use it in the same way.
    private readonly Socket _master;
    private readonly int _descriptor;

    /// <exception cref="IOException">The host has no free terminal.</exception>
    public unsafe PseudoTerminal(WindowSize size)
    {
        const int Flags = LibC.OpenReadWrite | LibC.OpenCloseOnExec | NotControlling;
        _descriptor = SystemError.Check(LibC.Open("/dev/ptmx", Flags, 0), "open /dev/ptmx");
        _master = SocketDescriptor.Adopt(_descriptor);
        int unlocked = 0;
        int number = 0;
        SystemError.Check(LibC.DeviceControl(_descriptor, LockRequest, &unlocked), "unlockpt");
        SystemError.Check(LibC.DeviceControl(_descriptor, NumberRequest, &number), "ptsname");
        Path = $"/dev/pts/{number}";
        Resize(size);
    }

    /// <summary>The device that a program opens.</summary>
    public string Path { get; }

    public void Resize(WindowSize size) => size.ApplyTo(_descriptor);

    /// <summary>Returns 0 when all programs have closed the terminal.</summary>
    /// <param name="ended">From then on, only the output that is there already is read.</param>
    public async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken ended)
    {
        try
        {
            return await _master.ReceiveAsync(buffer, ended);
        }
        catch (OperationCanceledException)
        {
            return _master.Poll(TimeSpan.Zero, SelectMode.SelectRead) ? await ReadAsync(buffer, CancellationToken.None) : 0;
        }
        catch (SocketException)
        {
            return 0;
        }
    }

    /// <exception cref="IOException">All programs have closed the terminal.</exception>
    public async ValueTask WriteAsync(ReadOnlyMemory<byte> keys, CancellationToken cancel)
    {
        try
        {
            await _master.SendAsync(keys, cancel);
        }
        catch (SocketException closed)
        {
            throw new IOException(closed.Message, closed);
        }
    }

    public void Dispose() => _master.Dispose();
}
