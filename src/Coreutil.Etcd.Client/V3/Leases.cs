using System.Collections.Concurrent;
using Coreutil.Core.Tasks;

namespace Coreutil.Etcd.Client.V3;

/// <summary>
/// Gives each key with a TTL a lease, because keys of etcd 3 expire only with a lease. A key with a short TTL has its own lease, which is renewed with each
/// write of the key. Keys with the same long TTL share a lease, so a machine with many units needs only one. A shared lease is renewed when a quarter of its
/// time is over. Such a key therefore lives for at least three quarters of its TTL, and longer while this process writes others.
/// </summary>
internal sealed class Leases(Gateway gateway, TimeProvider time)
{
    private const int MostRemembered = 1000;
    private static readonly TimeSpan _shared = TimeSpan.FromHours(1);
    private readonly ConcurrentDictionary<(string Key, long Seconds), (long Id, long RenewedAt)> _leases = new();
    private readonly Turns _sharing = new();

    /// <summary>Returns the lease for a write of a key.</summary>
    public async Task<long> TakeAsync(string key, TimeSpan ttl, CancellationToken cancel)
    {
        // Writes of the same moment would otherwise each take a lease to share.
        using var turn = ttl >= _shared ? await _sharing.TakeAsync(cancel) : null;
        var name = NameOf(key, ttl);
        long now = time.GetTimestamp();
        if (_leases.TryGetValue(name, out var known))
        {
            if (ttl >= _shared && time.GetElapsedTime(known.RenewedAt) < ttl / 4)
            {
                return known.Id;
            }

            if (await gateway.RenewAsync(known.Id, cancel))
            {
                _leases[name] = (known.Id, now);
                return known.Id;
            }
        }

        long id = await gateway.GrantAsync(name.Seconds, cancel);
        if (_leases.Count >= MostRemembered)
        {
            // The forgotten leases end by themselves, and the next write of their keys takes a new one.
            _leases.Clear();
        }

        _leases[name] = (id, now);
        return id;
    }

    /// <summary>True if a write of the key probably needs no new lease.</summary>
    public bool IsKnown(string key, TimeSpan ttl) => _leases.ContainsKey(NameOf(key, ttl));

    /// <summary>Forgets a lease that etcd no longer knows.</summary>
    public void Forget(string key, TimeSpan ttl) => _leases.TryRemove(NameOf(key, ttl), out _);

    /// <summary>Returns the remaining seconds of a lease. 0 if it has ended.</summary>
    public async Task<long> RemainingAsync(long lease, CancellationToken cancel) =>
        Math.Max(0, (await gateway.ReadLeaseAsync(new() { ID = lease }, cancel)).TTL);

    private static (string Key, long Seconds) NameOf(string key, TimeSpan ttl) => (ttl >= _shared ? "" : key, Math.Max(1, (long)ttl.TotalSeconds));
}
