using System.Net;
using System.Net.Sockets;
using System.Text.Json.Serialization;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Hosts;

/// <summary>The cluster's setting of <c>--private-ports</c>.</summary>
/// <param name="Allowed">The networks that reach the ports beside the machines, with commas between them.</param>
public sealed record PrivatePorts(bool IsOn, string Allowed)
{
    public static PrivatePorts Off { get; } = new(IsOn: false, "");

    public static PrivatePorts On { get; } = new(IsOn: true, "");

    [JsonIgnore]
    public IEnumerable<IPNetwork> Networks => Allowed.Split(',').Select(ParseNetwork).OfType<IPNetwork>();

    /// <summary>What a machine publishes when its kernel has this setting. Null if the ports are open.</summary>
    [JsonIgnore]
    public string? Mark => IsOn ? UnitText.HashOf(Allowed)[..8] : null;

    /// <summary>Reads an address or a network. Returns null for forms that hide a mistake, such as 10.1 or 10.0.0.5/8.</summary>
    public static IPNetwork? ParseNetwork(string text)
    {
        string[] parts = text.Split('/', 2);
        if (!IPAddress.TryParse(parts[0], out var address) || address.IsIPv4MappedToIPv6 || text.AsSpan().ContainsAny('%', '['))
        {
            return null;
        }

        bool isV4 = address.AddressFamily == AddressFamily.InterNetwork;
        if (isV4 && $"{address}" != parts[0])
        {
            return null;
        }

        if (parts.Length == 1)
        {
            return new(address, isV4 ? 32 : 128);
        }

        return IPNetwork.TryParse(text, out var network) && network.BaseAddress.Equals(address) ? network : null;
    }

    public bool Allows(string address) => IPAddress.TryParse(address, out var ip) && Networks.Any(network => network.Contains(ip));

    public override string ToString() => this switch
    {
        { IsOn: false } => "the ports of Port= are open to the network",
        { Allowed: "" } => "the ports of Port= are open only to the cluster",
        _ => $"the ports of Port= are open only to the cluster and to {Allowed}",
    };
}
