using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Data;

namespace Coreutil.Cluster.Removal;

/// <summary>Data that leaves the cluster with a machine, whether its units still exist or not.</summary>
/// <param name="IsStrict">A unit with <c>Sticky=strict</c> has used it, so the removal needs <c>--force</c>.</param>
/// <param name="HasBackup">One of its units has <c>Backup=</c>.</param>
internal sealed record DataLoss(string Text, bool IsStrict, bool HasBackup)
{
    /// <summary>The preview that has the data, or null.</summary>
    public string? Preview { get; init; }

    public static IEnumerable<DataLoss> Find(RegistrySnapshot registry, string machineId, string label)
    {
        foreach (var record in registry.Data.Records)
        {
            var uses = record.Uses.RemoveAll(use => use.Machine != machineId || use.Standing == DataStanding.Older);
            if (uses.IsEmpty)
            {
                continue;
            }

            string copy = uses.All(use => use.IsUnchosen) ? "a second copy" : "the current copy";
            string users = string.Join(' ', uses.Select(use => use.Unit)).Trim() is { Length: > 0 } names ? $" ({names})" : "";
            bool hasBackup = uses.Any(use => registry.Jobs.GetValueOrDefault(use.Unit)?.Application.Backup is not null);
            yield return new($"{label} has {copy} of {record.Place}{users}", uses.Any(IsStrict), hasBackup)
            {
                Preview = registry.FindPreview(uses[0].App)?.App,
            };
        }

        // The file of a unit without a machine may have changed since its last use.
        bool IsStrict(DataUse use) => registry.Jobs.GetValueOrDefault(use.Unit)?.Requirements.IsStrict ?? use.IsStrict;
    }
}
