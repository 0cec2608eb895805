using System.Globalization;
using System.Net;
using System.Text.RegularExpressions;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Go;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Jobs;

/// <summary>Finds a value in [X-Fleet] that <see cref="XFleetRequirements"/> reads in another way than it seems to say.</summary>
/// <param name="unit">The unit's name. The instance of a template is <c>%i</c>, so that this specifier survives the expansion.</param>
/// <param name="rule">The line.</param>
public sealed partial class XFleetValueWarnings(string unit, UnitOption rule, XFleetSetting setting)
{
    private const string AnyInstance = "%i";
    private const int Mebibyte = 1 << 20;

    /// <summary>Returns the effect and the right form, or null.</summary>
    public string? Find()
    {
        if (TypedValue.BeforeComment(rule.Value) is { } bare)
        {
            return $"{TypedValue.CommentIsValue}: write {rule.Name}={bare}";
        }

        if (rule.Value.Trim('"').Length == 0)
        {
            return setting.EmptyFitsNoMachine
                ? "no machine fits an empty value: give one, or remove the line"
                : "the value is empty: give one, or remove the line";
        }

        if (TypedValue.HasVariable(rule.Value))
        {
            return "fleet replaces no variables here: write the value itself, or %i for the instance";
        }

        if (!setting.HasUrl && UnknownSpecifier().Match(rule.Value) is { Success: true } specifier)
        {
            return $"fleet does not replace {specifier.Value} here: use %i, %n, %N or %p";
        }

        return setting.Warn?.Invoke(this);
    }

    public string? FindInDownload()
    {
        string line = Words(LocalFetch.AsUploaded(rule).Value).First();
        if (FetchItem.Parse(line.Replace(AnyInstance, "1", StringComparison.Ordinal)) is not { Format: null } item)
        {
            return null;
        }

        if (item.FormatByName != "file" || PackedName().Match(item.Url.PathAndQuery) is not { Success: true } packed)
        {
            return null;
        }

        string format = packed.Groups["kind"].Value.ToLowerInvariant() switch
        {
            "tgz" or "tarball" => "tar.gz",
            "txz" => "tar.xz",
            "tzst" => "tar.zst",
            "tbz" or "tbz2" => "tar.bz2",
            "zipball" => "zip",
            var same => same,
        };
        string advice = FetchItem.Formats.Contains(format) ? $"add format={format}, or format=file" : "add format=file";
        return $"fleet unpacks only .tar.gz, .tgz and .zip by itself, so this stays packed: {advice} if you mean that";
    }

