using Coreutil.Cluster.Join;
using Coreutil.Etcd.Server;
using Coreutil.Etcd.Server.Settings;

namespace Coreutil.Cluster.Entry;

internal enum EntryWay
{
    Begin,
    Join,
    Continue,
    Refuse,
}

internal sealed record EntryDecision(EntryWay Way, string? Refusal = null);

/// <summary>What a machine has of a cluster, and what its user asks for.</summary>
/// <param name="StoreDirectory">The data directory of its etcd.</param>
/// <param name="Root">The directory without which it would be a new machine.</param>
internal sealed record EntryFacts(string StoreDirectory, string Root)
{
    /// <summary>A member of etcd has run here.</summary>
    public bool HasData { get; init; }

    /// <summary>Other machines may know this one.</summary>
    public bool Belongs { get; init; }

    /// <summary>The machine is a worker, or has an external etcd.</summary>
    public bool NeedsNoData { get; init; }

    public Stage Stage { get; init; }

    public bool AsksToJoin { get; init; }

    /// <summary>The given token has admitted this machine before.</summary>
    public bool HasUsedToken { get; init; }

    public bool IsForced { get; init; }

    /// <inheritdoc cref="ClusterDirectory.NeedsNewKey"/>
    public bool NeedsNewKey { get; init; }

    /// <summary>The data that a forced join has moved aside, or null.</summary>
    public string? KeptData { get; init; }

    public static EntryFacts Read(ClusterDirectory cluster, EtcdConfig store, string machineId, JoinTarget? join, bool isForced) =>
        new(store.DataDirectory, Path.GetDirectoryName(cluster.Location)!)
        {
            HasData = EtcdServer.HasRunIn(store),
            Belongs = cluster.JoinedCluster is not null,
            NeedsNoData = cluster.JoinedCluster is "",
            Stage = cluster.Stage,
            AsksToJoin = join is not null,
            HasUsedToken = join is not null && cluster.HasJoinedWith(join.Token),
            IsForced = isForced,
            NeedsNewKey = cluster.NeedsNewKey(machineId),
            KeptData = EarlierData.FindAside(Path.Combine(store.DataDirectory, "member")),
        };
}

/// <summary>Decides whether a machine begins, joins or continues a cluster. It refuses each way that could split one.</summary>
internal static class EntryRule
{
    public static EntryDecision Decide(EntryFacts facts)
    {
        if (facts.Stage == Stage.Left && facts is not { AsksToJoin: true, IsForced: true })
        {
            return Refuse("this machine has left its cluster: to join one, add --force to the line with --join");
        }

        if (facts.Stage == Stage.Joining)
        {
            return facts.AsksToJoin ? new(EntryWay.Join) : Refuse("a join of this machine was interrupted: run its line with --join again");
        }

        bool canRun = facts.HasData || facts.NeedsNoData;
        bool isRepeated = facts.HasUsedToken && canRun && facts is not { NeedsNewKey: true, IsForced: true };
        if (facts.AsksToJoin && !isRepeated)
        {
            const string Advice = "to join anew, add --force, which stops its units and moves that data aside; "
                + "to keep the data, leave out --join";
            return facts.HasData && !facts.IsForced
                ? Refuse($"this machine already has the data of a cluster: {Advice}")
                : new(EntryWay.Join);
        }

        if (canRun || facts.Stage == Stage.Admitted)
        {
            return new(EntryWay.Continue);
        }

        if (!facts.Belongs)
        {
            return new(EntryWay.Begin);
        }

        string kept = facts.KeptData is null ? "" : $" (a join has moved earlier data to {facts.KeptData})";
        return Refuse(
            $"this machine belongs to a cluster, but {facts.StoreDirectory} has no data{kept}: join again with --join, restore a backup, "
            + $"or move {facts.Root} away to begin a new cluster");
    }

    private static EntryDecision Refuse(string reason) => new(EntryWay.Refuse, reason);
}
