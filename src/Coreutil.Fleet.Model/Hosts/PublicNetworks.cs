using System.Net;
using Coreutil.Core.Net;

namespace Coreutil.Fleet.Hosts;

/// <summary>
/// The public networks that <c>--network</c> has named. An ingress passes requests to other machines in plain text, so only a cluster's
/// owner may decide that they cross such a network.
/// </summary>
/// <param name="Named">Networks and addresses, with commas between them.</param>
public sealed record PublicNetworks(string Named)
{
    public const string Harm = "visitors' requests cross the network between the machines in plain text";

    public static PublicNetworks None { get; } = new("");

    private IEnumerable<IPNetwork> Networks => Named.Split(',').Select(PrivatePorts.ParseNetwork).OfType<IPNetwork>();

    /// <summary>Returns the value of <c>--network</c> that names these addresses: the narrowest network of each family.</summary>
    public static string Around(IEnumerable<string> addresses) =>
        string.Join(',', addresses.Select(IPAddress.Parse).GroupBy(address => address.AddressFamily).Select(same => Around([.. same])));

    public PublicNetworks With(string? more) =>
        new(string.Join(',', $"{Named},{more}".Split(',', StringSplitOptions.RemoveEmptyEntries).Distinct()));

    /// <summary>Returns the public addresses that nobody has named. Machines that share one address send nothing over a network.</summary>
    /// <param name="addresses">Those of all machines.</param>
    public string[] FindUnnamed(IEnumerable<string> addresses)
    {
        string[] all = [.. addresses.Distinct()];
        var open = all.Where(PublicAddress.Is).Where(address => !Networks.Any(network => network.Contains(IPAddress.Parse(address))));
        return all.Length > 1 ? [.. open] : [];
    }

    private static IPNetwork Around(IPAddress[] addresses)
    {
        byte[] first = addresses[0].GetAddressBytes();
        for (int length = first.Length * 8; ; length--)
        {
            var network = new IPNetwork(new(first), length);
            if (addresses.All(network.Contains))
            {
                return network;
            }

            first[(length - 1) / 8] &= (byte)~(0x80 >> ((length - 1) % 8));
        }
    }
}
