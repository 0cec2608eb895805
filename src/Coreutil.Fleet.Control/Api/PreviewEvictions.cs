using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Api;

/// <summary>A preview that must end, so that a command can succeed.</summary>
internal sealed record Evicted(Preview Preview, Eviction Eviction);

/// <summary>Finds the previews that are in the way of a permanent application or a drain, by trying the command without them.</summary>
/// <param name="app">The application. Null for a drain.</param>
/// <param name="findUnplaced">Returns the command's units that would get no machine in a cluster, or throws its refusal.</param>
internal sealed class PreviewEvictions(string? app, RegistrySnapshot snapshot, Func<RegistrySnapshot, string[]> findUnplaced)
{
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
            Data = data.Aggregate(snapshot.Data, (catalog, record) => catalog.With(record.Place, [])),
            Deployments = snapshot.Deployments.RemoveRange(running.Select(deployment => deployment.Number)),
        };
    }

    /// <summary>Returns as few previews as suffice. If there is a choice, those with the nearest deadline go.</summary>
    /// <param name="newUnits">The command's units. A preview to which a permanent unit connects is no guest, and stays.</param>
    /// <exception cref="FleetApiException">The command is refused without the previews too.</exception>
    public Evicted[] Find(IEnumerable<Job> newUnits)
    {
        var clients = snapshot.Jobs.Values.Where(job => !snapshot.IsOfPreview(job)).Concat(newUnits);
        List<Preview> gone =
        [
            .. snapshot.Previews.Values.Where(one => !one.IsRemoved && one.App != app && !PreviewRules.IsNeeded(one, clients, snapshot))
                .OrderByDescending(one => one.Deadline ?? DateTimeOffset.MaxValue),
        ];
        if (gone.Count == 0 || FindCause(snapshot, unplacedAnyway: []) is null)
        {
            return [];
        }

        string[] unplacedAnyway = findUnplaced(Without(snapshot, gone));
        var evicted = new List<Evicted>();
        foreach (var preview in gone.ToArray())
        {
            if (FindCause(Without(snapshot, [.. gone.Except([preview])]), unplacedAnyway) is { } cause)
            {
                evicted.Add(new(preview, new(cause, app)));
            }
            else
            {
                gone.Remove(preview);
            }
        }

        return [.. evicted];
    }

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
                ErrorCode.DataInUse or ErrorCode.SharedWithPreview => $"it has a directory or a volume that {app} needs",
                ErrorCode.OtherApp => $"it has a unit whose name {app} needs",
                _ => $"the units of {app} cannot run beside it",
            };
        }
    }
}
