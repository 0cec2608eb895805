using System.Text.RegularExpressions;

namespace Coreutil.Fleet.Jobs.Routes;

/// <summary>One value of <c>RouteHeader=</c>.</summary>
public sealed partial record RouteHeader(string Name, string Value)
{
    public const string Form = "NAME: VALUE in ASCII, for a header that describes neither the connection nor the body's length or encoding";

    private static readonly string[] _reserved =
    [
        "Connection", "Keep-Alive", "Proxy-Connection", "Upgrade", "TE", "Trailer", "Transfer-Encoding", "Content-Length",
        "Content-Encoding", "Content-Range",
    ];

    public static RouteHeader? Parse(string text)
    {
        // Only quotes around the whole line are removed, because a value may end with one.
        var match = Line().Match(text is ['"', .. var inner, '"'] ? inner : text);
        string name = match.Groups["name"].Value;
        bool isValid = match.Success && !_reserved.Contains(name, StringComparer.OrdinalIgnoreCase);
        return isValid ? new(name, match.Groups["value"].Value.TrimEnd()) : null;
    }

    [GeneratedRegex(@"\A(?<name>[A-Za-z0-9][A-Za-z0-9_.-]*):[ \t]*(?<value>[!-~][\t -~]*)\z")]
    private static partial Regex Line();
}
