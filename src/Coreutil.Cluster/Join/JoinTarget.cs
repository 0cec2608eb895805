using System.Net;
using Coreutil.Core.Net;

namespace Coreutil.Cluster.Join;

/// <summary>The member where a machine joins a cluster, and the token that permits it.</summary>
public sealed record JoinTarget(string Host, int Port, JoinToken Token)
{
    /// <summary>The member to ask if this one does not admit the machine.</summary>
    public JoinTarget? Next { get; init; }

    /// <summary>How long the join is repeated after a failure that may pass.</summary>
    public TimeSpan Patience { get; init; }

    /// <summary>The public networks over which the user lets the machine join, or null.</summary>
    public string? Networks { get; init; }

    internal Uri Url => new UriBuilder(Uri.UriSchemeHttps, Host, Port).Uri;

    internal JoinTarget[] All => [this, .. Next?.All ?? []];

    /// <param name="addresses"><c>HOST</c> or <c>HOST:PORT</c>, or several with commas between them.</param>
    /// <param name="token">The text of a <see cref="JoinToken"/>.</param>
    /// <returns>Null if an address or the token is invalid.</returns>
    public static JoinTarget? Parse(string addresses, string token)
    {
        string[] parts = addresses.Split(',', 2);
        var next = parts is [_, var rest] ? Parse(rest, token) : null;
        if (JoinToken.Parse(token) is not { } sound || (parts.Length > 1 && next is null))
        {
            return null;
        }

        return Uri.TryCreate($"https://{parts[0]}", UriKind.Absolute, out var url) && url is { PathAndQuery: "/", UserInfo: "" }
            ? new(url.DnsSafeHost, url.IsDefaultPort ? ClusterMember.DefaultPort + 2 : url.Port, sound) { Next = next }
            : null;
    }

    /// <summary>Returns the address that this machine uses to reach a member, or null if there is no route.</summary>
    public IPAddress? FindOwnAddress() => LocalAddress.Towards(Host, Port) ?? Next?.FindOwnAddress();

    public override string ToString() => $"{Url.Host}:{Port}";
}
