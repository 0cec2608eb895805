using System.Collections.Immutable;
using Coreutil.Supervisor.Supervision;
using Coreutil.Supervisor.Units;
using Coreutil.Units;
using Coreutil.Units.Files;

namespace Coreutil.Supervisor.Requests;

/// <summary>systemctl accepts patterns wherever it accepts unit names. They stand for units in memory.</summary>
internal static class UnitPatterns
{
    /// <summary>Keeps names, and replaces each pattern by the units in memory that match.</summary>
    /// <param name="isAll">False: only the units of list-units can match.</param>
    public static ImmutableArray<string> Expand(UnitSupervisor supervisor, ImmutableArray<string> names, bool isAll)
    {
        if (isAll)
        {
            supervisor.Units.LoadReferred();
        }

        if (!names.Any(ShellPattern.IsPattern))
        {
            return [.. names.Distinct()];
        }

        string[] present = [.. supervisor.Units.InMemory.Where(unit => isAll || IsShown(supervisor, unit)).Select(unit => unit.Name)];
        return [.. names.SelectMany(Matches).Distinct()];

        IEnumerable<string> Matches(string name) =>
            ShellPattern.IsPattern(name) ? present.Where(unit => ShellPattern.IsMatch(name, unit)) : [name];
    }

    public static bool IsShown(UnitSupervisor supervisor, SupervisedUnit unit) =>
        unit.State.Activity != Activity.Inactive || supervisor.Units.JobOf(unit.Name) is not null;
}
