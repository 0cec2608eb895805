using System.Globalization;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.V3;

namespace Coreutil.Etcd.Server.V2;

/// <summary>The whole store at one index. Readers need no locks, because the writer never changes a view.</summary>
internal sealed record StoreView(StoreNode Keys, StoreNode Cluster, StoreNode Auth, ulong Index)
{
    private const string TimeShiftName = "time_shift";

    public static StoreView Empty { get; } = new(StoreNode.Root, StoreNode.Root, StoreNode.Root, 0);

    /// <summary>Null until the v3 API is switched on.</summary>
    public V3View? V3 { get; init; }

    /// <summary>The sum of all moves of the cluster's time. It is stored in the cluster space, beside the members.</summary>
    public TimeSpan TimeShift => Cluster.Find([TimeShiftName])?.Value is { } ticks ? new(long.Parse(ticks, CultureInfo.InvariantCulture)) : TimeSpan.Zero;

    /// <summary>The approximate memory of the store.</summary>
    public long Bytes => Keys.Bytes + Cluster.Bytes + Auth.Bytes + (V3?.Bytes ?? 0);

    /// <summary>The highest possible index of an event of this key or below it. If the key does not exist, the nearest existing directory gives it.</summary>
    public ulong LastChangeOf(KeyPath path)
    {
        var node = Keys;
        foreach (string name in path.Components)
        {
            if (node.Children?.Find(name) is not { } child)
            {
                break;
            }

            node = child;
        }

        return node.ChangedIndex;
    }

    public StoreNode Root(StoreSpace space) => space switch
    {
        StoreSpace.Keys => Keys,
        StoreSpace.Cluster => Cluster,
        StoreSpace.Auth => Auth,
        _ => throw new InvalidOperationException($"unknown space {space}"),
    };

    public StoreView WithRoot(StoreSpace space, StoreNode root, ulong index) => space switch
    {
        StoreSpace.Keys => this with { Keys = root, Index = index },
        StoreSpace.Cluster => this with { Cluster = root, Index = index },
        StoreSpace.Auth => this with { Auth = root, Index = index },
        _ => throw new InvalidOperationException($"unknown space {space}"),
    };

    public StoreView WithTimeShift(TimeSpan shift) =>
        this with { Cluster = Cluster.With([TimeShiftName], StoreNode.File(shift.Ticks.ToString(CultureInfo.InvariantCulture), Index, deadline: null)) };

    /// <summary>The node, or an error: 104 with the file that is in the way, 100 with the first missing component (etcd.md §1.5).</summary>
    public (StoreNode? Node, EtcdError? Refusal) Find(StoreSpace space, KeyPath path)
    {
        var node = Root(space);
        for (int depth = 0; depth < path.Length; depth++)
        {
            if (node.Children is null)
            {
                return (null, new EtcdError(EtcdErrorCode.NotDirectory, path.Prefix(depth), Index));
            }

            node = node.Children.Find(path.Components[depth]);
            if (node is null)
            {
                return (null, new EtcdError(EtcdErrorCode.KeyNotFound, path.Prefix(depth + 1), Index));
            }
        }

        return (node, null);
    }

    /// <summary>A node without its children, as events show it.</summary>
    /// <param name="leases">A file with a lease shows the time that is left of it as its TTL.</param>
    public static KeyNode Describe(string key, StoreNode node, DateTimeOffset now, LeaseTable? leases = null) =>
        Describe(key, node, now, ExpirationOf(node, now, leases));

    public static DateTimeOffset? ExpirationOf(StoreNode node, DateTimeOffset now, LeaseTable? leases) =>
        node.Lease == 0 ? node.Deadline : leases?.Find(node.Lease)?.EndSeenAt(now);

    public static KeyNode Describe(string key, StoreNode node, DateTimeOffset now, DateTimeOffset? expiration) => new()
    {
        Key = key == "/" ? "" : key,
        Content = node.IsDirectory ? default(ByteText?) : node.Content,
        IsDirectory = node.IsDirectory,
        Expiration = expiration,
        TtlSeconds = expiration is { } deadline ? SecondsLeft(deadline - now) : 0,
        ModifiedIndex = node.ModifiedIndex,
        CreatedIndex = node.CreatedIndex,
    };

    /// <summary>Rounds the remaining time up, and overdue times towards zero (etcd.md §1.8).</summary>
    private static long SecondsLeft(TimeSpan left)
    {
        long seconds = left.Ticks / TimeSpan.TicksPerSecond;
        return left.Ticks % TimeSpan.TicksPerSecond > 0 ? seconds + 1 : seconds;
    }
}
