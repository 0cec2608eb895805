namespace Coreutil.Core.Linux;

/// <summary>The parts of sendmsg(2), unix(7) and socket(7) by which our processes pass descriptors to each other.</summary>
public static unsafe class LocalSockets
{
    public const int Stream = 1;
    public const int SequentialPacket = 5;

    /// <summary>The most descriptors that the kernel passes at once (SCM_MAX_FD).</summary>
    public const int MostDescriptors = 253;

    /// <summary>MSG_DONTWAIT: the call fails instead of waiting for a slow reader.</summary>
    public const int NoWait = 0x40;

    /// <summary>SOL_SOCKET.</summary>
    public const int Level = 1;

    /// <summary>MSG_NOSIGNAL: if the reader is gone, the call fails without SIGPIPE.</summary>
    private const int NoSignal = 0x4000;

    private const int FamilyUnix = 1;
    private const int ReceiveTimeout = 20;
    private const int PassCredentials = 16;
    private const int Rights = 1;
    private const int Credentials = 2;
    private const int ReceivedCloseOnExec = 0x40000000;
    private const int HeaderSize = 16;

    /// <summary>Room for the sender's process, user and group, and for the descriptors, each padded.</summary>
    private const int ControlSize = HeaderSize + 16 + HeaderSize + (MostDescriptors * sizeof(int)) + sizeof(int);

    /// <summary>Opens a socket pair that execve closes. Returns false with errno set if this fails.</summary>
    public static bool TryOpenPair(int type, out int ours, out int theirs)
    {
        int* ends = stackalloc int[2];
        bool isOpen = LibC.SocketPair(FamilyUnix, type | LibC.OpenCloseOnExec, 0, ends) == 0;
        (ours, theirs) = (ends[0], ends[1]);
        return isOpen;
    }

    /// <summary>Limits the time that a read waits from now on.</summary>
    public static void SetPatience(int socket, long seconds)
    {
        long* time = stackalloc long[2];
        (time[0], time[1]) = (seconds, 0);
        LibC.SetSocketOption(socket, Level, ReceiveTimeout, time, 2 * sizeof(long));
    }

    /// <summary>Makes the kernel report the sending process with each message.</summary>
    public static void NameSenders(int socket)
    {
        int one = 1;
        LibC.SetSocketOption(socket, Level, PassCredentials, &one, sizeof(int));
    }

    /// <summary>
    /// Calls sendmsg(2). The first byte carries the descriptors. Returns the number of bytes that were sent, or a negative number with errno set.
    /// </summary>
    public static nint Send(int socket, ReadOnlySpan<byte> bytes, ReadOnlySpan<int> descriptors, int flags = 0)
    {
        byte* control = stackalloc byte[ControlSize];
        fixed (byte* first = bytes)
        {
            var part = new LibC.IoVector { Base = first, Length = (nuint)bytes.Length };
            var message = new LibC.MessageHeader { Parts = &part, PartCount = 1 };
            if (descriptors.Length > 0)
            {
                *(long*)control = HeaderSize + (descriptors.Length * sizeof(int));
                *(int*)(control + 8) = Level;
                *(int*)(control + 12) = Rights;
                descriptors.CopyTo(new Span<int>(control + HeaderSize, descriptors.Length));

                // Padded to eight bytes, as CMSG_SPACE has it.
                message.Control = control;
                message.ControlLength = (nuint)(HeaderSize + (((descriptors.Length * sizeof(int)) + 7) & ~7));
            }

            return LibC.SendMessage(socket, &message, NoSignal | flags);
        }
    }

    /// <summary>
    /// Calls recvmsg(2). Returns the length of the message, or zero or less at the end or after an error. execve closes the received descriptors.
    /// </summary>
    public static nint Receive(int socket, Span<byte> into, out int[] descriptors) => Receive(socket, into, flags: 0, out descriptors, out _);

    /// <summary>Also returns the sending process. The kernel reports it if the socket has requested it (SO_PASSCRED).</summary>
    public static nint Receive(int socket, Span<byte> into, int flags, out int[] descriptors, out int? sender)
    {
        byte* control = stackalloc byte[ControlSize];
        (descriptors, sender) = ([], null);
        fixed (byte* first = into)
        {
            var part = new LibC.IoVector { Base = first, Length = (nuint)into.Length };
            var message = new LibC.MessageHeader { Parts = &part, PartCount = 1, Control = control, ControlLength = ControlSize };
            nint count = LibC.ReceiveMessage(socket, &message, flags | ReceivedCloseOnExec);

            // An empty message may bring descriptors too. Each part is padded to eight bytes.
            for (nint at = 0, length; count >= 0 && at + HeaderSize <= (nint)message.ControlLength; at += (length + 7) & ~7)
            {
                length = Math.Max(HeaderSize, (nint)(*(long*)(control + at)));
                var data = new ReadOnlySpan<int>(control + at + HeaderSize, (int)(length - HeaderSize) / sizeof(int));
                switch (*(int*)(control + at + 12))
                {
                    case Rights:
                        descriptors = [.. descriptors, .. data];
                        break;
                    case Credentials:
                        sender = data[0];
                        break;
                }
            }

            return count;
        }
    }
}
