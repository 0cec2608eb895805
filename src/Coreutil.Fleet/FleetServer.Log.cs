using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet;

internal static partial class FleetLog
{
    [LoggerMessage(21, LogLevel.Critical, "A part of fleetd failed")]
    public static partial void PartFailed(this ILogger log, Exception failure);

    [LoggerMessage(22, LogLevel.Warning, "Left without telling the cluster everything: {Cause}")]
    public static partial void LeaveIncomplete(this ILogger log, string cause);

    [LoggerMessage(81, LogLevel.Warning, "The engine may send units to this machine until its registration expires: {Cause}")]
    public static partial void LeavingUntold(this ILogger log, string cause);

    [LoggerMessage(90, LogLevel.Information, "Other etcd members that this machine can use: {Addresses}")]
    public static partial void SparesChanged(this ILogger log, string addresses);

    [LoggerMessage(37, LogLevel.Critical, "fleetd ends, and its units continue: {Cause}")]
    public static partial void RegistryConflict(this ILogger log, string cause);

    [LoggerMessage(137, LogLevel.Warning, "This machine was removed from the cluster, so fleetd stops its units and ends")]
    public static partial void MachineRemoved(this ILogger log);

    [LoggerMessage(150, LogLevel.Warning, "{Cause}. The units run all the same, and fleetd tries again")]
    public static partial void SideFeatureFails(this ILogger log, string cause);

    [LoggerMessage(151, LogLevel.Information, "All sockets are now as configured")]
    public static partial void SideFeaturesWork(this ILogger log);

    [LoggerMessage(
        152, LogLevel.Warning, "The ID of this machine has changed from {Known} to {Id}: put the old one back, or let it join again")]
    public static partial void MachineIdChanged(this ILogger log, string known, string id);

    [LoggerMessage(28, LogLevel.Information, "Restarting server components")]
    public static partial void RestartingComponents(this ILogger log);

    [LoggerMessage(29, LogLevel.Error, "Configuration not reloaded, the one before stays in use: {Cause}")]
    public static partial void ReloadRefused(this ILogger log, string cause);

    [LoggerMessage(30, LogLevel.Error, "Config option {Option} is no longer supported - ignoring")]
    public static partial void OptionIgnored(this ILogger log, string option);

    [LoggerMessage(36, LogLevel.Warning, "{Option} is {Configured} in the configuration and {Running} in this process: that takes a restart of fleetd")]
    public static partial void RestartNeeded(this ILogger log, string option, string configured, string running);
}
