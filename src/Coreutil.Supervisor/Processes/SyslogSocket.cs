using System.Globalization;
using System.Net.Sockets;
using System.Text;
using Coreutil.Core.Linux;
using Coreutil.Supervisor.Machine;

namespace Coreutil.Supervisor.Processes;

/// <summary>One message of syslog(3).</summary>
public sealed record SyslogMessage(int Sender, int Priority, string Identifier, string Text)
{
    /// <summary>
    /// The cgroups of the sender. logger(1) is gone when the supervisor looks for it, so they are read with the message, like <see cref="Session"/>.
    /// </summary>
    public string? Membership { get; init; }

    public int? Session { get; init; }

    /// <summary>Parses <c>&lt;PRIORITY&gt;Mmm dd hh:mm:ss NAME[PID]: TEXT</c>. Any part may be missing, and the rest is the text.</summary>
    public static SyslogMessage Parse(int sender, ReadOnlySpan<byte> bytes)
    {
        const int LengthOfDate = 16;
        const int Levels = 8;
        string text = Encoding.UTF8.GetString(bytes).TrimEnd('\n', '\0').Replace('\n', ' ');
        int priority = Priorities.Information;
        if (text.StartsWith('<') && text.IndexOf('>', StringComparison.Ordinal) is var end and > 0
            && int.TryParse(text.AsSpan(1, end - 1), NumberStyles.None, CultureInfo.InvariantCulture, out int number))
        {
            (priority, text) = (number % Levels, text[(end + 1)..]);
        }

        if (text.Length >= LengthOfDate && text[6] == ' ' && text[9] == ':' && text[12] == ':')
        {
            text = text[LengthOfDate..];
        }

        int colon = text.IndexOf(": ", StringComparison.Ordinal);
        string name = colon < 0 ? "" : text[..colon].Split('[')[0];
        return name.Length == 0 || name.Contains(' ', StringComparison.Ordinal)
            ? new(sender, priority, "syslog", text)
            : new(sender, priority, name, text[(colon + 2)..]);
    }
}

/// <summary>Provides /dev/log for programs that use syslog(3), if no other program listens there.</summary>
internal sealed class SyslogSocket : IDisposable
{
    private const int EverybodyWrites = 0x1B6;
    private const int LongestMessage = 8192;

    private readonly string _path;
    private readonly Socket _socket;
    private volatile bool _isClosed;

    private SyslogSocket(string path, Socket socket) => (_path, _socket) = (path, socket);

    /// <summary>Returns null if another program listens there, or if this process may not create the socket.</summary>
    /// <param name="path">The path of the socket. Every user may write to it.</param>
    /// <param name="waitForRoom">Called before each message is taken.</param>
    /// <param name="onMessage">Called on the socket's thread.</param>
    public static SyslogSocket? TryOpen(string path, Action waitForRoom, Action<SyslogMessage> onMessage)
    {
        var address = new UnixDomainSocketEndPoint(path);
        var socket = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
        try
        {
            if (new FileInfo(path) is { Exists: true } or { LinkTarget: not null })
            {
                using var other = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
                try
                {
                    other.Connect(address);
                    socket.Dispose();
                    return null;
                }
                catch (SocketException gone) when (gone.SocketErrorCode != SocketError.ProtocolType)
                {
                    // The listener is gone. A listener for connections, such as syslog-ng, would refuse a datagram socket with ProtocolType.
                    File.Delete(path);
                }
            }

            socket.Bind(address);
            File.SetUnixFileMode(path, (UnixFileMode)EverybodyWrites);
            LocalSockets.NameSenders((int)socket.Handle);
        }
        catch (Exception refused) when (refused is SocketException or IOException or UnauthorizedAccessException)
        {
            socket.Dispose();
            return null;
        }

        var opened = new SyslogSocket(path, socket);
        new Thread(() => opened.Receive(waitForRoom, onMessage)) { IsBackground = true, Name = "syslog" }.Start();
        return opened;
    }

    public void Dispose()
    {
        _isClosed = true;
        File.Delete(_path);
        _socket.Shutdown(SocketShutdown.Both);
    }

    private void Receive(Action waitForRoom, Action<SyslogMessage> onMessage)
    {
        byte[] buffer = new byte[LongestMessage];
        for (; ; )
        {
            waitForRoom();
            nint count = LocalSockets.Receive((int)_socket.Handle, buffer, flags: 0, out int[] descriptors, out int? sender);
            foreach (int unwanted in descriptors)
            {
                LibC.Close(unwanted);
            }

            if (count > 0)
            {
                int process = sender ?? 0;
                var (membership, session) = (ControlGroupRoot.MembershipOf(process), ProcessIdentity.ReadFamily(process)?.Session);
                onMessage(SyslogMessage.Parse(process, buffer.AsSpan(0, (int)count)) with { Membership = membership, Session = session });
            }
            else if (_isClosed)
            {
                _socket.Dispose();
                return;
            }
        }
    }
}
