using System.Collections.Immutable;

namespace Coreutil.Etcd.Server.V3;

/// <param name="Deadline">In the cluster's time.</param>
internal sealed record Lease(long Id, long TtlSeconds, DateTimeOffset Deadline)
{
    /// <summary>
    /// The start of a lease from a file without times. Each member restores that file by itself, so none may use its clock. The first
    /// leader then renews the lease.
    /// </summary>
    public static readonly DateTimeOffset Unstarted = new(9000, 1, 1, 0, 0, 0, TimeSpan.Zero);

    /// <summary>The attached keys. <see cref="KeyEntry.IsInTree"/> may be out of date in these entries.</summary>
    public KeyIndex Keys { get; init; } = KeyIndex.Empty;

    /// <summary>A lease outlasts its deadline while there is no leader, and shortly after an election.</summary>
    public DateTimeOffset EndSeenAt(DateTimeOffset now) => Deadline > now ? Deadline : now;

    public Lease Attach(KeyEntry entry) => this with { Keys = Keys.With(entry) };
}

/// <summary>All leases, by their IDs and by their deadlines. It is immutable.</summary>
internal sealed class LeaseTable
{
    /// <summary>The approximate memory of a lease.</summary>
    private const int Overhead = 200;

    private readonly ImmutableSortedDictionary<long, Lease> _byId;
    private readonly ImmutableSortedSet<(long Ticks, long Id)> _byDeadline;

    private LeaseTable(ImmutableSortedDictionary<long, Lease> byId, ImmutableSortedSet<(long, long)> byDeadline) =>
        (_byId, _byDeadline) = (byId, byDeadline);

    public static LeaseTable Empty { get; } = new(ImmutableSortedDictionary<long, Lease>.Empty, []);

    public int Count => _byId.Count;

    public long Bytes => (long)Count * Overhead;

    /// <summary>The leases, the earliest deadline first.</summary>
    public IEnumerable<Lease> All => _byDeadline.Select(place => _byId[place.Id]);

    /// <summary>The leases that have the start <see cref="Lease.Unstarted"/>, even if the cluster's time has moved since.</summary>
    public IEnumerable<Lease> Unstarted =>
        _byDeadline.Reverse().TakeWhile(place => place.Ticks > Lease.Unstarted.AddYears(-1000).UtcTicks).Select(place => _byId[place.Id]);

    public Lease? Find(long id) => _byId.GetValueOrDefault(id);

    /// <summary>Adds the lease, or replaces the one with its ID.</summary>
    public LeaseTable With(Lease lease)
    {
        var before = Find(lease.Id);
        if (before?.Deadline == lease.Deadline)
        {
            return new(_byId.SetItem(lease.Id, lease), _byDeadline);
        }

        var others = before is null ? _byDeadline : _byDeadline.Remove(PlaceOf(before));
        return new(_byId.SetItem(lease.Id, lease), others.Add(PlaceOf(lease)));
    }

    public LeaseTable Without(Lease lease) => new(_byId.Remove(lease.Id), _byDeadline.Remove(PlaceOf(lease)));

    /// <summary>Follows a move of the cluster's time, so that each lease keeps its remaining time.</summary>
    public LeaseTable MovedBy(TimeSpan shift) =>
        All.Aggregate(Empty, (table, lease) => table.With(lease with { Deadline = lease.Deadline + shift }));

    /// <summary>Returns the leases that have ended.</summary>
    /// <param name="ledFor">
    /// How long the leader has led. Nobody could renew a lease before that, so its owner gets one more TTL. This has a limit, because
    /// repeated elections would otherwise keep a long lease for ever.
    /// </param>
    public IEnumerable<Lease> Due(DateTimeOffset now, TimeSpan ledFor)
    {
        const int LongestGraceSeconds = 30;
        return All.TakeWhile(lease => lease.Deadline <= now)
            .Where(lease => Math.Min(lease.TtlSeconds, LongestGraceSeconds) <= ledFor.TotalSeconds);
    }

    private static (long, long) PlaceOf(Lease lease) => (lease.Deadline.UtcTicks, lease.Id);
}
