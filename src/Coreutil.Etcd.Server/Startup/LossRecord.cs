using System.Globalization;
using Coreutil.Core.Files;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Raft;
using Microsoft.Extensions.Logging;

namespace Coreutil.Etcd.Server.Startup;

/// <summary>Remembers that this member has lost acknowledged entries, so that no restart lets it vote without them.</summary>
internal static partial class LossRecord
{
    public const string Explanation = "its log lacks entries that it had acknowledged";

    public static bool Exists(EtcdConfig config) => File.Exists(PathOf(config));

    /// <summary>A damaged record still counts, and ends when the member has caught up with any leader.</summary>
    public static LogLoss? Read(EtcdConfig config, ILogger log)
    {
        if (!Exists(config))
        {
            return null;
        }

        LogWaiting(log);
        ulong[] numbers = Array.ConvertAll(File.ReadAllText(PathOf(config)).Split(' '), ParseOrZero);
        return numbers is [var term, var leader, var index] ? new(term, new(leader), index) : new(Term: 0, default, Index: 0);
    }

    public static void Write(EtcdConfig config, LogLoss loss, ILogger log)
    {
        try
        {
            AtomicFile.WriteAllText(PathOf(config), $"{loss.Term} {loss.Leader.Value} {loss.Index}\n");
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            LogUnwritten(log, failure.Reason());
        }
    }

    public static void Delete(EtcdConfig config)
    {
        File.Delete(PathOf(config));
        Durable.SyncNames(Path.GetDirectoryName(PathOf(config))!);
    }

    private static string PathOf(EtcdConfig config) => Path.Combine(config.EffectiveDataDirectory, "member", "lost-entries");

    private static ulong ParseOrZero(string text) => ulong.TryParse(text, CultureInfo.InvariantCulture, out ulong number) ? number : 0;

    [LoggerMessage(
        EventId = 112, Level = LogLevel.Warning,
        Message = "etcdserver: this member has lost entries of its log, and cannot lead until a leader has sent them again")]
    private static partial void LogWaiting(ILogger logger);

    [LoggerMessage(
        EventId = 113, Level = LogLevel.Error,
        Message = "etcdserver: cannot record the loss of entries, so do not start this member again: {Cause}")]
    private static partial void LogUnwritten(ILogger logger, string cause);
}
