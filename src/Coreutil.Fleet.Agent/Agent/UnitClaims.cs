using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Agent;

/// <summary>
/// Makes sure that a unit starts on one machine only. The agent first publishes that the unit may run here. Then it reads whether the unit is still assigned to
/// this machine and unchanged. The engine uses the opposite order: it removes the assignment, then reads which machine has published the unit.
/// </summary>
public sealed class UnitClaims(IRegistry registry, UnitStatePublisher publisher, string machineId)
{
    /// <exception cref="InvalidDataException">The orders are outdated.</exception>
    public async Task ClaimAsync(string name, LocalUnit unit, CancellationToken cancel)
    {
        await publisher.ClaimAsync(name, cancel);
        var order = await registry.ReadOrderAsync(name, machineId, cancel);
        if (order?.Unit != new DesiredUnit(name, unit.Hash, TargetState.Launched))
        {
            throw new InvalidDataException("it is not wanted any more as these orders say; new ones will come");
        }

        if (!unit.IsGlobal && order.TargetMachine != machineId)
        {
            throw new InvalidDataException("it is not scheduled to this machine any more");
        }
    }

    /// <summary>Makes sure that no user has stopped these units since the orders were written.</summary>
    /// <exception cref="InvalidDataException">The orders are outdated.</exception>
    public async Task ConfirmLaunchedAsync(IEnumerable<string> names, CancellationToken cancel)
    {
        foreach (string name in names)
        {
            if (await registry.ReadOrderAsync(name, machineId, cancel) is not { Unit.TargetState: TargetState.Launched })
            {
                throw new InvalidDataException($"it would start {name}, which is not wanted any more; new orders will come");
            }
        }
    }
}
