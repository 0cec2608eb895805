using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Jobs.Routes;

/// <summary>One value of <c>Connect=</c>.</summary>
/// <param name="Service">The name of a unit or a template, up to its @ or its type.</param>
public sealed record Connection(string Service, int Port)
{
    public const string Form = "SERVICE:PORT, such as db:15432, with a port from 1024 to 65535";

    /// <summary>The proxy has no right to a lower port.</summary>
    private const int LowestPort = 1024;

    /// <summary>The host name that a container uses, if that is not the name of the service.</summary>
    public string? Alias { get; init; }

    /// <summary>The address on which a container reaches the service. Null: the unit uses localhost.</summary>
    public string? Address { get; private init; }

    /// <summary>Where the proxy listens. One listener leads to one service.</summary>
    public string Listener => $"{Address ?? "localhost"}:{Port}";

    public static Connection? Parse(string text)
    {
        if (text.Split('=') is [var alias, var rest])
        {
            return ContainerHosts.IsName(alias) && Parse(rest) is { } named ? named with { Alias = alias } : null;
        }

        if (text.Split(':') is not [var name, var digits] || name.Contains('/', StringComparison.Ordinal))
        {
            return null;
        }

        string unit = UnitName.Mangle(name);
        bool isPort = ushort.TryParse(digits, NumberStyles.None, CultureInfo.InvariantCulture, out ushort port) && port >= LowestPort;
        return isPort && UnitName.IsValid(unit) && !UnitName.IsInstance(unit) ? new(UnitName.Prefix(unit), port) : null;
    }

    /// <summary>
    /// The address lies in 169.254.64.0/18, away from those of the clouds. It follows from the name, so nothing allocates it. Running
    /// containers have it in their /etc/hosts, so the rule must never change.
    /// </summary>
    public Connection ForContainer()
    {
        byte[] hash = SHA256.HashData(Encoding.UTF8.GetBytes(Service));
        return this with { Address = $"169.254.{64 + (hash[0] % 64)}.{hash[1]}" };
    }

    public override string ToString() => Alias is null ? $"{Service}:{Port}" : $"{Alias}={Service}:{Port}";
}
