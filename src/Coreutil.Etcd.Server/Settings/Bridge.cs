using System.IO.Enumeration;
using System.Net;
using System.Net.Sockets;
using Coreutil.Core.Net;

namespace Coreutil.Etcd.Server.Settings;

/// <summary>A network interface of <c>--listen-bridges</c>, with an address at which its containers reach etcd.</summary>
/// <param name="Index">The kernel's number of the interface. A bridge that is created again has another one.</param>
public sealed record Bridge(string Name, int Index, IPAddress Address)
{
    public const int Port = 4001;
    public const string FormOfNames = "names of bridges, such as docker0 or docker0,br-*";
    private const int LongestName = 15;

    public IPEndPoint EndPoint => new(Address, Port);

    public static bool IsPattern(string text) =>
        text.Length is > 0 and <= LongestName && char.IsAsciiLetter(text[0])
        && text.All(letter => char.IsAsciiLetterOrDigit(letter) || letter is '-' or '_' or '.' or '*');

    /// <summary>Returns the present interfaces that match, once for each of their IPv4 addresses.</summary>
    public static Bridge[] Find(IReadOnlyCollection<string> patterns) =>
    [
        .. from network in NetworkInterfaces.List()
           where patterns.Any(pattern => FileSystemName.MatchesSimpleExpression(pattern, network.Name, ignoreCase: false))
           let properties = network.GetIPProperties()
           from unicast in properties.UnicastAddresses
           where unicast.Address.AddressFamily == AddressFamily.InterNetwork
           select new Bridge(network.Name, properties.GetIPv4Properties().Index, unicast.Address),
    ];
}
