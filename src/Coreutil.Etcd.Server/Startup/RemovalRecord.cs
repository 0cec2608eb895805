using Coreutil.Core.Files;
using Coreutil.Etcd.Server.Settings;
using Microsoft.Extensions.Logging;

namespace Coreutil.Etcd.Server.Startup;

/// <summary>
/// Remembers that the cluster of a roster goes on without this member. Two such members could otherwise form a quorum at their next start,
/// before they hear the news again.
/// </summary>
internal static partial class RemovalRecord
{
    public const string Explanation =
        "this member was removed from its cluster, or the cluster was restored without it: "
        + "invite this machine again, and add --force to the printed command";

    public static string PathOf(EtcdConfig config) => Path.Combine(config.EffectiveDataDirectory, "member", "removed");

    public static bool Exists(EtcdConfig config) => !config.ForcesNewCluster && File.Exists(PathOf(config));

    /// <summary>The file is empty, so that it fits on a full disk.</summary>
    public static void Write(EtcdConfig config, ILogger log)
    {
        try
        {
            AtomicFile.Write(PathOf(config), []);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            LogUnwritten(log, failure.Reason());
        }
    }

    [LoggerMessage(
        EventId = 18, Level = LogLevel.Error,
        Message = "etcdserver: cannot record the removal, so do not start this member again: {Cause}")]
    private static partial void LogUnwritten(ILogger logger, string cause);
}
