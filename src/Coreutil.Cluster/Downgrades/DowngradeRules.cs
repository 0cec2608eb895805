using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;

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

        // 0.6.0 would set unknown files aside that this restore has promised to keep.
        foreach (var run in ClusterState.RunsOf(registry))
        {
            yield return $"{run.Title} is under way: wait for its end";
        }

        // 0.6.0 would let a command begin that a later one has cancelled.
        foreach (var ticket in registry.Tickets.Values.Where(ticket => ticket.IsWaiting))
        {
            yield return $"{ticket.Title} waits for its turn: wait for its end, or interrupt it";
        }
    }

    /// <param name="held">The units whose start is refused, because their data has vanished.</param>
    /// <param name="damage">What this machine's etcd has lost, or null.</param>
    internal static IEnumerable<string> OfMachine(IEnumerable<string> held, string? damage)
    {
        foreach (string unit in held)
        {
            yield return $"{unit} waits for its vanished data, and would start without it: restore it first, see 'fleetctl status'";
        }

        if (damage is not null)
        {
            yield return $"etcd would vote although {damage}: wait until it has caught up, see 'journalctl -u etcd'";
        }
    }
}
