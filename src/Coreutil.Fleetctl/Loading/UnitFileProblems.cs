using System.Collections.Immutable;
using System.Text.RegularExpressions;
using Coreutil.Fleet.Applications.Planning;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Supervisor.Loading;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Loading;

/// <summary>The problems that systemd and fleet have with a unit file. fleetctl and <c>unitctl verify</c> both report them.</summary>
public static partial class UnitFileProblems
{
    private const int MostProblems = 100;

    /// <param name="unfilled">The text with its placeholders, because their values are never meant for a shell. Null: it has none.</param>
    public static ImmutableArray<UnitProblem> Find(UnitVerifier verifier, string name, string path, string text, string? unfilled = null)
    {
        unfilled ??= text;
        if (Path.GetExtension(path) == ".container")
        {
            name = Path.ChangeExtension(name, ".service");
            (text, unfilled) = (AsService(text), AsService(unfilled));
        }

        var verified = verifier.Verify(name, path, AsLoaded(text));
        UnitProblem[] ofFleet =
        [
            .. XFleetWarnings.Find(name, text).Select(warning => new UnitProblem(warning.Line, 1, warning.What)
            {
                IsAdvice = warning.IsHarmless,
            }),
        ];

        // systemd takes a misplaced rule of fleet for an unknown setting, which would be a second and worse message about that line.
        var lines = ofFleet.Select(problem => problem.Line).ToHashSet();
        var ofSystemd = verified.Where(problem => !lines.Contains(problem.Line) || !problem.IsUnknown);
        if (IsFiredByFleet(name, text))
        {
            ofSystemd = ofSystemd.Select(problem => problem.IsLenientCalendar ? problem with { IsAdvice = true, IsNote = true } : problem);
        }

        var ofShell = FindShellSyntax(unfilled, isNote: !verifier.IsForOtherMachines);
        UnitProblem[] all = [.. ofFleet.Concat(ofSystemd).Concat(ofShell).OrderBy(problem => problem.Line)];
        if (all.Length <= MostProblems)
        {
            return [.. all];
        }

        var summary = all[MostProblems] with
        {
            What = $"and {all.Length - MostProblems} more problems from here on",
            IsAdvice = all.Skip(MostProblems).All(problem => problem.IsAdvice),
            IsNote = all.Skip(MostProblems).All(problem => problem.IsNote),
        };
        return [.. all.Take(MostProblems), summary];
    }

    /// <summary>With <c>--strict</c> advice counts too, except for a note.</summary>
    public static bool Fails(UnitProblem problem, bool isStrict) => !problem.IsAdvice || (isStrict && !problem.IsNote);

    /// <param name="isNote">The file is only for this machine, whose own verification would pass it.</param>
    private static IEnumerable<UnitProblem> FindShellSyntax(string text, bool isNote) =>
        from placed in UnitFileReader.Read(text).Options
        let note = ShellSyntax.FindNote(placed.Option)
        where note is not null
        select new UnitProblem(placed.Line, placed.Column, note) { IsAdvice = isNote, IsNote = isNote };

    /// <summary>fleet fires a timer with <c>Once=true</c> itself, so its calendar may have a form that only systemd refuses.</summary>
    private static bool IsFiredByFleet(string name, string text) => UnitName.Suffix(name) == "timer"
        && TypedUnitFile.Parse(text) is UnitFileResult.Parsed parsed
        && XFleetRequirements.Read(name, parsed.File).Application.Schedule is not null;

    /// <summary>Gives a container's section and its references to Quadlet's files their stored names. All lines stay.</summary>
    private static string AsService(string container)
    {
        string text = BuiltImage().Replace(TypedUnitFile.Tidy(container), "Image=localhost/built");
        string[] lines = text.Split('\n');
        if (UnitFileParser.Parse(text) is UnitFileResult.Parsed parsed)
        {
            var references = parsed.File.Options.Zip(parsed.Lines).Where(placed => UnitReferences.AreIn(placed.First));
            foreach (int index in references.SelectMany(placed => Enumerable.Range(placed.Second - 1, placed.First.Value.Count('\n') + 1)))
            {
                lines[index] = QuadletType().Replace(lines[index], ".service");
            }
        }

        return string.Join('\n', lines).Replace($"[{ContainerSection.Typed}]", $"[{ContainerSection.Stored}]", StringComparison.Ordinal);
    }

    /// <summary>The unit manager never sees $FETCH_DIRECTORY in a unit with <c>Fetch=</c>, and gets a command for a container.</summary>
    private static string AsLoaded(string text)
    {
        if (text.Contains($"[{ContainerSection.Stored}]", StringComparison.Ordinal))
        {
            text += "\n\n[Service]\nExecStart=/bin/sh\n";
        }

        return text.Contains("Fetch", StringComparison.Ordinal) ? SettingPaths.WithFetchDirectory(text, UnitVerifier.FetchDirectory) : text;
    }

    [GeneratedRegex(@"\.(container|network|volume)(?![\w.@-])")]
    private static partial Regex QuadletType();

    [GeneratedRegex("""^[ \t]*Image[ \t]*=.*\.build"?[ \t]*$""", RegexOptions.Multiline)]
    private static partial Regex BuiltImage();
}
