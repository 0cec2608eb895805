using System.Collections.Concurrent;
using Coreutil.Core.Go;
using Coreutil.Core.Tasks;

namespace Coreutil.Etcd.Client.V3;

internal enum LeaseKind
{
    /// <summary>The lease of one key with a short TTL. Each write of the key renews it.</summary>
    Own,

    /// <summary>
    /// The lease of the keys with a long TTL that are written during the first eighth of its time. Nobody renews it, so such a key expires
    /// up to an eighth early, and never late.
    /// </summary>
    Shared,

    /// <summary>The lease of all keys with <see cref="SetOptions.IsRenewed"/>.</summary>
    Renewed,
}

/// <summary>Writes with the same name use the same lease.</summary>
internal sealed record LeaseName(LeaseKind Kind, TimeSpan Ttl, string Key = "")
{
    /// <summary>Returns null for a key that does not expire.</summary>
    public static LeaseName? Of(string key, SetOptions options) => options.Ttl switch
    {
        null or { Ticks: <= 0 } => null,
        { } ttl when options.IsRenewed => new(LeaseKind.Renewed, ttl),
        { TotalHours: >= 1 } ttl => new(LeaseKind.Shared, ttl),
        { } ttl => new(LeaseKind.Own, ttl, key),
    };
}

/// <summary>Gives each key with a TTL a lease, because keys of etcd 3 expire only with a lease.</summary>
internal sealed class Leases(Gateway gateway, TimeProvider time)
{
    private const int MostRemembered = 1000;
    private readonly ConcurrentDictionary<LeaseName, (long Id, long RenewedAt)> _leases = new();
    private readonly Turns _sharing = new();

    /// <summary>Returns the lease for a write.</summary>
    public async Task<long> TakeAsync(LeaseName name, CancellationToken cancel)
    {
        // Writes of the same moment would otherwise each take a lease to share.
        using var turn = name.Kind == LeaseKind.Own ? null : await _sharing.TakeAsync(cancel);
        if (_leases.TryGetValue(name, out var known))
        {
            bool isFresh = name.Kind != LeaseKind.Own && time.GetElapsedTime(known.RenewedAt) < name.Ttl / 8;
            if (isFresh || (name.Kind != LeaseKind.Shared && await TryRenewAsync(name, known.Id, cancel)))
            {
                return known.Id;
            }
        }

        long now = time.GetTimestamp();
        long id = await gateway.GrantAsync(Math.Max(1, (long)name.Ttl.TotalSeconds), cancel);
        if (_leases.Count >= MostRemembered)
        {
            // The forgotten leases end by themselves, and the next write of their keys takes a new one.
            foreach (var other in _leases.Keys.Where(other => other.Kind != LeaseKind.Renewed))
            {
                Forget(other);
            }
        }

        _leases[name] = (id, now);
        return id;
    }

    /// <summary>Renews a lease for the wanted keys, and returns the keys that have it. A full etcd allows that too.</summary>
    public async Task<HashSet<string>> RenewAsync(LeaseName name, IEnumerable<string> wanted, CancellationToken cancel)
    {
        try
        {
            if (!_leases.TryGetValue(name, out var known) || !await TryRenewAsync(name, known.Id, cancel))
            {
                return [];
            }

            var lease = await gateway.ReadLeaseAsync(new() { ID = known.Id, Keys = true }, cancel);
            HashSet<string> attached = [.. lease.Keys.Select(key => RawText.Decode(key.Span))];

            // A key whose removal has failed, or whose write has arrived late, would live as long as the others.
            foreach (string key in attached.Except(wanted))
            {
                var removal = new Transaction([Condition.HasLease(key, known.Id)], [new Operation.Delete(KeyRange.Only(key))], []);
                await gateway.TransactAsync(removal, TimeSpan.Zero, cancel);
            }

            return attached;
        }
        catch (EtcdApiException refused) when (refused.IsDenied)
        {
            // etcd demands the right to each key of a lease. The keys that are still allowed move to a new one.
            Forget(name);
            return [];
        }
    }

    /// <summary>True if a write probably needs no new lease.</summary>
    public bool IsKnown(LeaseName name) => _leases.ContainsKey(name);

    public void Forget(LeaseName name) => _leases.TryRemove(name, out _);

    /// <summary>Returns the remaining seconds of a lease. 0 if it has ended.</summary>
    public async Task<long> RemainingAsync(long lease, CancellationToken cancel) =>
        Math.Max(0, (await gateway.ReadLeaseAsync(new() { ID = lease }, cancel)).TTL);

    private async Task<bool> TryRenewAsync(LeaseName name, long id, CancellationToken cancel)
    {
        long now = time.GetTimestamp();
        if (!await gateway.RenewAsync(id, cancel))
        {
            return false;
        }

        _leases[name] = (id, now);
        return true;
    }
}
