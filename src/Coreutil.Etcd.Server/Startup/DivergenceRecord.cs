using Coreutil.Core.Files;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Settings;
using Microsoft.Extensions.Logging;

namespace Coreutil.Etcd.Server.Startup;

/// <summary>Remembers that the leader lacks entries that this member has committed, so that no restart lets it answer again.</summary>
internal static partial class DivergenceRecord
{
    public static bool Exists(EtcdConfig config) => File.Exists(PathOf(config));

    /// <summary>Names the cause, and the steps for either choice. The text must fit into an alert.</summary>
    public static string Explain(EtcdConfig config, string memberId)
    {
        string data = Path.GetFullPath(Path.Combine(config.EffectiveDataDirectory, "member"));
        string moveAside = config.WalDirectory.Length > 0 ? $"move {data} and the log aside" : $"move {data} aside";
        var (keep, drop) = config.ManagingCommand is { } command
            ? ($"run '{command} restore --force' on its machine", $"{moveAside}, and start it")
            : ("start it with --force-new-cluster", $"{moveAside}, run 'etcdctl member remove {memberId}' elsewhere, and add it again");
        return $"{HealthReport.CauseOfDivergence}. Shut it down first. "
            + $"To keep those writes and give up the newer ones of the others, {keep}. To give them up, {drop}";
    }

    /// <summary>The file is empty, so that it fits on a full disk.</summary>
    public static void Write(EtcdConfig config, string memberId, ILogger log)
    {
        LogDiverged(log, memberId, Explain(config, memberId));
        try
        {
            AtomicFile.Write(PathOf(config), []);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            LogUnwritten(log, failure.Reason());
        }
    }

    public static void Delete(EtcdConfig config) => File.Delete(PathOf(config));

    private static string PathOf(EtcdConfig config) => Path.Combine(config.EffectiveDataDirectory, "member", "diverged");

    [LoggerMessage(EventId = 114, Level = LogLevel.Critical, Message = "etcdserver: member {Id} has diverged: {Explanation}")]
    private static partial void LogDiverged(ILogger logger, string id, string explanation);

    [LoggerMessage(
        EventId = 115, Level = LogLevel.Error,
        Message = "etcdserver: cannot record the divergence, so do not start this member again: {Cause}")]
    private static partial void LogUnwritten(ILogger logger, string cause);
}
