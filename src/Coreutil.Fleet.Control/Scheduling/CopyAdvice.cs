using Coreutil.Fleet.Registry.Data;

namespace Coreutil.Fleet.Scheduling;

/// <summary>Says how to choose between two copies. It offers only the choices that <see cref="DataOrders"/> accepts.</summary>
internal static class CopyAdvice
{
    /// <summary>Returns the warning with its advice.</summary>
    public static string Describe(DataWarning warning, ClusterState state) => $"{warning.Cause}: {Advise(warning, state)}";

    private static string Advise(DataWarning warning, ClusterState state)
    {
        if (warning.Keeper is not { } unit)
        {
            return "repeat it when that machine can take it";
        }

        bool isFree = state.TakesUnits(warning.Other) && !MayGoToSibling(unit, warning.Other, state);
        string? take = isFree ? FindCommand(unit, warning.Other, state) : null;
        if (warning.Here is null)
        {
            return take is null ? "choose that copy when that machine can take it" : $"move it there with {take}";
        }

        string keep = $"keep this copy {Offer(FindCommand(unit, warning.Here, state))}";
        if (FormerDisk.Is(warning.Other))
        {
            return $"restore the files if they are missing, and {keep}";
        }

        return $"{keep}, or take the other {Offer(take)}";
    }

    /// <summary>A copy that the instance has never had becomes that of another one as soon as the engine places it there.</summary>
    private static bool MayGoToSibling(string unit, string machineId, ClusterState state)
    {
        var records = state.Data.UsedBy(unit).Where(record => !record.Uses.Any(use => (use.Unit, use.Machine) == (unit, machineId)));
        var siblings = state.Jobs.Values.Where(job => job.Name != job.Service && DataView.AreSiblings(job.Name, unit));
        return records.Any(record => siblings.SelectMany(DataView.PlacesOf).Contains(record.Place));
    }

    private static string Offer(string? command) => command is null ? "once its machine can take the units" : $"with {command}";

    private static string? FindCommand(string unit, string machineId, ClusterState state)
    {
        string? refusal = new DataOrders(state, now: default).Use(unit, machineId, isForced: false, strays: []);
        return refusal is null ? DataTexts.Use(unit, machineId) : null;
    }
}
