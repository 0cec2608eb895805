using Coreutil.Cluster.Backups;
using Coreutil.Fleet.Messages;

namespace Coreutil.Applets.Membership;

/// <summary>Tells how to start the sticky units of a machine that a restored cluster has lost.</summary>
internal static class StickyAdvice
{
    public static IEnumerable<string> For(OtherMachine machine, string label)
    {
        var groups = machine.Groups ?? [.. machine.StickyUnits.Select(unit => new[] { unit })];
        foreach (string[] group in groups)
        {
            // Only a strict unit holds its group back. One restore takes the group along, but only if each unit has a backup.
            bool isHeldBack = group.Length > 1 && group.Any(unit => IsStrict(machine, unit));
            if (!isHeldBack || group.All(unit => HasBackup(machine, unit)))
            {
                foreach (string unit in group)
                {
                    yield return $"{unit} is sticky, and waits until {label} is back. {AdviseAlone(machine, unit)}";
                }
            }
            else
            {
                yield return $"{string.Join(" and ", group)} are sticky, and wait together until {label} is back. "
                    + AdviseTogether(machine, group);
            }
        }
    }

    private static string AdviseAlone(OtherMachine machine, string unit)
    {
        if (HasBackup(machine, unit))
        {
            return $"If that is switched off: {Restore(unit)}";
        }

        string commands = IsStrict(machine, unit) ? UseEmpty(unit) : $"{Hint.Line("unload", unit)} && {Hint.Line("start", unit)}";
        return $"To start it without its data: {commands}";
    }

    /// <summary>
    /// fleet moves no placed unit away from its group, so all are unloaded first. The restores follow the empty starts, because these
    /// would give up restored data that two units share.
    /// </summary>
    private static string AdviseTogether(OtherMachine machine, string[] group)
    {
        string[] saved = Array.FindAll(group, unit => HasBackup(machine, unit));
        string[] commands =
        [
            Hint.Line("unload", group),
            .. group.Except(saved).Where(unit => IsStrict(machine, unit)).Select(UseEmpty),
            .. saved.Select(Restore),
            Hint.Line("start", group),
        ];
        string purpose = saved.Length == 0
            ? "To start them without their data"
            : $"If that is switched off, to start them with only the data of {string.Join(" and ", saved)}";
        return $"{purpose}: {string.Join(" && ", commands)}";
    }

    private static bool HasBackup(OtherMachine machine, string unit) => machine.BackedUpUnits?.Contains(unit) == true;

    private static bool IsStrict(OtherMachine machine, string unit) => machine.StrictUnits?.Contains(unit) == true;

    private static string Restore(string unit) => Hint.Line("data restore --force", unit);

    private static string UseEmpty(string unit) => Hint.Line("data use --empty", unit);
}
