using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Alerts;

/// <summary>Finds the changes of a primary that no command has caused. They are over before the delay of any other alert.</summary>
internal static class PrimaryChanges
{
    /// <summary>
    /// Returns the primaries to remember, and an alert for each one that has replaced a known one. A known primary stays while its service
    /// has none, because the next one may come much later.
    /// </summary>
    public static (KnownPrimary[] Primaries, Alert[] Changes) Find(RegistrySnapshot snapshot, KnownPrimary[] known)
    {
        var table = new RoutingTable(snapshot);
        var changing = new Lazy<HashSet<string>>(() => AlertFacts.FindChanging(snapshot));
        var earlier = known.Where(primary => !IsPlannedToStop(primary)).ToLookup(primary => Instance.ServiceOf(primary.Unit));
        List<KnownPrimary> primaries = [];
        List<Alert> changes = [];
        foreach (var units in snapshot.Jobs.Values.Where(job => job.Requirements.Service.HasPrimary).GroupBy(job => job.Service))
        {
            var former = earlier[units.Key].FirstOrDefault();
            var claim = table.FindClaims([.. units]).FirstOrDefault();
            var present = claim is null ? former : new(claim.UnitName, claim.MachineId);
            if (former is not null && present != former)
            {
                changes.Add(Describe(units.Key, former, present!, snapshot));
            }

            if (present is not null && !IsPlannedToStop(present))
            {
                primaries.Add(present);
            }
        }

        return ([.. primaries], [.. changes]);

        bool IsPlannedToStop(KnownPrimary primary)
        {
            bool isWanted = snapshot.Jobs.GetValueOrDefault(primary.Unit) is { TargetState: TargetState.Launched };
            bool isRebooted = snapshot.Drains.GetValueOrDefault(primary.Machine)?.Reboot is not null;
            return !isWanted || isRebooted || changing.Value.Contains(primary.Unit);
        }
    }

    private static Alert Describe(string service, KnownPrimary former, KnownPrimary present, RegistrySnapshot snapshot)
    {
        string cause = $"{Place(present)} has replaced {Place(former)} as the primary, and no command of fleet has asked for that";
        string verb = snapshot.Machines.ContainsKey(former.Machine) ? "logs" : "why";
        return AlertKind.PrimaryChanged.Of(service, cause, "fleetctl", verb, former.Unit).Alert;

        string Place(KnownPrimary primary) => $"{primary.Unit} on {snapshot.NameOf(primary.Machine)}";
    }
}
