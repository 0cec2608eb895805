using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Containers;

internal static partial class ContainerLog
{
    [LoggerMessage(32, LogLevel.Warning, "{Engine} does not answer on {Endpoint}, the state of the units' containers is unknown: {Cause}")]
    public static partial void EngineLost(this ILogger log, ContainerEngine engine, string endpoint, string cause);

    [LoggerMessage(33, LogLevel.Information, "{Engine} answers on {Endpoint}")]
    public static partial void EngineAnswers(this ILogger log, ContainerEngine engine, string endpoint);
}
