using System.Net;
using Coreutil.Core.Net;
using Coreutil.Fleet.Hosts;

namespace Coreutil.Cluster.Join;

/// <summary>Decides whether a machine may take an address. Others connect to it, so it must lead to no other machine.</summary>
internal static class AddressRule
{
    /// <summary>Returns the refusal, or null.</summary>
    /// <param name="caller">The address that the request has come from.</param>
    /// <param name="running">The other machines that run at the wanted address, with any port.</param>
    public static string? Refuse(Host wanted, IPAddress caller, Host[] running)
    {
        var address = IPAddress.Parse(wanted.Address).Unmap();
        bool isOnThisHost = IPAddress.IsLoopback(caller.Unmap());
        bool leadsToEveryHost = IPAddress.IsLoopback(address) || address.Equals(IPAddress.Any) || address.Equals(IPAddress.IPv6Any);
        if (leadsToEveryHost && !isOnThisHost)
        {
            return $"other machines cannot reach this one at {address}: name another address of it with --address";
        }

        // Nodes with different ports may share a host.
        bool mayShare = isOnThisHost || caller.Unmap().Equals(address);
        return running.FirstOrDefault(other => other.Port == wanted.Port || !mayShare) is { } owner
            ? $"{address} is the address of the running machine {owner.Id}: name another one with --address, or remove that machine"
            : null;
    }

    /// <summary>Returns the public addresses of a join that only the new machine has named.</summary>
    /// <param name="given">The new machine's <c>--network</c>.</param>
    /// <exception cref="JoinException">Nobody has named one of them.</exception>
    public static string[] CheckNetwork(Host joining, Roster roster, string? given)
    {
        var others = roster.Hosts.Values.Where(other => other.Id != joining.Id && !other.IsRemoved);
        string[] addresses = [joining.Address, .. others.Select(other => other.Address)];
        string[] exposed = roster.Networks.FindUnnamed(addresses);
        if (roster.Networks.With(given).FindUnnamed(addresses) is [_, ..] unnamed)
        {
            throw new JoinException($"{OpenChoices.DescribePublic(unnamed)}: give each machine its --address in a private network, "
                + $"or add --network {PublicNetworks.Around(exposed)} if you mean it");
        }

        return exposed;
    }

    /// <exception cref="JoinException">The machine may not take the address.</exception>
    public static async Task CheckAsync(Host wanted, IPAddress caller, Roster roster, RosterStore store, CancellationToken cancel)
    {
        var address = IPAddress.Parse(wanted.Address).Unmap();
        var running = new List<Host>();
        foreach (var other in roster.Hosts.Values.Where(other => other.Id != wanted.Id && !other.IsRemoved))
        {
            if (IPAddress.Parse(other.Address).Unmap().Equals(address) && await store.IsAtItsAddressAsync(other.Id, cancel))
            {
                running.Add(other);
            }
        }

        if (Refuse(wanted, caller, [.. running]) is { } refusal)
        {
            throw new JoinException(refusal);
        }
    }
}
