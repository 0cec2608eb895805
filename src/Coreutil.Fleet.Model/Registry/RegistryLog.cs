using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Registry;

internal static partial class RegistryLog
{
    [LoggerMessage(1, LogLevel.Information, "Registry at index {Index} read")]
    public static partial void StoreAnswers(this ILogger log, ulong index);

    [LoggerMessage(2, LogLevel.Warning, "Lost contact to etcd, units continue unchanged: {Cause}")]
    public static partial void StoreLost(this ILogger log, string cause);

    [LoggerMessage(24, LogLevel.Information, "Removed the state of Unit({Unit}) that Machine({Machine}) left behind")]
    public static partial void StateSwept(this ILogger log, string unit, string machine);

    [LoggerMessage(25, LogLevel.Information, "Removed the unit file {Hash}, which no unit has used for a while")]
    public static partial void UnitFileCollected(this ILogger log, string hash);

    [LoggerMessage(34, LogLevel.Error, "etcd refuses to show the registry, {Root} and all below it: {Cause}; its user needs a role with --path={Root}* and --readwrite")]
    public static partial void RegistryRefused(this ILogger log, string root, string cause);
}
