using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;

namespace Coreutil.Fleet.Registry;

/// <summary>
/// Elects the engine that decides. The lease is one key with a TTL. Each write requires the last known index, so two engines cannot both hold the lease for
/// longer than the TTL. An engine replaces a leader with an older protocol, and follows one with the same or a newer protocol.
/// </summary>
public sealed class EngineLease(IKeysApi keys, RegistryKeys paths, string machineId, int version, TimeSpan ttl)
{
    private ulong _index;

    // The value of a write without an answer. It may be in the store.
    private string? _unanswered;

    public bool IsHeld => _index > 0;

    /// <summary>The index of its last write. All writes of earlier engines have lower indexes.</summary>
    public ulong Index => _index;

    /// <summary>The holder at the last read. Null: nobody, or not read yet.</summary>
    public LeaseHolder? Holder { get; private set; }

    /// <summary>Reads the holder without trying to take the lease.</summary>
    public Task LookAsync(CancellationToken cancel) => ReadHolderAsync(new(), cancel);

    /// <summary>
    /// Reads the lease. Returns true if another machine holds it and this engine must follow that one. Any answer shows a quorum.
    /// </summary>
    public async Task<bool> IsOthersAsync(CancellationToken cancel)
    {
        await ReadHolderAsync(new(IsQuorum: true), cancel);
        return Holder is { } holder && holder.MachineId != machineId && !IsOutdated(holder);
    }

    /// <summary>
    /// Renews or takes the lease. A displaced leader may still act during the returned pause, so the caller must not decide anything before its end.
    /// </summary>
    /// <param name="layout">The selected layout, which all agents read from the lease. Null: none yet.</param>
    /// <param name="cancel">Cancels the requests.</param>
    public async Task<LeaseOutcome> TryHoldAsync(RegistryLayout? layout, CancellationToken cancel)
    {
        string value = RegistryJson.WriteLease(machineId, version, layout);
        if (IsHeld)
        {
            if (await TrySetAsync(value, new(Ttl: ttl, PrevIndex: _index), cancel))
            {
                return new(true, TimeSpan.Zero);
            }

            return new(false, TimeSpan.Zero);
        }

        if (await keys.FindAsync(paths.Lease, new(NeedsTtl: true), cancel) is not { } current)
        {
            return new(await TrySetAsync(value, new(Ttl: ttl, PrevExist: false), cancel), TimeSpan.Zero);
        }

        var holder = RegistryJson.ReadLease(current.Value ?? "");
        Holder = holder;
        var remaining = TimeSpan.FromSeconds(Math.Max(0, current.TtlSeconds));
        if (holder.MachineId == machineId && holder.Version == version)
        {
            // This machine's fleetd left the lease when it was killed. No other process uses this ID.
            return new(await TrySetAsync(value, new(Ttl: ttl, PrevIndex: current.ModifiedIndex), cancel), TimeSpan.Zero);
        }

        return IsOutdated(holder) && await TrySetAsync(value, new(Ttl: ttl + remaining, PrevIndex: current.ModifiedIndex), cancel)
            ? new(true, remaining)
            : new(false, TimeSpan.Zero);
    }

    public async Task ReleaseAsync(CancellationToken cancel)
    {
        if (!IsHeld && _unanswered is null)
        {
            return;
        }

        // A lease that has expired, or that another machine has, counts as released.
        DeleteOptions own = IsHeld ? new(PrevIndex: _index) : new(PrevValue: _unanswered);
        await SingleKeys.TryWriteAsync(() => keys.DeleteAsync(paths.Lease, own, cancel));

        _index = 0;
        _unanswered = null;
    }

    private async Task ReadHolderAsync(GetOptions options, CancellationToken cancel) =>
        Holder = await keys.FindAsync(paths.Lease, options, cancel) is { } lease ? RegistryJson.ReadLease(lease.Value ?? "") : null;

    private bool IsOutdated(LeaseHolder holder) => holder.Version < version;

    private async Task<bool> TrySetAsync(string value, SetOptions options, CancellationToken cancel)
    {
        // Assume that the lease is lost until the write succeeds.
        _index = 0;
        _unanswered = value;
        try
        {
            _index = (await keys.SetAsync(paths.Lease, value, options, cancel)).Node.ModifiedIndex;
            _unanswered = null;
            Holder = RegistryJson.ReadLease(value);
            return true;
        }
        catch (EtcdException refused) when (
            refused.Error.Code is EtcdErrorCode.NodeExist or EtcdErrorCode.KeyNotFound or EtcdErrorCode.TestFailed)
        {
            // Another engine has the lease, or had it.
            _unanswered = null;
            Holder = null;
            return false;
        }
    }
}

public readonly record struct LeaseOutcome(bool IsLeader, TimeSpan Pause);
