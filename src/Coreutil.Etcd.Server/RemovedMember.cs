using Coreutil.Etcd.Server.Http;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Etcd.Server.Sockets;
using Coreutil.Etcd.Server.Startup;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace Coreutil.Etcd.Server;

/// <summary>
/// Takes the place of a member that was removed, and answers all clients with "410 Gone", so that the machine's fleetd stops its units. The
/// peer port stays closed, because present members and workers would take this answer for the news of their own removal.
/// </summary>
public static partial class RemovedMember
{
    public static bool HasRunIn(EtcdConfig config) => RemovalRecord.Exists(config);

    /// <exception cref="EtcdStartException">A port cannot be opened.</exception>
    public static async Task RunAsync(EtcdConfig config, Action onReady, ILogger logger, TimeProvider time, CancellationToken cancel)
    {
        LogRemoved(logger, RemovalRecord.Explanation);
        var limit = ConnectionLimit.OfProcess(logger);
        await using var listeners = new Listeners(logger, time, limit, PortKind.Client);
        await listeners.ListenAsync(
            config.ListenClientUrls, config.InheritedClientSockets, config.ClientTls, "refusals", RefuseAsync, cancel);
        onReady();
        await Task.Delay(Timeout.InfiniteTimeSpan, time, cancel);
    }

    private static Task RefuseAsync(HttpContext context) =>
        Reply.MessageAsync(context, StatusCodes.Status410Gone, RemovalRecord.Explanation);

    [LoggerMessage(EventId = 17, Level = LogLevel.Error, Message = "etcdserver: {Explanation}")]
    private static partial void LogRemoved(ILogger logger, string explanation);
}
