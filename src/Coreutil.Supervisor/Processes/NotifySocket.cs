using System.Net.Sockets;
using System.Text;
using Coreutil.Core.Linux;

namespace Coreutil.Supervisor.Processes;

/// <summary>One datagram of sd_notify(3).</summary>
/// <param name="Sender">The sending process, as the kernel reports it.</param>
/// <param name="Fields">The name and the value of each line.</param>
/// <param name="Barrier">The sender waits until this descriptor is closed. unitd closes it when all earlier messages have been handled (BARRIER=1).</param>
internal sealed record Notification(int Sender, IReadOnlyList<KeyValuePair<string, string>> Fields, int? Barrier)
{
    public void ReleaseSender()
    {
        if (Barrier is { } barrier)
        {
            LibC.Close(barrier);
        }
    }
}

/// <summary>The socket to which services send sd_notify(3) messages. Every user may write to it. The kernel reports the sending process.</summary>
internal sealed class NotifySocket : IDisposable
{

    /// <summary>0755 and 0666.</summary>
    private const int EverybodyReads = 0x1ED;
    private const int EverybodyWrites = 0x1B6;

    /// <summary>systemd has the same limit. The kernel cuts a longer message, and half a value may mean something else.</summary>
    private const int LongestMessage = 4096;

    /// <summary>Twice the usual length of the socket's queue (net.unix.max_dgram_qlen). A flood cannot hold up a drain beyond it.</summary>
    private const int MaxDrained = 1024;

    private static readonly KeyValuePair<string, string> _barrier = KeyValuePair.Create("BARRIER", "1");

    private readonly object _gate = new();
    private readonly Epoll _poll = new();
    private readonly StopSignal _stop;
    private readonly Socket _socket;
    private readonly Action<Notification> _onMessage;
    private readonly byte[] _buffer = new byte[LongestMessage + 1];

    /// <param name="name">The name of the socket. Each supervisor on this host has its own.</param>
    /// <param name="kept">The socket of the previous supervisor, if the guard has kept it.</param>
    /// <param name="waitForRoom">Called before each message is taken, while no lock is held.</param>
    /// <param name="onMessage">Called for one message at a time, on any thread. The receiver must release the sender.</param>
    /// <exception cref="UnitdException">The address is in use.</exception>
    public NotifySocket(string name, Socket? kept, Action waitForRoom, Action<Notification> onMessage)
    {
        _onMessage = onMessage;
        _stop = new(_poll);
        _socket = kept ?? Bind(name);
        Address = _socket.LocalEndPoint!.ToString()!;
        _poll.Watch(Descriptor, isOnce: false);
        new Thread(() => Receive(waitForRoom)) { IsBackground = true, Name = "notify" }.Start();
    }

    /// <summary>The value of NOTIFY_SOCKET.</summary>
    public string Address { get; }

    public int Descriptor => (int)_socket.Handle;

    /// <summary>Takes no message from the socket until the result is disposed of. All earlier messages have been reported.</summary>
    public IDisposable Freeze() => new HeldLock(_gate);

    /// <summary>Reports the messages that wait in the socket, on the caller's thread.</summary>
    public void Drain()
    {
        lock (_gate)
        {
            for (int count = 0; count < MaxDrained; count++)
            {
                if (_socket.SafeHandle.IsClosed || !TryReportOne())
                {
                    return;
                }
            }
        }
    }

    /// <summary>Also ends the socket's thread.</summary>
    public void Dispose()
    {
        _stop.Set();
        lock (_gate)
        {
            _socket.Dispose();
        }

        if (Address.StartsWith('/') && Path.GetDirectoryName(Address) is { } directory && Directory.Exists(directory))
        {
            Directory.Delete(directory, recursive: true);
        }
    }

    /// <summary>
    /// Binds the socket below /run, as systemd does. If an ordinary user or a container cannot write there, the socket is in the abstract namespace. All
    /// containers of a network namespace share the abstract one, so another program may already use the name.
    /// </summary>
    private static Socket Bind(string name)
    {
        string path = $"/run/{name}/notify";
        var socket = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
        try
        {
            if (TryMakeDirectory(path))
            {
                File.Delete(path);
                socket.Bind(new UnixDomainSocketEndPoint(path));
                File.SetUnixFileMode(path, (UnixFileMode)EverybodyWrites);
            }
            else if (!TryBind(socket, $"\0{name}/notify"))
            {
                socket.Bind(new UnixDomainSocketEndPoint($"\0{name}/{Guid.NewGuid():N}"));
            }

            LocalSockets.NameSenders((int)socket.Handle);
            return socket;
        }
        catch (Exception unusable) when (unusable is SocketException or IOException or UnauthorizedAccessException)
        {
            socket.Dispose();
            throw new UnitdException($"cannot listen for notifications of services at {path}: {unusable.Message}", unusable);
        }
    }

    private static bool TryBind(Socket socket, string address)
    {
        try
        {
            socket.Bind(new UnixDomainSocketEndPoint(address));
            return true;
        }
        catch (SocketException taken) when (taken.SocketErrorCode == SocketError.AddressAlreadyInUse)
        {
            return false;
        }
    }

    private static bool TryMakeDirectory(string path)
    {
        try
        {
            File.SetUnixFileMode(Directory.CreateDirectory(Path.GetDirectoryName(path)!).FullName, (UnixFileMode)EverybodyReads);
            return true;
        }
        catch (Exception refused) when (refused is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    private void Receive(Action waitForRoom)
    {
        var ready = new Epoll.Report[1];
        for (; ; )
        {
            waitForRoom();
            if (_poll.Wait(ready, mayBlock: true).IsEmpty)
            {
                continue;
            }

            lock (_gate)
            {
                if (_socket.SafeHandle.IsClosed)
                {
                    _stop.Dispose();
                    _poll.Dispose();
                    return;
                }

                TryReportOne();
            }
        }
    }

    /// <summary>Returns false if no message waits. The caller holds the lock.</summary>
    private bool TryReportOne()
    {
        int socket = (int)_socket.SafeHandle.DangerousGetHandle();
        nint count = LocalSockets.Receive(socket, _buffer, LibC.DoNotWait, out int[] descriptors, out int? sender);
        var fields = count is > 0 and <= LongestMessage ? Parse(_buffer.AsSpan(0, (int)count)) : [];
        int? barrier = sender is not null && descriptors is [var only] && fields.Contains(_barrier) ? only : null;

        // unitd does not store other descriptors (FDSTORE=1). Each one that stayed open would be missing for the services.
        foreach (int unwanted in descriptors.Where(descriptor => descriptor != barrier))
        {
            LibC.Close(unwanted);
        }

        if (sender is { } process && fields.Count > 0)
        {
            _onMessage(new(process, fields, barrier));
        }

        return count >= 0;
    }

    private static List<KeyValuePair<string, string>> Parse(ReadOnlySpan<byte> message) =>
        [.. Encoding.UTF8.GetString(message).Split('\n').Select(line => line.Split('=', 2)).Where(pair => pair.Length == 2).Select(pair => KeyValuePair.Create(pair[0], pair[1]))];
}
