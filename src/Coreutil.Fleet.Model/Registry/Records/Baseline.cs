using System.Text.Json.Serialization;

namespace Coreutil.Fleet.Registry.Records;

public enum DowntimeCause
{
    Reboot,
    Setup,
    Removal,
}

/// <summary>
/// What was healthy in the cluster before a machine was taken down. It is stored until all of that is healthy again, so a repeated command
/// does not take the outage for the normal state.
/// </summary>
/// <param name="Machines">The machines whose fleetd ran, each with its healthy units.</param>
/// <param name="Members">The IDs of the healthy members of etcd.</param>
/// <param name="Ingresses">The machines whose ingress served.</param>
/// <param name="Primaries">A unit of each service that had a primary.</param>
public sealed record Baseline(
    DowntimeCause Cause, Dictionary<string, string[]> Machines, string[] Members, string[] Ingresses, string[] Primaries)
{
    /// <summary>The JSON reader lets null into lists.</summary>
    [JsonIgnore]
    public bool HasNull => Machines.Values.Concat([Members, Ingresses, Primaries]).Any(names => names is null || names.Contains(null));

    /// <summary>Adds what was healthy before an earlier attempt.</summary>
    public Baseline With(Baseline earlier)
    {
        var machines = new Dictionary<string, string[]>(Machines);
        foreach (var (id, units) in earlier.Machines)
        {
            machines[id] = [.. units.Union(machines.GetValueOrDefault(id, []))];
        }

        return this with
        {
            Machines = machines,
            Members = [.. Members.Union(earlier.Members)],
            Ingresses = [.. Ingresses.Union(earlier.Ingresses)],
            Primaries = [.. Primaries.Union(earlier.Primaries)],
        };
    }
}
