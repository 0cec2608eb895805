using System.Text.Json;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Registry;

/// <param name="Holder">Who has the turn to take a machine down, or null.</param>
/// <param name="Baselines">By the ID of the machine that was taken down.</param>
public sealed record GateState(string? Holder, IReadOnlyDictionary<string, Baseline> Baselines)
{
    /// <summary>The engines hold the turn under one name, so each can continue a reboot.</summary>
    public const string Reboot = "a reboot";

    public static GateState Empty { get; } = new(Holder: null, new Dictionary<string, Baseline>());

    /// <summary>The index at which the newest baseline was stored, or 0.</summary>
    public ulong LastWrite { get; init; }
}

/// <summary>
/// The keys that reboots, rolling setups and removals share. They are read from the store, because a lock cannot rest on a mirror.
/// </summary>
public sealed class GateStore(IKeysApi keys, RegistryKeys paths)
{
    /// <summary>The turn of a killed command ends after this time. It outlasts a restart of etcd, and a change of the engine.</summary>
    public static readonly TimeSpan TurnTtl = TimeSpan.FromMinutes(1);

    public static readonly TimeSpan Renewal = TimeSpan.FromSeconds(10);

    public async Task<GateState> ReadAsync(CancellationToken cancel)
    {
        var turn = await keys.FindAsync(paths.Turn, cancel);
        var baselines = new Dictionary<string, Baseline>(StringComparer.Ordinal);
        ulong lastWrite = 0;
        foreach (var key in await keys.ListFilesAsync(paths.Baselines, cancel))
        {
            lastWrite = Math.Max(lastWrite, key.ModifiedIndex);
            if (OperationJson.TryRead(key.Value, OperationJson.Default.Baseline) is { HasNull: false } baseline)
            {
                baselines[Path.GetFileName(key.Key)] = baseline;
            }
        }

        return new(turn?.Value, baselines) { LastWrite = lastWrite };
    }

    /// <summary>Takes or renews the turn. Returns false if somebody else has it.</summary>
    public async Task<bool> TryTakeTurnAsync(string holder, CancellationToken cancel)
    {
        var present = await keys.FindAsync(paths.Turn, cancel);
        bool isFree = present is null || present.Value == holder;
        return isFree && await keys.SwapAsync(paths.Turn, present, holder, cancel, TurnTtl) > 0;
    }

    public Task EndTurnAsync(string holder, CancellationToken cancel) =>
        SingleKeys.TryWriteAsync(() => keys.DeleteAsync(paths.Turn, new(PrevValue: holder), cancel));

    public Task WriteAsync(string machineId, Baseline baseline, CancellationToken cancel) =>
        keys.SetAsync(paths.Baseline(machineId), JsonSerializer.Serialize(baseline, OperationJson.Default.Baseline), new(), cancel);

    public async Task ForgetAsync(IEnumerable<string> machineIds, CancellationToken cancel)
    {
        foreach (string id in machineIds)
        {
            await keys.DeleteIfPresentAsync(paths.Baseline(id), cancel);
        }
    }
}
