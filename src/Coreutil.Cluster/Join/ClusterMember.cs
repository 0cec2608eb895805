using System.Net;
using System.Net.Sockets;
using Coreutil.Fleet.Hosts;

namespace Coreutil.Cluster.Join;

/// <summary>This machine as a member or a worker, with the ports that it opens for other machines and for machines that join.</summary>
public sealed record ClusterMember
{
    public const int DefaultPort = 2379;

    /// <summary>The highest possible port, because the next three ports are used too.</summary>
    public const int LastPort = IPEndPoint.MaxPort - 3;

    /// <summary>The name of the store's member.</summary>
    public required string Name { get; init; }

    /// <summary>The address where other members reach this machine.</summary>
    public required IPAddress Address { get; init; }

    /// <summary>The first of four ports: clients of the store, members of the store, machines that join, and fleet's API for other members.</summary>
    public int Port { get; init; } = DefaultPort;

    /// <summary>The socket over which root of this machine uses the store.</summary>
    public required Uri RootSocket { get; init; }

    public int PeerPort => Port + 1;

    public int JoinPort => Port + 2;

    public int ApiPort => Port + 3;

    /// <summary>The URL where other members reach this one.</summary>
    public string PeerUrl => $"https://{new IPEndPoint(Address, PeerPort)}";

    /// <summary>
    /// The address to listen on. Other machines may use an address that this machine does not have (NAT), so the member listens on all interfaces.
    /// </summary>
    public IPAddress Listener =>
        IPAddress.IsLoopback(Address) ? Address : Address.AddressFamily == AddressFamily.InterNetwork ? IPAddress.Any : IPAddress.IPv6Any;

    public Uri PeerListener => new($"https://{new IPEndPoint(Listener, PeerPort)}");

    /// <summary>
    /// The URL where other members read the status and journal of units, and restart them. This gives them no new rights, because the store already lets them
    /// run commands as root.
    /// </summary>
    public Uri ApiListener => new($"https://{new IPEndPoint(Listener, ApiPort)}");

    public Uri ApiUrl => new($"https://{new IPEndPoint(Address, ApiPort)}");

    /// <summary>Returns the machine of an entry of the roster. The name of its member is the ID.</summary>
    public static ClusterMember Of(Host host, Uri rootSocket) =>
        new() { Name = host.Id, Address = IPAddress.Parse(host.Address), Port = host.Port, RootSocket = rootSocket };

    public Host AsHost(string machineId, MachineKey key) => new(machineId, Address.ToString(), Port, key.Public);
}
