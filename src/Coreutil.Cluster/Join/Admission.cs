using System.Collections.Immutable;
using System.Net;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Tasks;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Releases;

namespace Coreutil.Cluster.Join;

/// <summary>Adds invited machines to etcd and to the roster. A repeated request of a machine gets the same answer.</summary>
internal sealed class Admission(ClusterPlace place, ClusterStore store, TimeProvider time)
{
    private readonly Turns _turns = new();
    private ImmutableHashSet<string> _members = [];
    private ImmutableHashSet<Host> _others = [];

    /// <summary>The names of the members are their machine IDs, so a copy of a member shows by its name.</summary>
    private bool AreNamesMachineIds => place.Applet == "setup";

    private MembersApi Members => store.Members!;

    /// <summary>Returns what a reusable token gives, or null if the secret is that of no valid one.</summary>
    public async Task<Offer?> FindReusableAsync(string secret, CancellationToken cancel)
    {
        string hash = WorkerToken.HashOf(secret);
        var tokens = (await store.Roster.ReadAsync(cancel)).TokensAt(time.GetUtcNow());
        return Array.Find(tokens, token => token.Hash == hash) is { } found
            ? new(IsWorker: true, place.Files.Etcd) { IsReusable = true, Grant = found.Grant }
            : null;
    }

    /// <param name="caller">The address that the request has come from.</param>
    /// <exception cref="JoinException">The machine may not join.</exception>
    public async Task<JoinReply> AdmitAsync(JoinRequest asked, Offer offer, IPAddress caller, CancellationToken cancel)
    {
        if (await store.Releases.FindObstacleAsync(asked.Host.Id, asked.Version ?? PreviousRelease.Version, cancel) is { } obstacle)
        {
            throw new JoinException(obstacle);
        }

        await SeeAsync(asked, offer, cancel);
        var protection = await place.ReadProtectionAsync(cancel);
        var cluster = place.Files;
        using var turn = await _turns.TakeAsync(cancel);
        var roster = await store.Roster.ReadAsync(cancel);
        var known = store.Members is null ? [] : await Members.ListAsync(cancel);
        if (offer.HasMember)
        {
            CheckMember(asked, known);
        }

        // The machine chooses only what describes it, and not its rights.
        var host = new Host(asked.Host.Id, asked.Host.Address, asked.Host.Port, asked.Host.Key, offer.IsWorker, Grant: offer.Grant);
        await CheckHostAsync(host, asked, roster, known, cancel);
        await AddressRule.CheckAsync(host, caller, roster, store.Roster, cancel);
        string[] exposed = AddressRule.CheckNetwork(host, roster, asked.Networks);
        Host[] others = [.. roster.Members.Where(other => other.Id != host.Id)];
        if (asked.IsTrial)
        {
            return new("", "", new(store.Paths.Root, host, roster.IsClosed, others), Describe(protection), offer.Etcd)
            {
                IsTrial = true,
                HasPrivatePorts = roster.PrivatePorts is { IsOn: true },
            };
        }

        var (memberId, initialCluster) = offer.HasMember ? await AddMemberAsync(asked, known, cancel) : (null, "");
        host = offer.IsWorker
            ? host with { SecretKeyId = store.FirstSecretKey.Id, EtcdCredentials = offer.Etcd?.DescribeCredentials() }
            : host with { MemberId = memberId };
        if (offer.IsReusable && roster.Hosts.GetValueOrDefault(host.Id) != host)
        {
            // Nobody watches such a join. The record comes first, so that no machine gets in without one.
            var join = new ClusterEvent(time.GetUtcNow(), Unit: "", host.Id, "join", $"token:{WorkerToken.IdOf(asked.Secret)}");
            await new ChangeRing(store.Keys, store.Paths).AddAsync(join, cancel);
        }

        if (exposed.Length > 0)
        {
            // The new machine may be a worker, so its word counts only for this join.
            await store.Roster.WriteAsync(roster.Networks.With(string.Join(',', exposed)), cancel);
        }

        await store.Roster.WriteAsync(host, cancel);
        await store.SharedKeys.ShareAsync(cancel);
        _others = offer.HasMember || offer.IsReusable ? _others : _others.Add(host);

        // With an external etcd, every machine may be a member, and none needs the others before it has read the roster.
        Host[] members = offer.Etcd is null ? others : [];
        string authority = offer.IsWorker ? ClusterCertificates.WithoutKey(cluster.Authority) : cluster.Authority;
        return new(authority, initialCluster, new(store.Paths.Root, host, roster.IsClosed, members), Describe(protection), offer.Etcd);
    }

    /// <summary>Returns the addresses of the admitted machines that do their work. A member then counts for the quorum.</summary>
    public async Task<List<string>> FindJoinedAsync(CancellationToken cancel)
    {
        var voters = _members.IsEmpty ? [] : await Members.ListVotersAsync(cancel);
        var started = voters.Where(known => HasStarted(known) && _members.Contains(known.IdText));
        List<string> joined = [.. started.Select(known => known.PeerHost)];
        foreach (var host in _others)
        {
            if (await store.Roster.IsRunningAsync(host.Id, cancel))
            {
                joined.Add(host.Address);
            }
        }

        return joined;
    }

    /// <summary>Removes the members with these peer URLs that have never started, and returns their URLs.</summary>
    public async Task<string[]> RemoveUnstartedAsync(string[] peerUrls, CancellationToken cancel)
    {
        var known = peerUrls.Length == 0 || store.Members is null ? [] : await Members.ListAsync(cancel);
        Member[] unstarted = [.. known.Where(other => !HasStarted(other) && other.PeerUrls.Any(peerUrls.Contains))];
        foreach (var other in unstarted)
        {
            await Members.RemoveAsync(other.IdText, cancel);
        }

        return [.. unstarted.Select(other => other.PeerUrls[0])];
    }

