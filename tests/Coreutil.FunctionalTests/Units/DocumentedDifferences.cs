namespace Coreutil.FunctionalTests.Units;

/// <summary>
/// Recognises the random scenarios whose units lead to a difference of docs/reference/differences.md, "unitd". It looks only at the unit
/// files, so no result of a run can excuse itself.
/// </summary>
internal sealed class DocumentedDifferences(Scenario scenario)
{
    private static readonly string[] _pulls = ["Requires", "Wants", "BindsTo"];
    private static readonly string[] _stopsWith = ["Requires", "BindsTo", "Requisite", "PartOf", "StopPropagatedFrom"];

    private readonly string[] _units = [.. scenario.Units.Select(unit => unit.Name)];

    public bool Apply => _units.Any(unit => RestartsWithBoundUnit(unit) || StartsConflictingUnits(unit) || StartsWhatStopsWithIt(unit));

    /// <summary>"A unit with BindsTo= restarts with a failed unit".</summary>
    private bool RestartsWithBoundUnit(string unit) => ValuesOf(unit, "BindsTo").Any(other => ValuesOf(other, "Restart").Any());

    /// <summary>"Contradicting dependencies may end otherwise": one start needs two units that exclude each other.</summary>
    private bool StartsConflictingUnits(string unit)
    {
        var started = Follow(unit, one => ValuesOf(one, _pulls));
        return started.Any(one => ValuesOf(one, "Conflicts").Any(started.Contains));
    }

    /// <summary>The same entry: the end of a unit starts another one, whose stop may be the cause or the effect of that end.</summary>
    private bool StartsWhatStopsWithIt(string unit)
    {
        var started = ValuesOf(unit, "OnSuccess", "OnFailure").SelectMany(next => Follow(next, one => ValuesOf(one, _pulls)));
        return started.Any(other => Follow(other, StoppedBy).Contains(unit) || Follow(unit, StoppedBy).Contains(other));
    }

    private IEnumerable<string> StoppedBy(string unit) =>
        _units.Where(other => ValuesOf(other, _stopsWith).Contains(unit)).Concat(ValuesOf(unit, "PropagatesStopTo"));

    /// <summary>Returns the unit and all that it leads to.</summary>
    private static List<string> Follow(string first, Func<string, IEnumerable<string>> next)
    {
        List<string> found = [first];
        for (int index = 0; index < found.Count; index++)
        {
            found.AddRange([.. next(found[index]).Except(found)]);
        }

        return found;
    }

    private IEnumerable<string> ValuesOf(string unit, params string[] settings) =>
        from line in scenario.Units.Single(one => one.Name == unit).Text.Split('\n')
        let parts = line.Split('=', 2)
        where settings.Contains(parts[0])
        select parts[1];
}
