using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Jobs;

/// <param name="IsHarmless">The unit does what its author expects, or nobody can tell what the line should do.</param>
public sealed record XFleetWarning(int Line, string What, bool IsHarmless = false);

/// <summary>
/// Names the rules of [X-Fleet] that have no effect, or cannot mean what they seem to. They stay as they are, because the hash and the
/// machine of a stored unit must not change.
/// </summary>
public static class XFleetWarnings
{
    private const string Section = XFleetRequirements.Section;

    /// <param name="unit">The unit's name.</param>
    /// <param name="text">The file as its author has saved it.</param>
    public static IEnumerable<XFleetWarning> Find(string unit, string text)
    {
        var options = ReadOptions(TypedUnitFile.Tidy(text));
        Rule[] rules = [.. options.Where(rule => rule.Option.Section == Section && rule.Setting is not null)];
        var file = new UnitFile([.. options.Select(rule => LocalFetch.AsUploaded(rule.Option))]);
        var requirements = XFleetRequirements.Read(unit, file);
        string instance = UnitName.IsTemplate(unit) ? $"{UnitName.Prefix(unit)}@%i.{UnitName.Suffix(unit)}" : unit;
        var byKind = rules.ToLookup(rule => rule.Setting!.Name);
        var counting = byKind.ToDictionary(same => same.Key, FindCounting);
        foreach (var rule in options)
        {
            if ((FindInName(rule.Option) ?? CredentialWarnings.Find(rule.Option, requirements.Application)) is { } misused)
            {
                yield return new(rule.Line, misused);
            }
            else if (rule is { Option: { Section: Section, Name: var name }, Setting: null })
            {
                yield return new(rule.Line, $"unknown setting {name}= in [{Section}]", IsHarmless: !KnownSettings.Resembles(name));
            }
        }

        foreach (var rule in rules)
        {
            var setting = rule.Setting!;
            string? harm = new XFleetValueWarnings(instance, rule.Option, setting).Find()
                ?? FindSwallowed(rule.Option).Select(lost => $"{lost.Name}= has no effect: remove the backslash before it").FirstOrDefault()
                ?? WhyOverridden(rule, counting[setting.Name])
                ?? WhyIncomplete(setting, byKind);
            if ((harm ?? WhyUseless(setting, requirements)) is { } warning)
            {
                string value = rule.Option.Value.Replace("\\\n", " ", StringComparison.Ordinal);
                yield return new(rule.Line, $"{rule.Option.Name}={value}: {warning}", IsHarmless: harm is null);
            }
        }

        if (!unit.Contains('@', StringComparison.Ordinal) && byKind[XFleetTable.Instances.Name].LastOrDefault() is { } instances)
        {
            yield return new(instances.Line, "Instances= has no effect on a unit that is no template: add an @ to the file's name");
        }

        // submit stores any value, and a placeholder may still become a number.
        if (InstanceCount.Read(file) is { } count && InstanceCount.Parse(count) is null && !count.AsSpan().ContainsAny('@', '$', '{'))
        {
            int line = byKind[XFleetTable.Instances.Name].Last().Line;
            yield return new(line, $"{InstanceCount.DescribeInvalid(count)}: deploy refuses the unit");
        }

        ContainerProblem[] problems = requirements.Application.Container is null ? [] : [.. FindInContainer(unit, file)];
        foreach (var problem in problems)
        {
            yield return new(options[problem.Option].Line, problem.What);
        }

        if (requirements.FindError() is { Setting: { } faulty, Message: var refusal })
        {
            var refused = byKind[faulty].LastOrDefault(options[0]);
            yield return new(refused.Line, $"{refusal}: fleet refuses the unit");
        }
    }

    /// <summary>Returns the settings of fleet that a stray backslash has made a part of this value.</summary>
    public static IEnumerable<UnitOption> FindSwallowed(UnitOption option) =>
        from line in option.Value.Split("\\\n").Skip(1)
        let parts = line.Split('=', 2, StringSplitOptions.TrimEntries)
        where parts.Length == 2 && XFleetTable.Find(parts[0]) is not null
        select option with { Name = parts[0], Value = parts[1] };

    /// <inheritdoc cref="ContainerProblems"/>
    public static IEnumerable<ContainerProblem> FindInContainer(string unit, UnitFile file) =>
        ContainerProblems.Find(unit, file, name => XFleetTable.Find(name) is not null);

