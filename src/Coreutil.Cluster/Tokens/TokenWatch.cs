using System.Security.Cryptography;
using Coreutil.Cluster.Join;
using Coreutil.Core.Files;
using Coreutil.Core.Tasks;
using Coreutil.Core.Tls;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Fleet.Hosts;
using Microsoft.Extensions.Logging;

namespace Coreutil.Cluster.Tokens;

/// <summary>Keeps the port for machines that join open while a reusable token names this member. No failure ends the daemon.</summary>
internal static partial class TokenWatch
{
    private static readonly TimeSpan _period = TimeSpan.FromSeconds(1);

    /// <param name="serve">Receives whether a token is valid. It is called every second while one is, and after a failure.</param>
    public static async Task RunAsync(RosterWatch roster, Func<bool, Task> serve, ILogger log, TimeProvider time, CancellationToken cancel)
    {
        for (string? told = null; ;)
        {
            var changed = roster.Changed;
            bool isNamed = roster.Current.TokensAt(time.GetUtcNow()).Any(token => token.Members.Contains(roster.Own.Id));
            string? failure = await TryAsync(() => serve(isNamed && !roster.Own.IsWorker));
            if (failure is not null && failure != told)
            {
                LogNotServed(log, failure);
            }

            told = failure;
            await (isNamed || failure is not null ? Waiting.AnyAsync(time, _period, cancel, changed) : changed.WaitAsync(cancel));
        }
    }

    private static async Task<string?> TryAsync(Func<Task> work)
    {
        try
        {
            await work();
            return null;
        }
        catch (Exception failure) when (ClusterStore.IsFailure(failure) || failure is JoinException or TlsFilesException
            or EtcdStartException or IOException or UnauthorizedAccessException or CryptographicException)
        {
            return failure.Reason();
        }
    }

    [LoggerMessage(EventId = 10, Level = LogLevel.Warning, Message = "this member cannot serve the tokens for workers yet: {Cause}")]
    private static partial void LogNotServed(ILogger logger, string cause);
}
