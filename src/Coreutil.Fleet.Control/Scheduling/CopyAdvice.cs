using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Data;

namespace Coreutil.Fleet.Scheduling;

/// <summary>Says how to choose between two copies. It offers only the choices that <see cref="DataOrders"/> accepts.</summary>
internal static class CopyAdvice
{
    /// <summary>Returns the warning with its advice.</summary>
    public static string Describe(DataWarning warning, ClusterState state) => $"{warning.Cause}: {Advise(warning, state)}";

    private static string Advise(DataWarning warning, ClusterState state)
    {
        // A job keeps no copy of its own, so there is nothing to choose. It has only run on the wrong machine.
        if (warning.Keeper is not { } unit)
        {
            return "repeat it when that machine can take it";
        }

        bool canTakeOther = state.TakesUnits(warning.Other) && !MayGoToSibling(unit, warning.Other, state);
        string? takeOther = canTakeOther ? FindCommand(unit, warning.Other, state) : null;

        // The copy on the unit's machine is not worth keeping, so the other one is the only choice.
        if (warning.Here is not { } here)
        {
            return takeOther is null ? "choose that copy when that machine can take it" : $"move it there with {takeOther}";
        }

        // The other copy was on a disk that the machine no longer has, so it cannot be chosen.
        string keep = $"keep this copy {Offer(FindCommand(unit, here, state))}";
        if (FormerDisk.Is(warning.Other))
        {
            return $"restore the files if they are missing, and {keep}";
        }

        return $"{keep}, or take the other {Offer(takeOther)}";
    }

    /// <summary>
    /// True if another instance of the same template names this data too, and the copy on that machine has never been this unit's. The
    /// engine could place that instance there before the user has typed our command, which would then be refused.
    /// </summary>
    private static bool MayGoToSibling(string unit, string machineId, ClusterState state)
    {
        var neverUsedThere = state.Data.UsedBy(unit).Where(record => !record.Uses.Any(use => use.Unit == unit && use.Machine == machineId));
        var siblings = state.Jobs.Values.Where(job => IsInstance(job) && DataView.AreSiblings(job.Name, unit));
        return neverUsedThere.Any(record => siblings.SelectMany(DataView.PlacesOf).Contains(record.Place));

        static bool IsInstance(Job job) => job.Name != job.Service;
    }

    private static string Offer(string? command) => command is null ? "once its machine can take the units" : $"with {command}";

    /// <summary>Returns the <c>data use</c> that chooses the copy on this machine, or null if it would be refused.</summary>
    private static string? FindCommand(string unit, string machineId, ClusterState state)
    {
        // The trial only changes this object, which nobody stores, so its time does not matter.
        var trial = new DataOrders(state, now: default);
        string? refusal = trial.Use(unit, machineId, isForced: false, strays: []);
        return refusal is null ? DataTexts.Use(unit, machineId) : null;
    }
}
