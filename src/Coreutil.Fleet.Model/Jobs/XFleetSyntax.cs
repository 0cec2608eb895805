using System.Globalization;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Jobs;

/// <summary>The ways in which <see cref="XFleetTable"/> divides lines and parses values. An invalid value gives null.</summary>
internal static class XFleetSyntax
{
    private const int LongestAddress = 1000;

    public static IEnumerable<string> Unquoted(string line) => [line.Trim('"')];

    public static string Joined(string line) => line.Replace("\\\n", " ", StringComparison.Ordinal);

    public static string[] Words(string line) => line.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries);

    public static IEnumerable<string> UnquotedWords(string line) =>
        line.Split([' ', '\t', '\n', '\\'], StringSplitOptions.RemoveEmptyEntries).SelectMany(Unquoted);

    // "region=us" "disk=ssd" is two values. A text without a quote at each end is one value.
    public static IEnumerable<string> QuotedWords(string value)
    {
        if (value.Length < 2 || value[0] != '"' || value[^1] != '"')
        {
            yield return value;
            yield break;
        }

        int start = -1;
        bool isQuoted = false;
        for (int i = 0; i <= value.Length; i++)
        {
            if (i < value.Length && value[i] == '"')
            {
                isQuoted = !isQuoted;
            }

            bool isBlank = i == value.Length || (!isQuoted && char.IsWhiteSpace(value[i]));
            if (!isBlank && start < 0)
            {
                start = i;
            }
            else if (isBlank && start >= 0)
            {
                yield return value[start..i].Replace("\"", "", StringComparison.Ordinal);
                start = -1;
            }
        }
    }

    public static string AnyText(string text) => text;

    public static string? SecretName(string text) => SecretVersion.IsName(text) ? text : null;

    public static bool? Flag(string text)
    {
        bool isTrue = XFleetRequirements.IsTruthy(text);
        return isTrue || XFleetRequirements.IsFalsy(text) ? isTrue : null;
    }

    public static Stickiness? FlagOrStrict(string text) => Flag(text) switch
    {
        true => Stickiness.Sticky,
        false => Stickiness.None,
        null => text == "strict" ? Stickiness.Strict : null,
    };

    public static Func<string, string?> OneOf(params string[] words) => text => words.Contains(text) ? text : null;

    public static Func<string, int?> Number(int least, int most) => text =>
    {
        bool isNumber = int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out int number);
        return isNumber && number >= least && number <= most ? number : null;
    };

    public static Func<string, TimeSpan?> Seconds(int least, int most) => text =>
        TimeSpanText.TryParse(text, out var span) && span?.TotalSeconds >= least && span?.TotalSeconds <= most ? span : null;

    public static TimeSpan? KeepOrInfinity(string text) =>
        text == BackupSettings.Infinity ? BackupSettings.Forever : Seconds(3600, int.MaxValue)(text);

    public static TimeSpan? PauseOrNo(string text) => text == "no" ? TimeSpan.Zero : Seconds(1, 3600)(text);

    public static int? PortOrAuto(string text) => text == "auto" ? ServiceSettings.OwnPort : Number(1, ushort.MaxValue)(text);

    public static Uri? CheckUrlOrNone(string text) => text == "none" ? ServiceSettings.NoCheck : CheckUrl(text);

    public static Uri? CheckUrl(string text)
    {
        if (text.StartsWith('/'))
        {
            return IsShortAscii(text) ? new($"http://{ServiceSettings.OwnHost}:{ServiceSettings.OwnPort}{text}") : null;
        }

        const string Hostless = "http://:";
        bool lacksHost = text.StartsWith(Hostless, StringComparison.Ordinal);
        string whole = lacksHost ? text.Insert(Hostless.Length - 1, ServiceSettings.OwnHost) : text;
        if (!IsShortAscii(text) || !Uri.TryCreate(whole, UriKind.Absolute, out var url))
        {
            return null;
        }

        return url is { Scheme: "http", Port: > 0, UserInfo: "" } ? url : null;
    }

    /// <summary>A percent sign is the rest of a specifier that [X-Fleet] does not know.</summary>
    public static string? Key(string text)
    {
        bool isPath = text.StartsWith('/') && text[1..].Split('/').All(part => part is not ("" or "." or ".."));
        return isPath && IsShortAscii(text) && !text.Contains('%', StringComparison.Ordinal) ? text : null;
    }

    public static string? KeyPrefix(string text) => text == "/" ? text : Key(text.TrimEnd('/'));

    public static string? AbsolutePath(string text) => text is ['/', ..] && text.TrimEnd('/') is [_, ..] path ? path : null;

    private static bool IsShortAscii(string text) => text.Length <= LongestAddress && !text.AsSpan().ContainsAnyExceptInRange(' ', '~');
}
