using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Health;

/// <summary>
/// Writes and removes the <c>Announce=</c> keys of this machine's units. The keys expire, so that a lost machine gets no requests. A key of another unit or
/// another program is never changed, except that a primary takes over the key of the former one. Not thread-safe.
/// </summary>
public sealed class Announcements(IKeysApi keys, RegistryKeys paths, string machineId, TimeSpan ttl, TimeProvider time)
{
    /// <summary>A key expires if nobody has found its unit healthy during this many renewals.</summary>
    private const int MostRenewals = 2;

    // The keys that may exist. A key is entered before its request is sent, because a request without an answer may be carried out.
    private readonly Dictionary<string, WrittenKey> _written = new(StringComparer.Ordinal);

    // The units that are known to have no key, with the time of its removal. Null: this process has found none to remove.
    private readonly Dictionary<string, long?> _removed = new(StringComparer.Ordinal);
    private long? _renewedAt;
    private long? _firstReadAt;

    /// <summary>Writes the key unless it is known to exist. Returns why this is not possible, or null.</summary>
    internal async Task<string?> KeepAsync(
        string unit, string key, ServiceAddress address, ServiceSettings settings, CancellationToken cancel)
    {
        if ($"{key}/".StartsWith(paths.Tree, StringComparison.Ordinal))
        {
            return $"{key} is in the registry of fleet";
        }

        var announcement = new Announcement(address.Host, address.Port, "healthy", unit, machineId);
        string value = settings.AnnouncesUrl ? announcement.ToUrl() : announcement.ToJson();
        var last = _written.GetValueOrDefault(unit) is { } known && (known.Key, known.Value) == (key, value) ? known : new(key, value);
        if (IsWithin(last.WrittenAt, ttl))
        {
            _written[unit] = last with { RenewalsLeft = MostRenewals };
            return null;
        }

        try
        {
            // The key of a unit that has just come up is almost always free, so it is not read first.
            if (_removed.ContainsKey(unit) && await TryCreateAsync(unit, key, value, cancel))
            {
                return null;
            }

            var node = await keys.FindAsync(key, cancel);
            bool isOfFormerPrimary = settings.HasPrimary && Announcement.OwnerOf(node?.Value) is { } former
                && Instance.ServiceOf(former.Unit) == Instance.ServiceOf(unit);
            if (node is not null && !isOfFormerPrimary && await FindOwnerAsync(unit, node, cancel) is { } owner)
            {
                return $"{key} belongs to {owner}";
            }

            await WriteAsync(unit, key, value, node, cancel);
            return null;
        }
        catch (Exception refused) when (refused is EtcdException or EtcdProtocolException)
        {
            // The message of an EtcdException contains the store's index, and would change the published state each time.
            return $"etcd refuses {key}: {(refused as EtcdException)?.Reason ?? refused.Message}";
        }
    }

    /// <summary>Renews all keys together when that is due. The next <see cref="KeepAsync"/> writes a lost one again.</summary>
    /// <returns>False if no renewal is due.</returns>
    internal async Task<bool> RenewAsync(CancellationToken cancel)
    {
        var wanted = IsWithin(_renewedAt, ttl / 3) ? [] : _written.Where(entry => entry.Value.RenewalsLeft > 0).ToArray();
        if (wanted.Length == 0)
        {
            return false;
        }

        long stamp = time.GetTimestamp();
        var values = wanted.Select(entry => KeyValuePair.Create(entry.Value.Key, entry.Value.Value));
        string[] lost = await keys.RenewAsync([.. values], ttl, cancel);
        _renewedAt = stamp;
        foreach (var (unit, written) in wanted)
        {
            // A lease does not show the value of its key, so a write without an answer stays in doubt.
            bool isCertain = written is { WrittenAt: not null, RenewalsLeft: > 1 } && !lost.Contains(written.Key);
            _written[unit] = written with { WrittenAt = isCertain ? stamp : null, RenewalsLeft = written.RenewalsLeft - 1 };
        }

        return true;
    }

