using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Engine.Runners;

/// <summary>Holds the turn of the gate while a reboot is open. If this engine ends, the next one renews the turn, or it expires.</summary>
internal sealed class RebootTurn(IRegistry registry, TimeProvider time)
{
    private long? _renewedAt;

    /// <summary>Returns the gate for this pass. Without a reboot it asks the store nothing.</summary>
    public async Task<GateState> KeepAsync(RegistrySnapshot snapshot, CancellationToken cancel)
    {
        if (snapshot.LastReboot is not { IsOpen: true })
        {
            await EndAsync(cancel);
            return GateState.Empty;
        }

        for (; ; )
        {
            var gate = await registry.Gate.ReadAsync(cancel);
            bool isFresh = _renewedAt is { } renewedAt && time.GetElapsedTime(renewedAt) < GateStore.Renewal;
            bool needsWrite = gate.Holder is null || (gate.Holder == GateState.Reboot && !isFresh);
            if (!needsWrite)
            {
                return gate;
            }

            if (await registry.Gate.TryTakeTurnAsync(GateState.Reboot, cancel))
            {
                _renewedAt = time.GetTimestamp();
                return await registry.Gate.ReadAsync(cancel);
            }
        }
    }

    private async Task EndAsync(CancellationToken cancel)
    {
        if (_renewedAt is not null)
        {
            await registry.Gate.EndTurnAsync(GateState.Reboot, cancel);
            _renewedAt = null;
        }
    }
}
