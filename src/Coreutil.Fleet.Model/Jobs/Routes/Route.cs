using System.Net;
using System.Text.RegularExpressions;

namespace Coreutil.Fleet.Jobs.Routes;

/// <summary>One value of <c>Route=</c>.</summary>
/// <param name="Host">In lower case, and as punycode. It may begin with <c>*.</c>.</param>
/// <param name="Prefix">Empty, or a path without a final slash.</param>
public sealed partial record Route(bool IsSecure, string Host, string Prefix)
{
    public const string Form = "https://HOST[/PREFIX] or http://HOST[/PREFIX], without a port, and with * only as the first label";

    private const string Wildcard = "*.";
    private const string SampleLabel = "fleet-check.";

    /// <summary>The host is a part of the name of the secret with its certificate.</summary>
    private const int LongestHost = 118;

    /// <summary>Only one service can have it.</summary>
    public string Address => Host + Prefix;

    public bool IsWildcard => Host.StartsWith(Wildcard, StringComparison.Ordinal);

    /// <summary>Returns the host itself, or one that its wildcard covers.</summary>
    public static string SampleOf(string host) => host.Replace(Wildcard, SampleLabel, StringComparison.Ordinal);

    /// <summary>Parses a host without a wildcard.</summary>
    public static string? ParseHost(string text) => text.AsSpan().ContainsAny("/:?#@") ? null : ParseExact($"http://{text}")?.Host;

    public static Route? Parse(string text)
    {
        if (text.Split("://", 2) is not [var scheme, ['*', '.', .. var domain]])
        {
            return ParseExact(text);
        }

        var parent = ParseExact($"{scheme}://{domain}");
        bool isDomain = parent is not null && !IPAddress.IsValid(parent.Host);
        return isDomain ? parent! with { Host = Wildcard + parent.Host } : null;
    }

    /// <summary>Returns the addresses whose routes can get this route's requests, from its own to the widest.</summary>
    public IEnumerable<string> ListCoveringAddresses()
    {
        string[] hosts = !IsWildcard && Host.Split('.', 2) is [_, var domain] ? [Host, Wildcard + domain] : [Host];
        string[] segments = Prefix.Split('/');
        foreach (string host in hosts)
        {
            for (int count = segments.Length; count > 0; count--)
            {
                yield return host + string.Join('/', segments[..count]);
            }
        }
    }

    public override string ToString() => $"{(IsSecure ? "https" : "http")}://{Address}";

    private static Route? ParseExact(string text)
    {
        if (!Uri.TryCreate(text, UriKind.Absolute, out var url)
            || url is not { Scheme: "http" or "https", IsDefaultPort: true, UserInfo: "", Query: "", Fragment: "" })
        {
            return null;
        }

        string host = ToAscii(url).TrimEnd('.');
        string prefix = Uri.UnescapeDataString(url.AbsolutePath).TrimEnd('/');
        bool isPlain = HostName().IsMatch(host) && host.Length <= LongestHost && !prefix.Any(one => one == '*' || char.IsControl(one));
        return isPlain ? new(url.Scheme == "https", host, prefix) : null;
    }

    private static string ToAscii(Uri url)
    {
        try
        {
            return url.IdnHost;
        }
        catch (UriFormatException)
        {
            return "";
        }
    }

    [GeneratedRegex(@"\A[a-z0-9][a-z0-9_.-]*\z")]
    private static partial Regex HostName();
}
