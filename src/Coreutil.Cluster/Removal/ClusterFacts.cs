using System.Collections.Immutable;
using Coreutil.Cluster.Join;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Client.Health;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Requests;

namespace Coreutil.Cluster.Removal;

/// <summary>The three lists in which a machine may be.</summary>
/// <param name="Members">Empty with an external etcd.</param>
public sealed record ClusterFacts(Roster Roster, RegistrySnapshot Registry, ImmutableArray<CheckedMember> Members)
{
    /// <summary>Returns every machine once, also one that only etcd knows.</summary>
    public IEnumerable<ListedMachine> Machines
    {
        get
        {
            var memberOf = Members.Select(one => (Id: MachineOf(one.Member), Checked: one)).DistinctBy(one => one.Id).ToDictionary();
            var ids = Roster.Hosts.Keys.Union(memberOf.Keys).Union(Registry.Machines.Keys).Union(Registry.LostMachines);
            return ids.Select(id => Describe(id, memberOf.GetValueOrDefault(id)));
        }
    }

    public EtcdHealth Etcd => EtcdHealth.Of(Members.Select(member => MemberRow.Of(member, MachineOf(member.Member))));

    /// <exception cref="JoinException">The store has no quorum.</exception>
    public static async Task<ClusterFacts> ReadAsync(ClusterStore store, string applet, CancellationToken cancel)
    {
        try
        {
            await store.RefuseIfRemovedAsync(cancel);
            using var registry = store.OpenRegistry();
            var roster = await store.Roster.ReadAsync(cancel);
            var members = store.Members is null ? [] : await new ClusterHealth(store.Http).CheckAsync(cancel);
            return new(roster, await registry.ReadAsync(cancel), members);
        }
        catch (EtcdUnavailableException refused) when (refused.Divergence is { } divergence)
        {
            throw new JoinException(divergence, refused);
        }
        catch (EtcdUnavailableException silent) when (store.Members is not null)
        {
            throw new JoinException(
                $"etcd is down or has no quorum ({silent.Errors.FirstOrDefault()}): start the missing members, "
                + $"or run 'coreutil {applet} restore' if most of them are lost for good",
                silent);
        }
    }

    /// <summary>The packaged etcd has the machine's ID as its name. A member without a known machine goes by its own ID.</summary>
    private string MachineOf(Member member) =>
        Roster.Hosts.Values.FirstOrDefault(host => host.MemberId == member.IdText)?.Id
        ?? Registry.MemberMachines.GetValueOrDefault(member.IdText)
        ?? (Registry.Machines.ContainsKey(member.Name) || Registry.Absent.ContainsKey(member.Name) ? member.Name : member.IdText);

    private ListedMachine Describe(string id, CheckedMember? member)
    {
        var host = Roster.Hosts.GetValueOrDefault(id);
        var (address, name) = Registry.HostOf(id);
        var presence =
            Registry.Machines.ContainsKey(id) ? Presence.Present : Registry.LostMachines.Contains(id) ? Presence.Lost : Presence.Away;
        name = name.Length > 0 ? name : host?.Name ?? "";
        return new(new(id, host?.Address ?? member?.Member.PeerHost ?? address, name, presence), host, member)
        {
            Running = Registry.Machines.GetValueOrDefault(id),
        };
    }
}

/// <param name="Host">Null if the machine has registered no key.</param>
/// <param name="Member">Null if it has no member of the built-in etcd.</param>
public sealed record ListedMachine(KnownMachine Known, Host? Host, CheckedMember? Member)
{
    /// <summary>What its fleetd has registered, or null.</summary>
    public MachineState? Running { get; init; }

    public string Id => Known.Id;

    public string Label => Known.Name.Length > 0 ? $"{Known.Name} ({Known.Address})" : Known.Address.Length > 0 ? Known.Address : Id;
}
