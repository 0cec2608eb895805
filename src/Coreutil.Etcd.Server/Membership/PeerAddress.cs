using Coreutil.Etcd.Server.Settings;
using Coreutil.Raft;
using Microsoft.Extensions.Logging;

namespace Coreutil.Etcd.Server.Membership;

/// <summary>Compares the peer URLs in the flags with those in the data. The other members use only the latter.</summary>
internal static partial class PeerAddress
{
    /// <summary>Warns about a difference. With <c>--force-new-cluster</c> the member is alone, and takes the URLs of the flag.</summary>
    /// <exception cref="EtcdStartException">The new URLs cannot be written.</exception>
    public static async Task CheckAsync(LocalMember member, EtcdConfig config, ILogger log, CancellationToken cancel)
    {
        // Only the first start needs the flag, so its default says nothing about the member's address.
        bool isDefault = config.InitialAdvertisePeerUrls.SequenceEqual(new EtcdConfig().InitialAdvertisePeerUrls);
        var stored = member.All.FirstOrDefault(known => known.Id == member.Self.Id);
        if (isDefault || stored is null || config.InitialAdvertisePeerUrls.ToHashSet().SetEquals(stored.PeerUrls.Select(Parse)))
        {
            return;
        }

        var (old, wanted) = (string.Join(',', stored.PeerUrls), string.Join(',', member.Self.PeerUrls));
        if (!config.ForcesNewCluster)
        {
            LogDiffers(log, wanted, old, member.Self.IdText);
            return;
        }

        var result = await member.Store.ProposeAsync(MembershipChangeKind.Update, member.Self, cancel);
        if (result.Outcome.Refusal is { } refusal)
        {
            throw new EtcdStartException($"cannot change the peer URLs from {old} to {wanted}: {refusal.Cause}");
        }
    }

    private static Uri Parse(string url) => new(url, UriKind.RelativeOrAbsolute);

    [LoggerMessage(
        EventId = 14, Level = LogLevel.Warning,
        Message = "etcdserver: --initial-advertise-peer-urls is {Wanted}, but by this member's data the cluster reaches it at {Stored}. "
            + "If the member has moved, run 'etcdctl member update {Id} {Wanted}' at a healthy member")]
    private static partial void LogDiffers(ILogger logger, string wanted, string stored, string id);
}
