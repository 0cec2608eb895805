using Coreutil.Etcd.Server.Metrics;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.Logging;

namespace Coreutil.Etcd.Server.Sockets;

/// <summary>
/// Closes new connections at once when clients use most of the process's file descriptors. The rest is reserved for the log, snapshots and connections to other
/// members. Without a descriptor for its next log file the member would have to stop.
/// </summary>
internal sealed partial class ConnectionLimit(int maximum, ILogger logger)
{
    /// <summary>The number that upstream etcd reserves.</summary>
    private const int DescriptorsKept = 150;

    private int _open;
    private int _isTold;

    /// <summary>A limit that follows from the process's limit of open files.</summary>
    public static ConnectionLimit OfProcess(ILogger logger) => new(MostConnections(ProcessStatus.DescriptorLimit()), logger);

    /// <summary>All descriptors except the reserved ones, but at least half of them, so that a small limit still allows some connections.</summary>
    /// <param name="descriptors">0 for no limit.</param>
    internal static int MostConnections(long descriptors) =>
        descriptors == 0 ? int.MaxValue : (int)Math.Min(Math.Max(descriptors - DescriptorsKept, descriptors / 2), int.MaxValue);

    /// <summary>Counts a new connection. False if it must be closed at once. It does not count then.</summary>
    public bool TryOpen()
    {
        if (Interlocked.Increment(ref _open) <= maximum)
        {
            return true;
        }

        if (Interlocked.Exchange(ref _isTold, 1) == 0)
        {
            LogFull(logger, maximum);
        }

        OnClosed();
        return false;
    }

    public void OnClosed()
    {
        if (Interlocked.Decrement(ref _open) < maximum / 2)
        {
            _isTold = 0;
        }
    }

    /// <summary>Applies the limit to Kestrel's own sockets.</summary>
    public ConnectionDelegate Around(ConnectionDelegate next) => async connection =>
    {
        if (!TryOpen())
        {
            connection.Abort();
            return;
        }

        try
        {
            await next(connection);
        }
        finally
        {
            OnClosed();
        }
    };

    [LoggerMessage(EventId = 32, Level = LogLevel.Warning, Message = "etcdmain: {Count} connections are open; more are refused, so that the log can open its files. Raise LimitNOFILE= (ulimit -n) to serve more")]
    private static partial void LogFull(ILogger logger, int count);
}
