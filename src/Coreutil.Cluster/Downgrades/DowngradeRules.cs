using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;

namespace Coreutil.Cluster.Downgrades;

/// <summary>Names what the release before this one would misread. Each release must bring these rules up to date.</summary>
public static class DowngradeRules
{
    /// <summary>The revision of the fleetd of <see cref="Previous"/>.</summary>
    internal const int PreviousRevision = Revisions.Release06;

    /// <summary>The release before this one, with any third number.</summary>
    public static Version Previous { get; } = new(0, 7);

    /// <summary>Returns null if the way back to this release is known.</summary>
    internal static string? WhyUnknown(Version wanted) => (wanted.Major, wanted.Minor) == (Previous.Major, Previous.Minor)
        ? null
        : $"coreutil {ProgramVersion.Current} goes back only to {Previous}, not to {wanted}: see \"Downgrade\" in the guide to upgrades";

    /// <param name="revision">That of the earlier fleetd.</param>
    internal static IEnumerable<string> OfCluster(RegistrySnapshot registry, int revision)
    {
        foreach (var job in registry.Jobs.Values.Where(job => job.Application.NeededRevision > revision))
        {
            yield return $"{job.Name} needs a later release for {job.Application.Used}=: deploy it without that setting, or destroy it";
        }
    }
}
