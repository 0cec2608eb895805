using System.Collections.Immutable;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.Membership;
using Coreutil.Etcd.Server.Peers;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Startup;

/// <summary>The identity of a new member, and the members of its cluster.</summary>
/// <param name="IsJoining">The cluster is already running. The new member takes the member list from the cluster's log.</param>
internal sealed record BootstrapPlan(MemberIdentity Identity, ImmutableArray<Member> Members, bool IsJoining)
{
    /// <summary>The identical log with which all members of a new cluster begin.</summary>
    public (HardState State, ImmutableArray<Entry> Entries) FirstLog => Bootstrap.Of(
        [.. Members.Select(member => new MembershipRecord(default, MembershipChangeKind.AddVoter, member.Id, member.PeerUrls).ToChange())]);
}

/// <summary>Makes the plan from the settings, and from the answers of members that are already running (etcd.md §5).</summary>
internal static class ClusterBootstrap
{
    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(1);

    /// <summary>A joining member cannot start without an answer, so it also waits for a busy peer.</summary>
    private static readonly TimeSpan _patienceToJoin = TimeSpan.FromSeconds(5);

    /// <exception cref="EtcdStartException">The settings are refused. The message is upstream etcd's.</exception>
    public static async Task<BootstrapPlan> PlanAsync(EtcdConfig config, CancellationToken cancel)
    {
        InitialCluster cluster;
        try
        {
            cluster = config.InitialCluster.Length > 0
                ? InitialCluster.Parse(config.InitialCluster)
                : InitialCluster.Of(config.Name, config.InitialAdvertisePeerUrls.Select(url => url.OriginalString.TrimEnd('/')));
        }
        catch (FormatException malformed)
        {
            throw new EtcdStartException($"error setting up initial cluster: {malformed.Message}", malformed);
        }

        if (BootstrapRules.Refuse(config, cluster) is { } refusal)
        {
            throw new EtcdStartException(refusal);
        }

        var members = cluster.Members(config.InitialClusterToken);
        var self = members.Single(member => member.Name == config.Name);
        var otherUrls = members.Where(member => member != self).SelectMany(member => member.PeerUrls);
        using var remote = new RemotePeers(config.PeerTls, config.JoinsExistingCluster ? _patienceToJoin : _patience);
        var (running, failure) = await remote.FindAsync(
            otherUrls, cancel, answer => !config.JoinsExistingCluster || BootstrapRules.Match(members, answer.Members).Refusal is null);
        if (config.JoinsExistingCluster)
        {
            return Join(config, members, running, failure);
        }

        return running?.Members.Any(known => known.Id == self.Id && !known.ClientUrls.IsEmpty) == true
            ? throw HasBeenBootstrapped(self)
            : new BootstrapPlan(new MemberIdentity(self.Id, MemberIdentity.ClusterId(members.Select(member => member.Id))), members, IsJoining: false);
    }

    private static BootstrapPlan Join(EtcdConfig config, ImmutableArray<Member> configured, RemoteCluster? running, string failure)
    {
        if (running is null)
        {
            throw NoPlace(
                $"cannot fetch cluster info from peer urls: could not retrieve cluster information from the given urls ({failure})");
        }

        if (running.IsOriginal)
        {
            throw new EtcdStartException(
                "incompatible with current running cluster: its members are upstream etcds, and a cluster cannot mix them with coreutil's etcd; see etcd(1) for moving the keys");
        }

        var (matched, mismatch) = BootstrapRules.Match(configured, running.Members);
        if (mismatch is not null)
        {
            string known = string.Join(',', running.Members.SelectMany(member => member.PeerUrls));
            throw NoPlace($"error validating peerURLs {known}: {mismatch}");
        }

        var self = matched.Single(member => member.Name == config.Name);
        // Upstream etcd lets a member return under its old id with an empty disk. It is refused here, because it has lost entries that it had acknowledged.
        return self.ClientUrls.IsEmpty
            ? new BootstrapPlan(new MemberIdentity(self.Id, running.ClusterId), running.Members, IsJoining: true)
            : throw HasBeenBootstrapped(self);
    }

    private static EtcdStartException HasBeenBootstrapped(Member self) => NoPlace(
        $"member {self.IdText} has already been bootstrapped, but its data directory is missing; "
        + "if the data is lost, remove the member from the cluster and add it again");

    private static EtcdStartException NoPlace(string message) => new(message) { HasNoPlace = true };
}
