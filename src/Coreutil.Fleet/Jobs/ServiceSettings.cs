using System.Globalization;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Jobs;

/// <summary>The settings of [X-Fleet] that say how a unit is checked and announced.</summary>
/// <param name="Check">The URL of <c>Check=</c>. A missing host is <see cref="OwnHost"/>.</param>
/// <param name="Key">The key of <c>Announce=</c>.</param>
/// <param name="Port">The port to announce. Null: the first port that the unit's container has published.</param>
/// <param name="Delay">The time between the removal of the key and the stop of the unit.</param>
public readonly record struct ServiceSettings(Uri? Check, string? Key, int? Port, TimeSpan Delay)
{
    /// <summary>Stands for the address of the unit, because a <see cref="Uri"/> needs a host.</summary>
    public const string OwnHost = "unit.invalid";

    private const int LongestValue = 1000;
    private const string Hostless = "http://:";
    private static readonly TimeSpan _usualDelay = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan _longestDelay = TimeSpan.FromSeconds(30);

    /// <summary>The value of the key is a URL, and no JSON.</summary>
    public bool AnnouncesUrl { get; private init; }

    /// <summary>Leaves out invalid settings, and describes the first one.</summary>
    /// <param name="value">Returns the value of a setting, or null.</param>
    public static (ServiceSettings Settings, string? Mistake) Read(Func<string, string?> value)
    {
        string? mistake = null;
        var check = Take("Check", ParseCheck, "a URL such as http://:8080/health");
        string? key = Take("Announce", text => IsKey(text) ? text : null, "a key such as /services/app/%i");
        int? port = Take("AnnouncePort", ParsePort, "a port");
        var delay = Take("AnnounceDelaySec", text => TimeSpanText.TryParse(text, out var span) && span <= _longestDelay ? span : null, "a time of at most 30s");
        string? format = Take("AnnounceFormat", text => text is "json" or "url" ? text : null, "json or url");
        var settings = new ServiceSettings(check, key, port ?? check?.Port, key is null ? TimeSpan.Zero : delay ?? _usualDelay);
        return (settings with { AnnouncesUrl = format == "url" }, mistake);

        T? Take<T>(string name, Func<string, T?> parse, string expected)
        {
            if (value(name) is not { } text)
            {
                return default;
            }

            var parsed = text.Length <= LongestValue && !text.AsSpan().ContainsAnyExceptInRange(' ', '~') ? parse(text) : default;
            mistake ??= parsed is null ? $"{name}={text} is not {expected}" : null;
            return parsed;
        }
    }

    private static Uri? ParseCheck(string text) =>
        Uri.TryCreate(text.StartsWith(Hostless, StringComparison.Ordinal) ? text.Insert(Hostless.Length - 1, OwnHost) : text, UriKind.Absolute, out var url)
        && url is { Scheme: "http", Port: > 0, UserInfo: "" } ? url : null;

    private static int? ParsePort(string text) => ushort.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out ushort port) && port > 0 ? port : null;

    /// <summary>A percent sign is the rest of a specifier that [X-Fleet] does not know.</summary>
    private static bool IsKey(string text) =>
        text.StartsWith('/') && !text.Contains('%', StringComparison.Ordinal) && text[1..].Split('/').All(part => part is not ("" or "." or ".."));
}
