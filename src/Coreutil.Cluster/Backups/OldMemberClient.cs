using System.Net;
using Coreutil.Cluster.Join;
using Coreutil.Etcd.Client;

namespace Coreutil.Cluster.Backups;

/// <summary>A member of the cluster that a restore has replaced.</summary>
/// <param name="Id">Its ID in etcd. A machine that has joined again has another one.</param>
internal sealed record OldMember(string Id, string PeerUrl)
{
    public static IEnumerable<OldMember> Of(IEnumerable<Etcd.Api.Member> members) =>
        members.SelectMany(member => member.PeerUrls.Select(url => new OldMember(member.IdText, url)));
}

internal enum OldAnswer
{
    /// <summary>No etcd with a certificate of our authority answers.</summary>
    None,

    /// <summary>Such an etcd answers, and accepts none of our keys.</summary>
    Refused,

    No,
    Yes,
}

/// <summary>Calls the peer port of old members. It shows them the keys of their own cluster, because they do not know a new one.</summary>
/// <param name="trustedFile">The certificate of the authority, which a restore does not change.</param>
/// <param name="keyFiles">Certificates with their keys.</param>
internal sealed class OldMemberClient(string trustedFile, string[] keyFiles)
{
    public Task<OldAnswer> HasQuorumAsync(OldMember member, CancellationToken cancel) =>
        AskAsync(member, http => HasQuorumAsync(http, cancel), cancel);

    public static async Task<bool> HasQuorumAsync(EtcdHttpClient http, CancellationToken cancel)
    {
        try
        {
            return (await http.SendAsync(new(HttpMethod.Get, "/v2/keys/_coreutil?quorum=true"), cancel)).Status
                is (int)HttpStatusCode.OK or (int)HttpStatusCode.NotFound;
        }
        catch (EtcdUnavailableException)
        {
            return false;
        }
    }

    /// <summary>Tells the member to end for good. Another one at its address ignores this, because the request names the ID.</summary>
    /// <param name="onPeers">Receives the members that it knows. Some may have joined after the backup.</param>
    public Task<OldAnswer> DismissAsync(OldMember member, Action<IEnumerable<OldMember>> onPeers, CancellationToken cancel) =>
        AskAsync(member, async http =>
        {
            var peers = await new MembersApi(http).ListAsync(cancel);
            bool isDismissed = (await http.SendAsync(new(HttpMethod.Post, $"/coreutil/dismiss/{member.Id}"), cancel)).IsSuccess;
            onPeers(isDismissed ? OldMember.Of(peers) : []);
            return isDismissed;
        }, cancel);

    private async Task<OldAnswer> AskAsync(OldMember member, Func<EtcdHttpClient, Task<bool>> ask, CancellationToken cancel)
    {
        var url = new Uri(member.PeerUrl);
        if (url.Scheme != Uri.UriSchemeHttps || await HostProbe.AskAsync(url, cancel) != PortState.Open)
        {
            return OldAnswer.None;
        }

        // A member ends the handshake with a key that it does not know, but has shown its own certificate by then.
        bool isOfOurAuthority = false;
        foreach (string keyFile in keyFiles)
        {
            using var http = new EtcdHttpClient(new()
            {
                Endpoints = [url],
                CaFile = trustedFile,
                CertFile = keyFile,
                KeyFile = keyFile,
                Servers = new(key =>
                {
                    isOfOurAuthority = key.Refusal is null;
                    return key.Refusal;
                }),
            });
            try
            {
                if ((await http.SendAsync(new(HttpMethod.Get, "/version"), cancel)).IsSuccess)
                {
                    return await ask(http) ? OldAnswer.Yes : OldAnswer.No;
                }
            }
            catch (Exception failure) when (ClusterStore.IsFailure(failure))
            {
                // The next key may be accepted.
            }
        }

        // A member that has ended meanwhile has broken the connection too, but has refused nothing.
        bool hasRefused = isOfOurAuthority && await HostProbe.AskAsync(url, cancel) == PortState.Open;
        return hasRefused ? OldAnswer.Refused : OldAnswer.None;
    }
}