    public string? FindInMetadata()
    {
        // In a list of quoted words, the backslash of a continued line is a word of its own, and does no harm.
        string[] pairs = [.. Words(rule.Value).Where(word => word != "\\")];
        string? wrong = Array.Find(pairs, pair => !TypedValue.IsPlainPair(pair));
        if (wrong is null)
        {
            return rule.Value[0] != '"' && rule.Value.Contains(' ', StringComparison.Ordinal)
                ? $"the blank is a part of the value: write {Line(TypedValue.GuessPairs(rule.Value), "\"key=one\" \"key=other\"")} for "
                    + $"a choice, or {rule.Name}=\"{rule.Value}\" if you mean the blank"
                : null;
        }

        string effect = wrong.Split('=') is [{ Length: > 0 } key, { Length: > 0 } value]
            ? $"only a machine with the key {GoQuote.Quote(key)} and the value {GoQuote.Quote(value)} fits"
            : $"{GoQuote.Quote(wrong)} is not one key=value, so it has no effect";
        return $"{effect}: write {Line(TypedValue.GuessPairs(rule.Value), "\"key=value\" \"key=value\", without patterns or negation")}";
    }

    public string? FindInPeers()
    {
        if (Words(rule.Value).Contains(unit))
        {
            return "the unit waits for itself, so no machine fits: name the unit that it follows";
        }

        if (Words(rule.Value).FirstOrDefault(word => !IsRunnable(word)) is not { } wrong)
        {
            return null;
        }

        string right = Line(GuessUnits(AnyInstance, IsRunnable), "NAME.service, with the whole name of one unit and no pattern");
        return $"no unit on a machine can have the name {GoQuote.Quote(wrong)}, so no machine fits: write {right}";
    }

    public string? FindInPatterns()
    {
        if (Words(rule.Value).FirstOrDefault(pattern => pattern != "\\" && !CanMatch(pattern)) is not { } wrong)
        {
            return null;
        }

        string right = Line(GuessUnits("*", CanMatch), "NAME.service, with *, ? or [a-z] for several names");
        return $"{GoQuote.Quote(wrong)} matches no unit that can run, so it has no effect: write {right}";
    }

    public string? FindInMachineId()
    {
        string[] ids = [.. Words(rule.Value)];
        if (ids is not [var id])
        {
            return "only the first ID counts: give the machines common metadata, and write MachineMetadata=key=value";
        }

        // machine_id in fleet.conf may be any word, so only a text that looks like a damaged ID or an address gets a warning.
        bool isAddress = id.AsSpan().ContainsAny('.', ':') && IPAddress.TryParse(id, out _);
        if (!isAddress && !DamagedId().IsMatch(id))
        {
            return null;
        }

        string[] meant = isAddress || ShortId().Match(id) is not { Success: true } start ? [] : [start.Value.ToLowerInvariant()];
        return $"only a machine with the ID {GoQuote.Quote(id)} fits: write "
            + Line(meant, "ID, with all of an ID from 'fleetctl list-machines --full' or its first eight characters");
    }

    public string? FindInGlobal()
    {
        string[] words = [.. Words(rule.Value)];
        bool isClear = words is [var word] && (word == AnyInstance || XFleetRequirements.IsFalsy(word));
        return isClear || XFleetRequirements.IsTruthy(words.LastOrDefault())
            ? null
            : "fleet does not know this word, so the unit is not global: write Global=true or Global=false";
    }

    public string? FindInMemory() =>
        int.TryParse(rule.Value.Trim('"'), CultureInfo.InvariantCulture, out int bytes) && bytes is > 0 and < Mebibyte
            ? $"a number without a unit counts bytes: write Memory={bytes}M"
            : null;

    public string? FindInAddress()
    {
        string value = rule.Value.Trim('"');
        bool isList = value.Contains(' ', StringComparison.Ordinal) || SecondAddress().IsMatch(value);
        string what = setting.HasUrl ? "URL" : "key";
        return isList ? $"the whole text is one {what}: write {rule.Name}={TypedValue.GuessWords(value).FirstOrDefault()}" : null;
    }

    private IEnumerable<string> Words(string value) => setting.Split(XFleetSpecifiers.Expand(value, unit));

    private string Line(string[] words, string otherwise) => words switch
    {
        [] => $"{rule.Name}={otherwise}",
        [var only] => $"{rule.Name}={only}",
        _ => $"{rule.Name}={string.Join(' ', words.Select(word => $"\"{word}\""))}",
    };

    /// <summary>Returns the names or patterns that the author has probably meant, or none if one of them would be wrong too.</summary>
    /// <param name="instance">Fills the gap in the name of a template.</param>
    private string[] GuessUnits(string instance, Func<string, bool> isRight)
    {
        string[] meant = [.. TypedValue.GuessWords(rule.Value).Select(Complete)];
        return Array.TrueForAll(meant, word => Words(word).All(isRight)) ? meant : [];

        string Complete(string word)
        {
            if (Words(word).All(isRight))
            {
                return word;
            }

            bool hasDot = word.Contains('.', StringComparison.Ordinal);
            string? type = hasDot ? Spelling.Nearest(UnitName.Suffix(word), UnitName.AgentTypes) : null;
            bool isAnyType = word.EndsWith("@.*", StringComparison.Ordinal);
            string stem = type is null && !isAnyType ? word.TrimEnd('.') : UnitName.WithoutSuffix(word);
            return $"{stem}{(stem.EndsWith('@') ? instance : "")}.{type ?? "service"}";
        }
    }

    private static bool IsRunnable(string name) => name == AnyInstance
        || (UnitName.Refusal(name.Replace(AnyInstance, "1", StringComparison.Ordinal)) is null && !UnitName.IsTemplate(name));

    /// <summary>True if some unit that can run has a name that matches the pattern.</summary>
    private static bool CanMatch(string pattern)
    {
        if (pattern is ['[', .., ']'] || TypedValue.HasQuotes(pattern) || GoPath.Match(GoText.FromUtf16(pattern), "") is null)
        {
            return false;
        }

        // A backslash only protects the next character, so a name with \x2d needs two.
        string simple = CharacterClass().Replace(pattern, "?");
        if (simple.Replace(@"\\", "", StringComparison.Ordinal).Contains('\\', StringComparison.Ordinal))
        {
            return false;
        }

        int wildcard = simple.AsSpan().LastIndexOfAny('*', '?');
        string name = simple.Replace('*', 'x').Replace('?', 'x');
        string end = simple[(wildcard + 1)..];
        if (wildcard < 0 || end.Contains('.', StringComparison.Ordinal))
        {
            return IsRunnable(name);
        }

        // The last wildcard may stand for the dot and a part of the type.
        return IsRunnable($"{name}.service") && !name.Contains("@.", StringComparison.Ordinal) && UnitName.IsEndOfType(end);
    }

    [GeneratedRegex(@"(?i)\.(?<kind>tar|(tar\.|t)?(gz|xz|bz2|zst)|tbz|zip|7z)($|[?&])|/(?<kind>tarball|zipball)($|[?/])")]
    private static partial Regex PackedName();

    [GeneratedRegex("%[^inNp]")]
    private static partial Regex UnknownSpecifier();

    // Go negates a class with ^, and not with ! as the shell does.
    [GeneratedRegex(@"\[[^!\]][^\]]*\]")]
    private static partial Regex CharacterClass();

    // A sign that no ID has, a hexadecimal ID of another length than 8 or 32, capitals, or the dashes of a UUID.
    [GeneratedRegex(
        @"[^\w.%:@-]|\.\.|^([0-9a-f]{4,7}|[0-9a-f]{9,31}|[0-9a-f]{33,}|(?=.*[A-F])[0-9a-fA-F]{8,}|[0-9a-f]{8}(-[0-9a-f]+){4})$")]
    private static partial Regex DamagedId();

    [GeneratedRegex("[0-9a-fA-F]{8}")]
    private static partial Regex ShortId();

    [GeneratedRegex("[,;](/|http:)")]
    private static partial Regex SecondAddress();
}