    private MemberView Describe(Protection protection) =>
        new(store.Own, time.GetUtcNow(), ProgramVersion.Current, protection, ClosedPorts: []);

    /// <summary>True if the member has started. A member publishes its name as soon as it has received the log.</summary>
    private static bool HasStarted(Member known) => known.Name.Length > 0;

    private void CheckMember(JoinRequest asked, ImmutableArray<Member> known)
    {
        var twin = known.FirstOrDefault(other => other.Name == asked.Name && !other.PeerUrls.Contains(asked.PeerUrl));
        if (AreNamesMachineIds && twin is not null)
        {
            throw Twin($"member {twin.IdText} at {twin.PeerUrls[0]}", twin.PeerHost);
        }

        if (known.FirstOrDefault(other => other.PeerUrls.Contains(asked.PeerUrl)) is { } self && HasStarted(self))
        {
            throw new JoinException(
                $"member {self.IdText} at {asked.PeerUrl} has run already; if its data is lost, "
                + $"run '{RemovalOf(self.PeerHost)}' on a member, and join again");
        }
    }

    /// <summary>A machine must not take over the ID or the key of another one, because it would get that one's units and secrets.</summary>
    private async Task CheckHostAsync(Host host, JoinRequest asked, Roster roster, ImmutableArray<Member> known, CancellationToken cancel)
    {
        bool isKeyTaken = roster.Hosts.Values.Any(other => other.Key == host.Key && other.Id != host.Id);
        if (!host.IsWellFormed || !MachineKey.IsPublic(host.Key) || isKeyTaken)
        {
            throw new JoinException("the new machine has sent an unusable ID, address or key: check its machine ID");
        }

        var earlier = roster.Hosts.GetValueOrDefault(host.Id);
        if (earlier is { State: HostState.Present } && earlier.Key == host.Key && earlier.IsWorker == host.IsWorker)
        {
            return;
        }

        if (earlier is { MemberId: null } && await IsSameMachineAsync(host, earlier, asked, cancel))
        {
            return;
        }

        // The member of the earlier machine may have been removed a moment ago, or may never have started.
        bool hasLeft = earlier is { IsRemoved: true }
            || (earlier?.MemberId is { } id && !known.Any(other => other.IdText == id && HasStarted(other)));
        if (!hasLeft && earlier is { MemberId: not null } && await IsSameMachineAsync(host, earlier, asked, cancel))
        {
            throw new JoinException($"this machine is still a member of the cluster: first run '{RemovalOf(host.Id)}' on another member");
        }

        if (!hasLeft && (earlier is not null || await store.Roster.IsRunningAsync(host.Id, cancel)))
        {
            throw Twin(earlier is null ? "a running machine" : $"the machine at {earlier.Address}", host.Id);
        }
    }

    /// <summary>A copy of the machine has its key too, but another address, and the original still runs.</summary>
    private async Task<bool> IsSameMachineAsync(Host host, Host earlier, JoinRequest asked, CancellationToken cancel) =>
        asked.Proof is { } proof && MachineKey.HasSigned(earlier.Key, asked.TextToSign(), proof)
        && (host.ApiUrl == earlier.ApiUrl || !await store.Roster.IsAtItsAddressAsync(host.Id, cancel));

    private JoinException Twin(string other, string name) => new(
        $"{other} has the same machine ID: give the new machine another /etc/machine-id and reboot it, "
        + $"or run '{RemovalOf(name)}' on a member if this is that machine");

    private string RemovalOf(string machine) => $"coreutil {place.Applet} remove {machine}";

    /// <summary>Adds the member, unless an earlier attempt has. Returns all members in the format of <c>--initial-cluster</c>.</summary>
    private async Task<(string? Id, string InitialCluster)> AddMemberAsync(
        JoinRequest asked, ImmutableArray<Member> known, CancellationToken cancel)
    {
        if (known.FirstOrDefault(other => other.PeerUrls.Contains(asked.PeerUrl)) is not { } self)
        {
            self = await Members.AddAsync([asked.PeerUrl], cancel);
            known = await Members.ListAsync(cancel);
        }

        _members = _members.Add(self.IdText);
        var entries = known.Select(other => $"{(other.Id == self.Id ? asked.Name : other.IdText)}={other.PeerUrls[0]}");
        return (self.IdText, string.Join(',', entries));
    }

    /// <summary>Checks that the new machine can be reached. It opens its port for the API only during the trial.</summary>
    private async Task SeeAsync(JoinRequest asked, Offer offer, CancellationToken cancel)
    {
        Uri[] peer = offer.HasMember ? [ReadPeerUrl(asked.PeerUrl)] : [];
        Uri[] api = asked is { IsTrial: true, Host.IsWellFormed: true } ? [new(asked.Host.ApiUrl)] : [];
        if (await HostProbe.FindClosedAsync([.. peer, .. api], cancel) is { Length: > 0 } closed)
        {
            throw new JoinException(
                $"{store.Own.Address} cannot connect to {string.Join(" and ", closed)}: "
                + "open this port on the new machine, or name another address of it with --address");
        }
    }

    private static Uri ReadPeerUrl(string peerUrl)
    {
        if (peerUrl.Length == 0)
        {
            throw new JoinException(
                "the new machine cannot listen on its port for members: stop the program on port 2380, or give a node another --port");
        }

        return Uri.TryCreate(peerUrl, UriKind.Absolute, out var url) && url.Scheme == Uri.UriSchemeHttps
            ? url
            : throw new JoinException($"{peerUrl} is not an https URL");
    }
}
