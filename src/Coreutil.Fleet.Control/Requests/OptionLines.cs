using System.Collections.Immutable;
using Coreutil.Core.Go;
using Coreutil.Fleet.Jobs;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Requests;

/// <summary>
/// Checks that each option of a request becomes one setting of the file, and changes no other. A unit file has no escape for a line break,
/// and a caller may pass on the text of somebody else.
/// </summary>
internal static class OptionLines
{
    /// <summary>systemd also ends a line at CR and NUL.</summary>
    private const string LineEnds = "\n\r\0";

    /// <summary>Returns why the options are refused, or null. It repeats no value, because that may be a password.</summary>
    public static string? Refuse(ImmutableArray<UnitOption> options)
    {
        foreach (var section in options.GroupBy(option => option.Section, StringComparer.Ordinal))
        {
            if (section.Key.AsSpan().ContainsAny(LineEnds))
            {
                return $"the section {GoQuote.Quote(section.Key)} has a line break: remove it";
            }

            UnitOption[] lines = [.. section];
            foreach (var (index, option) in lines.Index())
            {
                if (Refuse(option, next: lines.ElementAtOrDefault(index + 1)) is { } refusal)
                {
                    return refusal;
                }
            }
        }

        return null;
    }

    private static string? Refuse(UnitOption option, UnitOption? next)
    {
        if (option.Name.AsSpan().ContainsAny(LineEnds + "=") || option.Name.TrimStart() is ['[' or '#' or ';', ..])
        {
            string name = GoQuote.Quote(option.Name);
            return $"{name} in [{option.Section}] is no name of a setting: remove line breaks, =, and a leading [, # or ;";
        }

        string place = $"the value of {option.Name}= in [{option.Section}]";
        string[] lines = option.Value.TrimEnd().Split('\n');
        if (lines.Any(line => line.AsSpan().ContainsAny(LineEnds)) || !lines[..^1].All(UnitFileReader.EndsInBackslash))
        {
            // Upstream fleetctl sends such a value for a line of a file that ends with two backslashes.
            string remedy = lines[..^1].Any(line => line.EndsWith('\\') && !UnitFileReader.EndsInBackslash(line))
                ? "in a file, add an empty line after the line that ends with two backslashes, or continue it with a single one"
                : "remove it, or write a single backslash before it";
            return $"{place} has a line break, which would begin another setting: {remedy}";
        }

        // For a file with CRLF, upstream fleetctl sends a continued line such as "--port=80" as an option, which must join the one before.
        return next is not null && IsSetting(next) && RunsOn(option.Value, lines)
            ? $"{place} ends with a backslash or a comment, so {next.Name}= would become a part of it: remove that end"
            : null;
    }

    /// <summary>True if the line after the value continues it. systemd skips a comment among continued lines.</summary>
    private static bool RunsOn(string value, string[] lines)
    {
        bool endsWithEmptyLine = value.AsSpan(value.TrimEnd().Length) is ['\n', ..];
        if (lines[^1].EndsWith('\\'))
        {
            return !endsWithEmptyLine;
        }

        return lines.Length > 1 && lines[^1].TrimStart() is ['#' or ';', ..];
    }

    private static bool IsSetting(UnitOption option) => option.Section == XFleetRequirements.Section
        ? XFleetTable.Find(option.Name) is not null
        : KnownSettings.HasSection(option.Section) && (KnownSettings.Problem(option) is null || KnownSettings.IsOfLaterSystemd(option));
}