    /// <summary>Removes the key if it announces the unit on this machine. A repeated call sends no request.</summary>
    /// <param name="unit">The name of the unit.</param>
    /// <param name="key">Null: only a key that this process has written.</param>
    /// <param name="cancel">Cancels the requests.</param>
    /// <returns>The time when this process removed the key, now or earlier. Null if it has not.</returns>
    internal async Task<long?> RemoveAsync(string unit, string? key, CancellationToken cancel)
    {
        key ??= _written.GetValueOrDefault(unit)?.Key;
        if (_removed.TryGetValue(unit, out long? removedAt) || key is null)
        {
            return removedAt;
        }

        if (_written.TryGetValue(unit, out var written))
        {
            // The key must end even if its removal fails.
            _written[unit] = written with { WrittenAt = null, RenewalsLeft = 0 };
        }
        else if (_firstReadAt is not null && !IsWithin(_firstReadAt, ttl))
        {
            // The keys of the previous fleetd have expired.
            return _removed[unit] = null;
        }

        try
        {
            var node = await keys.FindAsync(key, cancel);
            _firstReadAt ??= time.GetTimestamp();
            bool isOwn = node is not null && Announcement.OwnerOf(node.Value) is { } found
                && (found.Unit, found.Machine) == (unit, machineId);
            if (isOwn && await keys.SwapAsync(key, node, value: null, cancel) > 0)
            {
                removedAt = time.GetTimestamp();
            }
        }
        catch (EtcdException refused) when (refused.Error.Code is EtcdErrorCode.Unauthorized or EtcdErrorCode.NotDirectory)
        {
            // This machine cannot have renewed such a key.
        }

        _written.Remove(unit);
        return _removed[unit] = removedAt;
    }

    /// <summary>Forgets a unit whose key was removed.</summary>
    internal void Forget(string unit) => _removed.Remove(unit);

    private async Task<bool> TryCreateAsync(string unit, string key, string value, CancellationToken cancel)
    {
        try
        {
            await WriteAsync(unit, key, value, found: null, cancel);
            return true;
        }
        catch (EtcdException)
        {
            // The read shows whose key it is, which says more than the refusal.
            return false;
        }
    }

    private async Task WriteAsync(string unit, string key, string value, KeyNode? found, CancellationToken cancel)
    {
        long stamp = time.GetTimestamp();

        // A refresh takes over the key of the previous fleetd.
        bool isRefresh = found?.Value == value;

        // A key that the store refuses must not disturb the renewal of the others.
        _written[unit] = new(key, value, RenewalsLeft: isRefresh ? MostRenewals : 0);
        _removed.Remove(unit);
        SetOptions options = found is null ? new(ttl, PrevExist: false) : new(ttl, PrevIndex: found.ModifiedIndex, IsRefresh: isRefresh);
        await keys.SetAsync(key, isRefresh ? null : value, options with { IsRenewed = true }, cancel);
        _written[unit] = new(key, value, stamp);
    }

    /// <summary>
    /// Returns who owns the key, or null if this machine may write it. After an outage two machines can run the unit for a while. The key
    /// then belongs to the one that the unit is scheduled to. The store is asked for that, because this machine's orders may be old.
    /// </summary>
    private async Task<string?> FindOwnerAsync(string unit, KeyNode node, CancellationToken cancel)
    {
        var found = Announcement.OwnerOf(node.Value);
        if (found?.Unit != unit)
        {
            return found?.Unit ?? "another program";
        }

        if (found.Value.Machine == machineId || (await keys.FindAsync(paths.Target(unit), cancel))?.Value == machineId)
        {
            return null;
        }

        return $"the copy on Machine({found.Value.Machine})";
    }

    private bool IsWithin(long? stamp, TimeSpan span) => stamp is { } since && time.GetElapsedTime(since) < span;

    private sealed record WrittenKey(string Key, string Value, long? WrittenAt = null, int RenewalsLeft = MostRenewals);
}
