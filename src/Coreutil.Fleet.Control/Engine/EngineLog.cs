using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Engine;

internal static partial class EngineLog
{
    [LoggerMessage(7, LogLevel.Information, "{Change}")]
    public static partial void LeadershipChanged(this ILogger log, string change);

    [LoggerMessage(8, LogLevel.Warning, "Engine pass not finished: {Cause}")]
    public static partial void EngineInterrupted(this ILogger log, string cause);

    [LoggerMessage(9, LogLevel.Information, "Scheduled Unit({Unit}) to Machine({Machine}): {Reason}")]
    public static partial void Scheduled(this ILogger log, string unit, string machine, string reason);

    [LoggerMessage(10, LogLevel.Information, "Unscheduled Unit({Unit}) from Machine({Machine}): {Reason}")]
    public static partial void Unscheduled(this ILogger log, string unit, string machine, string reason);

    [LoggerMessage(11, LogLevel.Warning, "No machine for Unit({Unit}): {Reason}")]
    public static partial void Unschedulable(this ILogger log, string unit, string reason);

    [LoggerMessage(23, LogLevel.Warning, "Units stay assigned to Machine({Id}), which does not answer: {Reason}")]
    public static partial void MachineLate(this ILogger log, string id, string reason);

    [LoggerMessage(37, LogLevel.Error, "This engine has not been able to read the registry for {Blindness}: it leaves the lease to another machine")]
    public static partial void EngineBlind(this ILogger log, TimeSpan blindness);

    [LoggerMessage(232, LogLevel.Warning, "This machine has lost a network link, so it leaves the engine to another one")]
    public static partial void EngineHandsOver(this ILogger log);
}
