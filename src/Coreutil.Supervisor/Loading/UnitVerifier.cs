using System.Collections.Immutable;
using System.Text.RegularExpressions;
using Coreutil.Core.Linux;
using Coreutil.Units.Files;

namespace Coreutil.Supervisor.Loading;

/// <summary>A problem in a unit file, or a setting that does not do what it seems to do.</summary>
public sealed record UnitProblem(int Line, int Column, string What)
{
    /// <summary>The line does no known harm, so only <c>--strict</c> refuses it.</summary>
    public bool IsAdvice { get; init; }

    /// <summary>Advice about a line that may be meant as it is, so even a strict verification accepts it.</summary>
    public bool IsNote { get; init; }

    /// <summary>systemd does not know the setting or its section.</summary>
    public bool IsUnknown { get; init; }

    /// <summary>The line is an <c>OnCalendar=</c> that systemd ignores, and that unitd and fleet can read.</summary>
    public bool IsLenientCalendar { get; init; }

    public override string ToString() => $"{Line}:{Column}: {What}";
}

/// <summary>Reads a unit file as systemd would, and reports the problems of each line.</summary>
public sealed partial class UnitVerifier(SpecifierContext specifiers)
{
    /// <summary>Stands for a directory that fleet fills before the start, so the programs in it cannot be checked.</summary>
    public const string FetchDirectory = "/fetched";

    private const string Refusal = " (load state bad-setting)";

    private readonly SettingRules _rules = new(specifiers);

    /// <summary>True if the unit runs on other machines. They have their own programs, and their systemd may know more settings.</summary>
    public bool IsForOtherMachines { get; init; }

    public ImmutableArray<UnitProblem> Verify(string name, string path, string text)
    {
        var problems = new List<UnitProblem>();
        if (UnitName.Refusal(name) is { } refusal)
        {
            problems.Add(new(1, 1, $"{refusal}: fleet takes no such unit"));
        }

        // Other machines run only the instances of a template, so its %i is never empty.
        name = IsForOtherMachines && UnitName.IsTemplate(name) ? $"{UnitName.Prefix(name)}@10.{UnitName.Suffix(name)}" : name;
        problems.AddRange(TypedUnitFile.FindRemarks(text).Select(remark => new UnitProblem(remark.Line, remark.Column, remark.What)));
        var parsed = TypedUnitFile.Parse(text);

        // Other machines get the file from fleet, which removes the blanks after a backslash.
        text = IsForOtherMachines ? TypedUnitFile.Tidy(text) : text;
        var content = UnitFileReader.Read(text);
        problems.AddRange(content.Remarks.Select(remark => new UnitProblem(remark.Line, remark.Column, remark.What)));
        if (parsed is UnitFileResult.Refused { Failure: var failure })
        {
            string advice = failure.Advice is null ? "" : $" ({failure.Advice})";
            problems.Add(new(failure.Line, failure.Column, $"{failure.What}: fleetctl refuses the file{advice}"));
        }

        foreach (var placed in content.Options)
        {
            problems.AddRange(Problems(name, placed.Option).Select(what => new UnitProblem(placed.Line, placed.Column, what)
            {
                IsAdvice = IsForOtherMachines && IsHarmless(name, placed.Option),
                IsUnknown = KnownSettings.Problem(placed.Option) is not null,
                IsLenientCalendar = placed.Option.Name == "OnCalendar"
                    && _rules.FaultsOf(name, placed.Option).Any(fault => fault.Effect == FaultEffect.Kept),
            }));
        }

        var strays = content.Options.DistinctBy(placed => placed.Option.Section).Where(placed => IsOfOtherType(placed.Option, name));
        foreach (var stray in strays)
        {
            string what = $"[{stray.Option.Section}] has no effect in a .{UnitName.Suffix(name)} file: give it a file of its own";
            problems.Add(new(stray.Line, stray.Column, what) { IsAdvice = !IsForOtherMachines });
        }

        // A problem of the whole section is reported at its first line. Problems of single lines are reported above.
        var definition = Load(name, path, text);
        int line = content.Options.FirstOrDefault(placed => placed.Option.Section == UnitDefinitionLoader.OwnSection(name)).Line;
        var told = new SortedSet<string>(problems.Select(problem => problem.What), StringComparer.Ordinal);
        var untold = definition is { LoadError: { } error, Problems: [] } ? [error[(error.IndexOf(": ", StringComparison.Ordinal) + 2)..]]
            : definition.Problems.Where(problem => !HasOneThatBeginsWith(told, problem));
        problems.AddRange(untold.Where(refusal => !IsForOtherMachines || IsOfSystemd(refusal, definition)).Select(what => new UnitProblem(Math.Max(line, 1), 1, $"{what} (load state {definition.LoadState})")));

        return [.. problems.OrderBy(problem => problem.Line).ThenBy(problem => problem.Column)];
    }

    /// <summary>Returns the settings that systemd carries out and unitd does not.</summary>
    public ImmutableArray<string> IgnoredBy(string name, string path, string text) => Load(name, path, text).Ignored;

    /// <summary>
    /// Returns true if systemd refuses the unit too. All refusals of systemd have the same last word. A unit may lack a command or an address only because
    /// unitd does not support the setting that provides it.
    /// </summary>
    private static bool IsOfSystemd(string refusal, UnitDefinition definition) =>
        refusal.EndsWith("Refusing.", StringComparison.Ordinal)
        && !definition.Ignored.Any(setting => setting == "SuccessAction" || setting.StartsWith("Listen", StringComparison.Ordinal));

    private static bool IsOfOtherType(UnitOption option, string name) => option.Section is not ("Unit" or "Install")
        && KnownSettings.HasSection(option.Section)
        && option.Section != UnitDefinitionLoader.OwnSection(name);

