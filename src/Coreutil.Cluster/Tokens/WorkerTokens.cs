using System.Net;
using Coreutil.Cluster.Join;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Releases;

namespace Coreutil.Cluster.Tokens;

/// <param name="Addresses">The value for <c>--join</c>.</param>
public sealed record CreatedToken(WorkerToken Stored, JoinToken Token, string Addresses);

/// <summary>Creates, lists and revokes the tokens that admit any number of workers.</summary>
public sealed class WorkerTokens(ClusterPlace place, ClusterStore store, TimeProvider time)
{
    /// <summary>Each member makes the token longer by its fingerprint.</summary>
    private const int MostMembers = 3;

    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(100);

    /// <summary>Returns when this member serves the token.</summary>
    /// <param name="allowsRoot">The user knows that a worker of an external etcd can become root.</param>
    /// <exception cref="JoinException">No token was created.</exception>
    public async Task<CreatedToken> CreateAsync(TimeSpan life, WorkerGrant grant, bool allowsRoot, CancellationToken cancel)
    {
        if (place.Files.Etcd is not null && !allowsRoot)
        {
            throw new JoinException(
                "with an external etcd, the holder of this token gets a member's credentials for it, and can become root on all machines: "
                + "add --allow-root, or invite each worker");
        }

        await DemandUpgradedMembersAsync(cancel);

        // A node registers its key just after its start. The check names a member that never does.
        await UntilAsync(async () => (await store.Roster.ReadAsync(cancel)).Hosts.ContainsKey(store.Own.Id), cancel);
        await InvitationCheck.JudgeAsync(place.Files, store, new(IsWorker: true), machines: 1, place.Applet, cancel);
        var others = (await store.Roster.ReadAsync(cancel)).Members.Where(member => member.Key != store.Own.Key);
        Host[] members = [.. others.Prepend(store.Own).Take(MostMembers)];
        var token = new JoinToken(string.Concat(members.Select(member => member.Fingerprint)), JoinToken.MakeSecret());
        var expiry = DateTimeOffset.FromUnixTimeSeconds((time.GetUtcNow() + life).ToUnixTimeSeconds());
        var stored = new WorkerToken(WorkerToken.HashOf(token.Secret), expiry, [.. members.Select(member => member.Id)], grant);
        await store.Roster.AddAsync(stored, life, cancel);
        if (!await IsServedAsync(cancel))
        {
            await store.Roster.RevokeAsync(stored, cancel);
            throw new JoinException(
                $"no token was created, because fleetd does not open {JoinPortOf(store.Own)}: see its log, or restart it after an upgrade");
        }

        return new(stored, token, string.Join(',', members.Select(JoinPortOf)));
    }

    /// <exception cref="JoinException">No valid token has this ID.</exception>
    public async Task RevokeAsync(string id, CancellationToken cancel)
    {
        var token = Array.Find((await store.Roster.ReadAsync(cancel)).TokensAt(time.GetUtcNow()), token => token.Id == id)
            ?? throw new JoinException($"no valid token has this ID: see 'coreutil {place.Applet} token list'");
        await store.Roster.RevokeAsync(token, cancel);
    }

    private async Task DemandUpgradedMembersAsync(CancellationToken cancel)
    {
        var members = (await store.Roster.ReadAsync(cancel)).Members.Select(member => member.Id).ToHashSet();
        var machines = await store.Releases.ReadMachinesAsync(cancel);
        if (machines.FirstOrDefault(one => members.Contains(one.Id) && PreviousRelease.IgnoresGrants(one.CoreutilVersion)) is { } old)
        {
            throw new JoinException(
                $"{old.PublicIp} runs coreutil {old.CoreutilVersion}, which would give the token's workers any secret: "
                + "upgrade all members first, or invite each worker");
        }
    }

    private IPEndPoint JoinPortOf(Host host)
    {
        var member = ClusterMember.Of(host, place.StoreSocket);
        return new(member.Address, member.JoinPort);
    }

    private Task<bool> IsServedAsync(CancellationToken cancel)
    {
        // The address of a router may not lead back here.
        var own = ClusterMember.Of(store.Own, place.StoreSocket);
        var loopback = own.Listener.Equals(IPAddress.IPv6Any) ? IPAddress.IPv6Loopback : IPAddress.Loopback;
        var port = new Uri($"https://{new IPEndPoint(IPAddress.IsLoopback(own.Address) ? own.Address : loopback, own.JoinPort)}");
        return UntilAsync(async () => await HostProbe.AskAsync(port, cancel) == PortState.Open, cancel);
    }

    /// <summary>Returns false if the time is over.</summary>
    private async Task<bool> UntilAsync(Func<Task<bool>> isReached, CancellationToken cancel)
    {
        for (long begun = time.GetTimestamp(); time.GetElapsedTime(begun) < _patience; await Task.Delay(_pause, time, cancel))
        {
            if (await isReached())
            {
                return true;
            }
        }

        return false;
    }
}
