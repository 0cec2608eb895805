using System.Globalization;

namespace Coreutil.Etcd.Server.Settings;

/// <summary>Workers send these names to the members, so they must stay.</summary>
public enum CallerKind
{
    /// <summary>Any process of the machine.</summary>
    Unknown,

    /// <summary>Root, the daemon's user, or a member of fleet's group.</summary>
    Administrator,

    /// <summary>A process of a unit of systemd or unitd. The session of a shell is such a unit too.</summary>
    Unit,

    /// <summary>A process of a user in /etc/passwd, whose unit is unknown.</summary>
    User,

    /// <summary>A container in the machine's network, outside the cgroup of any unit.</summary>
    HostContainer,

    /// <summary>A container behind a bridge.</summary>
    BridgedContainer,
}

/// <summary>What the kernel tells of a client on the same machine.</summary>
/// <param name="Name">The name of the unit or of the user.</param>
/// <param name="UserId">Set only for <see cref="CallerKind.User"/>.</param>
public sealed record LocalCaller(CallerKind Kind, string Name = "", uint UserId = 0)
{
    /// <summary>The proxy of a worker describes its client with this header.</summary>
    internal const string Header = "X-Etcd-Caller";

    internal static LocalCaller Parse(string header) =>
        header.Split('/') is [var kind, var id, var name] && Enum.TryParse(kind, out CallerKind known)
        && uint.TryParse(id, CultureInfo.InvariantCulture, out uint user)
            ? new(known, Uri.UnescapeDataString(name), user)
            : new(CallerKind.Unknown);

    internal string ToHeader() => string.Create(CultureInfo.InvariantCulture, $"{Kind}/{UserId}/{Uri.EscapeDataString(Name)}");
}
