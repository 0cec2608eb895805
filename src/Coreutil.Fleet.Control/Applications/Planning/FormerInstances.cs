using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Applications.Planning;

/// <summary>Finds the destroyed instances of a template that have left data, so that they come back under their numbers.</summary>
internal static class FormerInstances
{
    /// <summary>The instances that one command destroys end within this time, in no particular order.</summary>
    private static readonly TimeSpan _oneCommand = TimeSpan.FromSeconds(5);

    /// <summary>Returns first those that were destroyed last, because their data is the newest, and among these the low numbers.</summary>
    public static string[] Of(string template, ClusterState state)
    {
        DataUse[] uses =
        [
            .. from record in state.Data.Records
               from use in record.Uses
               where UnitName.Template(use.Unit) == template && !state.Jobs.ContainsKey(use.Unit) && NeedsNumber(record, use)
               select use,
        ];
        var last = uses.Select(use => use.Time).DefaultIfEmpty().Max();
        return [.. uses.OrderBy(AgeOf).ThenBy(use => InstanceNumber.Of(use.Unit)).Select(use => use.Unit).Distinct()];

        // A use is still placed until the engine has seen that its unit is gone.
        long AgeOf(DataUse use) => use.IsPlaced ? -1 : (long)((last - use.Time) / _oneCommand);
    }

    /// <summary>An instance that is not sticky needs its number only if the name of its data has it.</summary>
    private static bool NeedsNumber(DataRecord record, DataUse use) => use.Standing != DataStanding.Older
        && (use.Role != DataRole.Guest || record.Name.Contains(UnitName.Instance(use.Unit), StringComparison.Ordinal));
}
