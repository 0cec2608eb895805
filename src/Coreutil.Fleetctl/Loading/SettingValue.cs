using System.Text.RegularExpressions;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Loading;

/// <summary>Writes a user's text into a setting so that it stays one value (systemd.syntax(7)).</summary>
internal static partial class SettingValue
{
    private const string Separators = " \"'\\";

    /// <summary>Continues a sentence about the value, or returns null if the setting can hold it.</summary>
    public static string? WhyUnfit(string value, UnitOption option)
    {
        if (value.Any(char.IsControl))
        {
            return "has a line break or another control character: remove it, or use a secret";
        }

        if (option.Section == XFleetRequirements.Section && FleetSpecifier().Match(value) is { Success: true } specifier)
        {
            return $"has {specifier.Value}, which [X-Fleet] would replace: write that into the file";
        }

        if (HasWords(option))
        {
            return null;
        }

        if (value.Any(letter => char.IsWhiteSpace(letter) || Separators.Contains(letter)) && !KeepsWhole(value, option))
        {
            return $"has a blank, a quote or a backslash, so it would not stay one value in {option.Name}=: use a name for each value";
        }

        return value.TrimEnd().EndsWith('\\') ? "ends with a backslash, which would continue the line: remove it" : null;
    }

    /// <param name="position">The place of the value in the option's text.</param>
    public static string Escape(string value, UnitOption option, int position)
    {
        if (!HasWords(option))
        {
            value = KnownSettings.HasEscapes(option.Name) ? value.Replace(@"\", @"\\", StringComparison.Ordinal) : value;
            value = IsOfQuadlet(option) ? value.Replace("$", "$$", StringComparison.Ordinal) : value;
            bool hasNoSpecifiers = option.Section == XFleetRequirements.Section || Percentage().IsMatch(value);
            return hasNoSpecifiers ? value : value.Replace("%", "%%", StringComparison.Ordinal);
        }

        // Where the unit manager replaces no variables, fleet would still replace $FETCH_DIRECTORY.
        bool hasVariables = IsOfQuadlet(option) || (option.Name != "Environment" && !LiteralCommand().IsMatch(option.Value));
        string escaped = string.Concat(value.Select(letter => letter switch
        {
            '%' => "%%",
            '$' => hasVariables ? "$$" : @"\x24",
            '"' or '\'' or '\\' => $"\\{letter}",
            _ => $"{letter}",
        }));
        bool isInQuotes = UnitWords.Split(option.Value[..position]) is null;
        bool needsQuotes = value is "" or ";" || value.Any(char.IsWhiteSpace) || value.EndsWith('\\');
        return needsQuotes && !isInQuotes ? $"\"{escaped}\"" : escaped;
    }

    private static bool IsOfQuadlet(UnitOption option) => option.Section is ContainerSection.Typed or BuildFile.Section;

    private static bool HasWords(UnitOption option) => option.Section switch
    {
        ContainerSection.Typed => ContainerKeys.Find(option.Name) is { HasWords: true },
        BuildFile.Section => BuildFile.HasWords(option.Name),
        _ => option.Name == "Environment" || KnownSettings.IsCommand(option.Name),
    };

    /// <summary>True if a setting without quoted words takes the value as it is. Quadlet removes quotes around a whole line.</summary>
    private static bool KeepsWhole(string value, UnitOption option)
    {
        if (IsOfQuadlet(option))
        {
            bool isQuotedLine = option.Value.StartsWith('"') && value.AsSpan().ContainsAny('"', '\\');
            return !isQuotedLine && value is not ['"', .., '"'];
        }

        return option.Section == XFleetRequirements.Section
            ? XFleetTable.Find(option.Name)?.KeepsWhole(value) != false
            : !KnownSettings.IsList(option.Name);
    }

    [GeneratedRegex("^[-@+!]*:")]
    private static partial Regex LiteralCommand();

    [GeneratedRegex("%[nNpi]")]
    private static partial Regex FleetSpecifier();

    [GeneratedRegex("^[0-9.]+%$")]
    private static partial Regex Percentage();
}
