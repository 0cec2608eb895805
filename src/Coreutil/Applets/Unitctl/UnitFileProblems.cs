using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Supplies;
using Coreutil.Supervisor.Loading;

namespace Coreutil.Applets.Unitctl;

/// <summary>The problems that systemd and fleet have with a unit file. fleetctl and <c>unitctl verify</c> both report them.</summary>
internal static class UnitFileProblems
{
    private const int MostProblems = 100;

    public static ImmutableArray<UnitProblem> Find(UnitVerifier verifier, string name, string path, string text)
    {
        var verified = verifier.Verify(name, path, AsLoaded(text));
        var faultyLines = verified.Select(problem => problem.Line).ToHashSet();
        UnitProblem[] ofFleet =
        [
            .. XFleetWarnings.Find(name, text).Select(warning => new UnitProblem(warning.Line, 1, warning.What)
            {
                IsAdvice = !warning.IsRefusal && !faultyLines.Contains(warning.Line),
            }),
        ];

        // systemd takes a misplaced rule of fleet for an unknown setting, which would be a second and worse message about that line.
        var lines = ofFleet.Select(problem => problem.Line).ToHashSet();
        var ofSystemd = verified
            .Where(problem => !lines.Contains(problem.Line) || !problem.What.StartsWith("unknown", StringComparison.OrdinalIgnoreCase));
        UnitProblem[] all = [.. ofFleet.Concat(ofSystemd).OrderBy(problem => problem.Line)];
        if (all.Length <= MostProblems)
        {
            return [.. all];
        }

        var summary = all[MostProblems] with
        {
            What = $"and {all.Length - MostProblems} more problems from here on",
            IsAdvice = all.Skip(MostProblems).All(problem => problem.IsAdvice),
        };
        return [.. all.Take(MostProblems), summary];
    }

    /// <summary>The unit manager never sees $FETCH_DIRECTORY in a unit with <c>Fetch=</c>.</summary>
    private static string AsLoaded(string text) =>
        text.Contains("Fetch", StringComparison.Ordinal) ? LoadedText.WithFetchDirectory(text, UnitVerifier.FetchDirectory) : text;
}