    private static bool HasOneThatBeginsWith(SortedSet<string> texts, string beginning) =>
            texts.GetViewBetween(beginning, beginning + char.MaxValue).Min is not null;

    /// <summary>True for a name that may be of a newer systemd, and for a form that systemd carries out all the same.</summary>
    private bool IsHarmless(string unit, UnitOption option)
    {
        if (KnownSettings.Problem(option) is not null)
        {
            return KnownSettings.HasSection(option.Section) && !KnownSettings.Resembles(option.Name);
        }

        // systemd ignores a calendar that unitd keeps.
        return option.Name != "OnCalendar"
            && _rules.FaultsOf(unit, option).Any()
            && _rules.FaultsOf(unit, WithoutQuotes(option)).All(fault => fault.Effect == FaultEffect.Kept);
    }

    /// <summary>Unlike unitd, systemd takes quotes in its lists of paths, URLs and variables. A blank in them joins one word.</summary>
    private static UnitOption WithoutQuotes(UnitOption option) =>
        QuotedList().IsMatch(option.Name) && UnitWords.Split(option.Value) is { } words
            ? option with { Value = string.Join(' ', words.Select(word => word.Text.Replace(' ', '_'))) }
            : option;

    [GeneratedRegex(@"(Paths|Directories)\z|\A(Documentation|RequiresMountsFor|Symlinks|PassEnvironment|UnsetEnvironment)\z")]
    private static partial Regex QuotedList();

    private UnitDefinition Load(string name, string path, string text) => new UnitDefinitionLoader(specifiers).Load(name, new UnitSources(path, text, [], [], []));

    private IEnumerable<string> Problems(string unit, UnitOption option)
    {
        if (IsForOtherMachines && KnownSettings.Removal(option) is { } removal)
        {
            return [removal];
        }

        if (KnownSettings.HasSection(option.Section) && KnownSettings.IsOfLaterSystemd(option))
        {
            return [];
        }

        if (KnownSettings.Problem(option) is { } unknown)
        {
            return [IsForOtherMachines ? KnownSettings.Advise(option) : unknown];
        }

        return option.Value.Length == 0 || !KnownSettings.HasSection(option.Section) ? []
            : option.Name.StartsWith("Exec", StringComparison.Ordinal) && option.Name != "ExecPaths" ? ExecProblems(unit, option)
            : option.Name == "Environment" ? EnvironmentProblems(unit, option.Value)
            : _rules.FaultsOf(unit, option)
                .Select(fault => $"{fault.What}{(fault.Advice.Length > 0 ? $" ({fault.Advice})" : "")}{(fault.Effect == FaultEffect.Refused ? Refusal : "")}");
    }

    private IEnumerable<string> EnvironmentProblems(string unit, string value) =>
        UnitWords.Split(value) is not { } words ? [$"Invalid syntax, ignoring: {value}"]
        : words.Select(word => word.Text).Select(word =>
            !Specifiers.AreKnown(word, unit, specifiers) ? $"Failed to resolve specifiers in {word}, ignoring: Invalid slot (a percent sign is written %%)"
            : EnvironmentText.ParseAssignment(Specifiers.Expand(word, unit, specifiers)) is null ? $"Invalid environment assignment, ignoring: {word}"
            : null).OfType<string>();

    private IEnumerable<string> ExecProblems(string unit, UnitOption option)
    {
        foreach (var word in (UnitWords.Split(option.Value) ?? []).Where(word => word.HasUnknownEscape))
        {
            yield return $"Ignoring unknown escape sequences: \"{option.Value[word.Start..]}\" (a backslash is written \\\\)";
        }

        switch (ExecLine.Parse(option.Value, word => Specifiers.AreKnown(word, unit, specifiers) ? Specifiers.Expand(word, unit, specifiers) : null))
        {
            case ExecLineResult.Refused refused:
                yield return $"{refused.What}{(!refused.IsFatal ? "" : option.Name == "ExecStart" ? Refusal : ": systemd refuses the unit (load state bad-setting), unitd ignores the line")}";
                break;
            case ExecLineResult.Parsed parsed:
                foreach (var command in parsed.Commands)
                {
                    if (command.HasDetachedPrefix)
                    {
                        yield return $"Empty path in command line{(command.IsFailureIgnored ? ", ignoring" : "")}: '{option.Value}': a blank stands between the prefix and {command.Path}; "
                            + $"systemd {(command.IsFailureIgnored ? "ignores the line" : "refuses the unit")}, unitd runs it: write them together";
                    }

                    // systemd does not report commands whose failure is ignored.
                    bool isElsewhere = IsForOtherMachines || command.Path.StartsWith($"{FetchDirectory}/", StringComparison.Ordinal);
                    if (!isElsewhere && !command.IsFailureIgnored && WhyNotExecutable(command.Path) is { } why)
                    {
                        yield return $"Command {command.Path} is not executable: {why}: the command ends with 203/EXEC";
                    }
                }

                break;
        }
    }

    /// <summary>
    /// Returns why a program cannot be executed. Null if it can. A name without a slash is searched in the PATH that unitd gives to a unit without its own
    /// PATH.
    /// </summary>
    private static string? WhyNotExecutable(string program)
    {
        string? found = program.Contains('/', StringComparison.Ordinal) ? File.Exists(program) ? program : null
            : HostFacts.ProgramDirectories.Split(':').Select(directory => Path.Combine(directory, program)).FirstOrDefault(File.Exists);
        return found is null ? SystemError.NoSuchFile
            : (File.GetUnixFileMode(found) & (UnixFileMode.UserExecute | UnixFileMode.GroupExecute | UnixFileMode.OtherExecute)) == 0 ? SystemError.PermissionDenied
            : null;
    }
}
