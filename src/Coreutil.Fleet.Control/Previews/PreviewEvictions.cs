using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Previews;

/// <summary>A preview that must stop, so that a command can succeed.</summary>
/// <param name="Cause">Continues "because".</param>
/// <param name="Taken">Its data whose name the command needs.</param>
internal sealed record Evicted(Preview Preview, string Cause, DataPlace[] Taken);

/// <summary>Finds the previews that are in the way of a permanent application or a drain, by trying the command without them.</summary>
/// <param name="app">The application. Null for a drain.</param>
/// <param name="findUnplaced">Returns the command's units that would get no machine in a cluster, or throws its refusal.</param>
internal sealed class PreviewEvictions(string? app, RegistrySnapshot snapshot, Func<RegistrySnapshot, string[]> findUnplaced)
{
    private string NeedsData => $"it has a directory or a volume that {app} needs";

    /// <summary>Returns the cluster after the removal of these previews.</summary>
    public static RegistrySnapshot Without(RegistrySnapshot snapshot, IReadOnlyCollection<Preview> previews)
    {
        if (previews.Count == 0)
        {
            return snapshot;
        }

        var ids = previews.Select(preview => preview.Id).ToHashSet();
        string[] units = [.. snapshot.Jobs.Keys.Where(name => ids.Contains(snapshot.FindPreviewOf(snapshot.Jobs[name])?.Id ?? ""))];
        var data = snapshot.Data.Records.Where(record => previews.Any(preview => PreviewRules.Owns(preview, record)));
        var running = snapshot.OpenDeployments.Where(deployment => previews.Any(preview => preview.App == deployment.Plan.App));
        return snapshot with
        {
            Previews = snapshot.Previews.RemoveRange(ids),
            Jobs = snapshot.Jobs.RemoveRange(units),
            StatesByUnit = snapshot.StatesByUnit.RemoveRange(units),
            Data = data.Aggregate(snapshot.Data, (catalog, record) => catalog.With(record.Place, null)),
            Deployments = snapshot.Deployments.RemoveRange(running.Select(deployment => deployment.Number)),
        };
    }

    /// <summary>Returns as few previews as suffice. If there is a choice, those with the nearest deadline go.</summary>
    /// <param name="newUnits">The command's units. A preview to which a permanent unit connects stays.</param>
    /// <exception cref="FleetApiException">The command is refused without the previews too.</exception>
    public Evicted[] Find(IReadOnlyCollection<Job> newUnits)
    {
        var clients = snapshot.Jobs.Values.Where(job => !snapshot.IsOfPreview(job)).Concat(newUnits);
        List<Preview> gone =
        [
            .. snapshot.Previews.Values.Where(one => !one.IsRemoved && one.App != app && !PreviewRules.IsNeeded(one, clients, snapshot))
                .OrderByDescending(one => one.Deadline ?? DateTimeOffset.MaxValue),
        ];
        var taken = gone.ToDictionary(one => one.Id, one => PreviewStops.FindTaken(one, newUnits, snapshot));
        if (gone.Count == 0 || (taken.Values.All(places => places is []) && FindCause(snapshot, unplacedAnyway: []) is null))
        {
            return [];
        }

        string[] unplacedAnyway = findUnplaced(Without(snapshot, gone));
        var evicted = new List<Evicted>();
        foreach (var preview in gone.ToArray())
        {
            string? cause = FindCause(Without(snapshot, [.. gone.Except([preview])]), unplacedAnyway);
            if (taken[preview.Id] is not [] || (cause is not null && !HasLeft(preview)))
            {
                evicted.Add(new(preview, cause ?? NeedsData, taken[preview.Id]));
            }
            else
            {
                gone.Remove(preview);
            }
        }

        return [.. evicted];
    }

    private bool HasLeft(Preview preview) => preview is { IsActive: true, Stop: not null } && PreviewRules.UnitsOf(preview, snapshot) is [];

    /// <summary>Returns null if the command succeeds in this cluster as well as it can.</summary>
    private string? FindCause(RegistrySnapshot trial, string[] unplacedAnyway)
    {
        try
        {
            return findUnplaced(trial).Except(unplacedAnyway).FirstOrDefault() is { } unit ? $"no machine fits {unit} beside it" : null;
        }
        catch (FleetApiException refused)
        {
            return refused.Code switch
            {
                ErrorCode.AddressInUse => $"it has a route, a port or a container's name that {app} needs",
                ErrorCode.DataInUse => NeedsData,
                ErrorCode.SharedWithPreview => $"it has a directory, or a path of a host, that {app} needs",
                ErrorCode.OtherApp => $"it has a unit whose name {app} needs",
                _ => $"the units of {app} cannot run beside it",
            };
        }
    }
}
