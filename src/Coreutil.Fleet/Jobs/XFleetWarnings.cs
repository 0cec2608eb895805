using Coreutil.Core.CommandLine;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Jobs;

/// <summary>
/// Names the rules of [X-Fleet] that have no effect, or cannot mean what they seem to. They stay as they are, because the hash and the
/// machine of a stored unit must not change.
/// </summary>
public static class XFleetWarnings
{
    private const string Section = XFleetRequirements.Section;

    /// <param name="unit">The unit's name.</param>
    /// <param name="text">The file as its author has saved it.</param>
    public static IEnumerable<(int Line, string What, bool IsRefusal)> Find(string unit, string text)
    {
        var options = ReadOptions(TypedUnitFile.Tidy(text));
        Rule[] rules = [.. options.Where(rule => rule.Option.Section == Section && XFleetRequirements.Names.Contains(rule.Option.Name))];
        var requirements = XFleetRequirements.Read(unit, new([.. options.Select(rule => rule.Option)]));
        string instance = UnitName.IsTemplate(unit) ? $"{UnitName.Prefix(unit)}@%i.{UnitName.Suffix(unit)}" : unit;
        var byKind = rules.ToLookup(rule => rule.Kind);
        var counting = byKind.ToDictionary(same => same.Key, FindCounting);
        foreach (var rule in options)
        {
            if (FindInName(rule.Option) is { } misnamed)
            {
                yield return (rule.Line, misnamed, false);
            }
        }

        foreach (var rule in rules)
        {
            string? warning = new XFleetValueWarnings(instance, rule.Option).Find()
                ?? WhyOverridden(rule, counting[rule.Kind])
                ?? WhyUnused(rule, requirements, byKind.Contains("Announce"));
            if (warning is not null)
            {
                string value = rule.Option.Value.Replace("\\\n", " ", StringComparison.Ordinal);
                yield return (rule.Line, $"{rule.Option.Name}={value}: {warning}", false);
            }
        }

        if (requirements.FindContradiction() is { } refusal)
        {
            // A refusal begins with the name of a setting, or else it concerns a peer.
            var refused = byKind[refusal.Split(' ', '=')[0]].LastOrDefault() ?? byKind["MachineOf"].Last();
            yield return (refused.Line, $"{refusal}: fleet refuses the unit", true);
        }
    }

    /// <summary>Reads like fleet. If fleet refuses the file, systemd's reading still shows the other mistakes.</summary>
    private static Rule[] ReadOptions(string text) => UnitFileParser.Parse(text) is UnitFileResult.Parsed parsed
        ? [.. parsed.File.Options.Zip(parsed.Lines, (option, line) => new Rule(option, line))]
        : [.. UnitFileReader.Read(text).Options.Select(placed => new Rule(placed.Option, placed.Line))];

    /// <summary>systemd ignores all names and sections with X-, and fleet ignores all that it does not know.</summary>
    private static string? FindInName(UnitOption option)
    {
        bool isKnown = XFleetRequirements.Names.Contains(option.Name);
        if (option.Section == Section)
        {
            return isKnown ? null : DescribeUnknown(option);
        }

        bool isForeign = option.Section.StartsWith("X-", StringComparison.Ordinal);
        if (isForeign && Spelling.Nearest(option.Section, [Section]) is not null)
        {
            return $"unknown section [{option.Section}], did you mean [{Section}]?";
        }

        // The section of another program may have its own Check=. [Unit] has its own Conflicts=, which knows no patterns.
        bool isOnlyFleets = XFleetRequirements.PresentName(option.Name).StartsWith("Machine", StringComparison.Ordinal)
            || option.Section.Contains("Fleet", StringComparison.OrdinalIgnoreCase);
        bool isSystemds = option is { Section: "Unit", Name: "Conflicts" } && !option.Value.Contains('*', StringComparison.Ordinal);
        bool isMisplaced = isForeign ? isOnlyFleets : KnownSettings.HasSection(option.Section) && !isSystemds;
        return isKnown && isMisplaced ? $"{option.Name}= belongs into [{Section}], not into [{option.Section}]" : null;
    }

    private static string DescribeUnknown(UnitOption option)
    {
        string bare = XFleetRequirements.PresentName(option.Name);
        string? meant = ((string[])[option.Name, bare, $"Machine{bare}"])
            .Select(name => Spelling.Nearest(name, XFleetRequirements.Names)).FirstOrDefault(name => name is not null);
        if (meant is not null)
        {
            return $"unknown setting {option.Name}=, did you mean {meant}=?";
        }

        return KnownSettings.HomeOf(option.Name) is { } home
            ? $"{option.Name}= belongs into [{home}], not into [{Section}]"
            : $"unknown setting {option.Name}= in [{Section}]";
    }

    /// <summary>Returns the one line that counts for a setting with a single value, and null for a list.</summary>
    private static Rule? FindCounting(IGrouping<string, Rule> same) => same.Key switch
    {
        "MachineOf" or "MachineMetadata" or "Conflicts" or "Replaces" or "Credential" or "Fetch" or SecretPins.Setting => null,
        "MachineID" => same.MinBy(rule => XFleetRequirements.Names.IndexOf(rule.Option.Name)),
        _ => same.Last(),
    };

    private static string? WhyOverridden(Rule rule, Rule? counting) => counting is not null && counting.Option.Value != rule.Option.Value
        ? $"this has no effect, because only line {counting.Line} counts: remove one of them"
        : null;

    private static string? WhyUnused(Rule rule, XFleetRequirements requirements, bool isAnnounced) => rule.Kind switch
    {
        "AnnouncePort" or "AnnounceDelaySec" or "AnnounceFormat" when !isAnnounced =>
            "this has no effect without Announce=: add that, or remove the line",
        "Sticky" when requirements is { IsSticky: true, IsGlobal: true } => "this has no effect on a global unit: remove the line",
        "MoveAfterRestarts" when requirements.IsGlobal || requirements.IsSticky || requirements.MachineId is not null =>
            "this has no effect on a unit with Global=, Sticky= or MachineID=, which cannot move: remove the line",
        _ => null,
    };

    private sealed record Rule(UnitOption Option, int Line)
    {
        public string Kind => XFleetRequirements.PresentName(Option.Name);
    }
}