    /// <summary>Reads like fleet. If fleet refuses the file, systemd's reading still shows the other mistakes.</summary>
    private static Rule[] ReadOptions(string text) => UnitFileParser.Parse(text) is UnitFileResult.Parsed parsed
        ? [.. parsed.File.Options.Zip(parsed.Lines, (option, line) => new Rule(option, line))]
        : [.. UnitFileReader.Read(text).Options.Select(placed => new Rule(placed.Option, placed.Line))];

    /// <summary>systemd ignores all names and sections with X-, and fleet ignores all that it does not know.</summary>
    private static string? FindInName(UnitOption option)
    {
        bool isKnown = XFleetTable.Find(option.Name) is not null;
        if (option.Section == Section)
        {
            return isKnown ? null : FindMeant(option);
        }

        if (option.Section == ContainerSection.Stored)
        {
            return null;
        }

        bool isForeign = option.Section.StartsWith("X-", StringComparison.Ordinal);
        if (isForeign && Spelling.Nearest(option.Section, [Section]) is not null)
        {
            return $"unknown section [{option.Section}], did you mean [{Section}]?";
        }

        // A name that systemd can correct gets systemd's message.
        bool isStray = !isKnown && KnownSettings.Problem(option) is not null && !KnownSettings.Resembles(option.Name);
        if (isStray && Spelling.Nearest(option.Name, XFleetTable.Names) is { } meant)
        {
            return $"unknown setting {option.Name}=, did you mean {meant}= in [{Section}]?";
        }

        // The section of another program may have its own Check=. [Unit] has its own Conflicts=, which knows no patterns.
        bool isOnlyFleets = WithoutOldPrefix(option.Name).StartsWith("Machine", StringComparison.Ordinal)
            || option.Section.Contains("Fleet", StringComparison.OrdinalIgnoreCase);
        bool isSystemds = option is { Section: "Unit", Name: "Conflicts" } && !option.Value.Contains('*', StringComparison.Ordinal);
        bool isMisplaced = isForeign ? isOnlyFleets : KnownSettings.HasSection(option.Section) && !isSystemds;
        return isKnown && isMisplaced ? $"{option.Name}= belongs into [{Section}], not into [{option.Section}]" : null;
    }

    private static string? FindMeant(UnitOption option)
    {
        string bare = WithoutOldPrefix(option.Name);
        string? meant = ((string[])[Translate(bare) ?? option.Name, bare, $"Machine{bare}", $"Route{bare}"])
            .Select(name => Spelling.Nearest(name, XFleetTable.Names)).FirstOrDefault(name => name is not null);
        if (meant is not null)
        {
            return $"unknown setting {option.Name}=, did you mean {meant}=?";
        }

        return KnownSettings.HomeOf(option.Name) is { } home ? $"{option.Name}= belongs into [{home}], not into [{Section}]" : null;
    }

    /// <summary>Returns our setting for the word of other products, or null.</summary>
    private static string? Translate(string name) => name switch
    {
        "Replicas" => XFleetTable.Instances.Name,
        "Auth" or "BasicAuth" or "RouteAuth" or "RouteBasicAuth" => XFleetTable.RoutePassword.Name,
        _ => null,
    };

    private static string WithoutOldPrefix(string name) =>
        name.Replace("X-Condition", "", StringComparison.Ordinal).Replace("X-", "", StringComparison.Ordinal);

    /// <summary>Returns the one line that counts for a setting with a single value, and null for a list.</summary>
    private static Rule? FindCounting(IGrouping<string, Rule> same) => same.First().Setting switch
    {
        { Count: XFleetCount.All } => null,
        { Count: XFleetCount.First } setting => same.MinBy(rule => setting.OldNames.IndexOf(rule.Option.Name)),
        _ => same.Last(),
    };

    private static string? WhyOverridden(Rule rule, Rule? counting) => counting is not null && counting.Option.Value != rule.Option.Value
        ? $"this has no effect, because only line {counting.Line} counts: remove one of them"
        : null;

    private static string? WhyIncomplete(XFleetSetting setting, ILookup<string, Rule> present) =>
        setting.Needs is { } needed && !present.Contains(needed.Name)
            ? $"this has no effect without {needed.Name}=: add that, or remove the line"
            : null;

    private static string? WhyUseless(XFleetSetting setting, XFleetRequirements requirements) =>
        setting.UselessOn?.Invoke(requirements) is { } kind ? $"this has no effect on {kind}: remove the line" : null;

    private sealed record Rule(UnitOption Option, int Line)
    {
        public XFleetSetting? Setting { get; } = XFleetTable.Find(Option.Name);
    }
}
