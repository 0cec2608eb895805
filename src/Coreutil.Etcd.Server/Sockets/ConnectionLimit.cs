using Coreutil.Core.Net;
using Coreutil.Etcd.Server.Metrics;
using Microsoft.Extensions.Logging;

namespace Coreutil.Etcd.Server.Sockets;

/// <summary>For whom a port is.</summary>
internal enum PortKind
{
    Client,
    Peer,
    Root,
}

/// <summary>
/// Counts the connections of all ports, so that file descriptors remain for the log, snapshots and connections to other members. Each kind
/// of port has some places of its own and shares the rest. A flood on one kind therefore does not lock out the others.
/// </summary>
/// <param name="maximum">The most connections of one kind.</param>
/// <param name="reserved">How many of them no other kind can take.</param>
internal sealed partial class ConnectionLimit(int maximum, int reserved, ILogger logger)
{
    private readonly Lock _lock = new();
    private readonly int[] _open = new int[Enum.GetValues<PortKind>().Length];
    private int _shared;
    private bool _isTold;

    /// <param name="descriptors">The limit of open files. 0 for no limit.</param>
    /// <param name="descriptorsEach">A proxy needs a second descriptor for each connection, to reach a member.</param>
    public static ConnectionLimit For(long descriptors, int descriptorsEach, ILogger logger)
    {
        // The two other kinds of ports together take at most two fifths of the kept descriptors.
        int reserved = ConnectionBudget.Kept(descriptors) / 5 / descriptorsEach;
        return new(ConnectionBudget.MostConnections(descriptors == 0 ? long.MaxValue : descriptors, descriptorsEach), reserved, logger);
    }

    /// <summary>A limit that follows from the process's limit of open files.</summary>
    public static ConnectionLimit OfProcess(ILogger logger, int descriptorsEach = 1) =>
        For(ProcessStatus.DescriptorLimit(), descriptorsEach, logger);

    /// <summary>Counts a new connection. False if it must be closed at once. It does not count then.</summary>
    public bool TryOpen(PortKind kind)
    {
        int open;
        lock (_lock)
        {
            bool isShared = _open[(int)kind] >= reserved;
            if (!isShared || _shared < maximum - reserved)
            {
                _open[(int)kind]++;
                _shared += isShared ? 1 : 0;
                return true;
            }

            if (_isTold)
            {
                return false;
            }

            (_isTold, open) = (true, _open.Sum());
        }

        LogFull(logger, open);
        return false;
    }

    public void OnClosed(PortKind kind)
    {
        lock (_lock)
        {
            _open[(int)kind]--;
            _shared -= _open[(int)kind] >= reserved ? 1 : 0;
            _isTold &= _shared >= (maximum - reserved) / 2;
        }
    }

    [LoggerMessage(EventId = 32, Level = LogLevel.Warning, Message = "etcdmain: {Count} connections are open; more are refused, so that the log can open its files. Raise LimitNOFILE= (ulimit -n) to serve more")]
    private static partial void LogFull(ILogger logger, int count);
}
