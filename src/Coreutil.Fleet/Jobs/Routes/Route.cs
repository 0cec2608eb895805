using System.Text.RegularExpressions;

namespace Coreutil.Fleet.Jobs.Routes;

/// <summary>One value of <c>Route=</c>.</summary>
/// <param name="Host">In lower case, and as punycode.</param>
/// <param name="Prefix">Empty, or a path without a final slash.</param>
public sealed partial record Route(bool IsSecure, string Host, string Prefix)
{
    public const string Form = "https://HOST[/PREFIX] or http://HOST[/PREFIX], without a port or a wildcard";

    /// <summary>The host is a part of the name of the secret with its certificate.</summary>
    private const int LongestHost = 118;

    /// <summary>Only one service can have it.</summary>
    public string Address => Host + Prefix;

    public static Route? Parse(string text)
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

    public override string ToString() => $"{(IsSecure ? "https" : "http")}://{Address}";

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
