using Coreutil.Fleet.Inspection;

namespace Coreutil.Fleet.Api;

/// <summary>The requests that look into running units. Only a fleetd can answer them, and the registry cannot.</summary>
public interface IInspectionApi
{
    /// <summary>Measures these machines, or all if none is named.</summary>
    Task<MachineUsage[]> MeasureAsync(IReadOnlyCollection<string> machineIds, CancellationToken cancel);

    /// <summary>Connects to the unit on that machine. The first message starts the command.</summary>
    /// <param name="user">The user in a container. Null: the unit's own.</param>
    Task<ExecChannel> OpenExecAsync(string name, string machineId, string? user, CancellationToken cancel);

    /// <summary>Connects to the <c>Port=</c> of the unit on that machine.</summary>
    Task<ExecChannel> OpenPortAsync(string name, string machineId, CancellationToken cancel);
}
