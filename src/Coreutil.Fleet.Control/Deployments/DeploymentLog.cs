using Coreutil.Fleet.Registry.Records;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Deployments;

internal static partial class DeploymentLog
{
    [LoggerMessage(50, LogLevel.Information, "Deployment {Number} is {Phase}: {Reason}")]
    public static partial void DeploymentChanged(this ILogger log, int number, OperationPhase phase, string reason);

    [LoggerMessage(51, LogLevel.Warning, "The drain of Machine({MachineId}) is halted: {Reason}")]
    public static partial void DrainHalted(this ILogger log, string machineId, string reason);
}
