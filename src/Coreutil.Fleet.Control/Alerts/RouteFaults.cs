using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Alerts;

/// <summary>The rules for routes.</summary>
internal static class RouteFaults
{
    /// <summary>An operation on a single instance has a planned gap. The limit still reports a bad release within 90 seconds.</summary>
    private static readonly TimeSpan _plannedGap = TimeSpan.FromSeconds(75);

    public static IEnumerable<Fault> Find(AlertFacts facts)
    {
        var (snapshot, changing) = (facts.Snapshot, facts.Changing);
        var table = new RoutingTable(snapshot);
        var steps = snapshot.OpenDeployments.SelectMany(deployment => deployment.Plan.Steps);
        var created = steps.Where(step => step is { From: null, Renames: null }).Select(step => step.Unit).ToHashSet();
        MachineState[] ingresses = [.. snapshot.Machines.Values.Where(machine => machine.Ingress is not null)];
        foreach (var routed in table.Routes.Where(routed => !table.IsInMaintenance(routed)))
        {
            // A route has no visitors before the end of its first deployment.
            bool isNew = routed.Units.All(job => created.Contains(job.Name));
            var wanted = Array.Find(routed.Units, job => job.TargetState == TargetState.Launched);
            if (isNew || wanted is null || FindOutage(routed, wanted, table, ingresses, facts) is not { } fault)
            {
                continue;
            }

            bool isPlanned = routed.Units.Any(job => changing.Contains(job.Name) || job.Requirements.Needs.Any(changing.Contains));
            bool hasLostMachine = ingresses is [] || routed.Units.Any(job => snapshot.Absent.ContainsKey(job.TargetMachine ?? ""));
            yield return isPlanned && !hasLostMachine ? fault with { Delay = FindPlannedGap(routed, snapshot), AddsUp = false } : fault;
        }
    }

    /// <summary>Only the user can tell a slow start from a bad release. So the file's timeout counts, until something fails.</summary>
    private static TimeSpan FindPlannedGap(RoutedService routed, RegistrySnapshot snapshot)
    {
        var declared = routed.Units.Max(job => job.Requirements.DeployTimeout) ?? TimeSpan.Zero;
        var concerned = routed.Units.SelectMany(job => job.Requirements.Needs.Add(job.Name)).ToHashSet();
        bool isRestored = snapshot.OpenDeployments.Any(one => one.IsRestoring && one.Plan.Steps.Any(step => concerned.Contains(step.Unit)));
        bool hasFailed = isRestored || snapshot.Move?.Failure is not null;
        return declared > _plannedGap && !hasFailed ? declared : _plannedGap;
    }

    private static Fault? FindOutage(RoutedService routed, Job unit, RoutingTable table, MachineState[] ingresses, AlertFacts facts)
    {
        var route = routed.Route;
        var healthy = table.FindPresumedHealthy(routed.Units);
        var serving = table.FindCandidates(routed.Units).Where(one => healthy.Contains(one.State) || Lingers(one.State)).ToArray();
        if (serving.Length == 0)
        {
            var published = facts.Snapshot.StatesOf(unit.Name).FirstOrDefault();
            string? trouble = published is { IsStandby: true, Trouble: null } ? "is a standby" : published?.Trouble;
            bool isPlaced = unit.IsGlobal || facts.Snapshot.Machines.ContainsKey(unit.TargetMachine ?? "");
            var (reason, verb) = isPlaced ? (trouble ?? "does not run", "logs") : ("is not on a reachable machine", "why");
            string cause = $"{route} has no healthy instance: {unit.Name} {reason}{NameFailedService(unit, table)}";
            return AlertKind.RouteDown.Of(route.Address, cause, "fleetctl", verb, unit.Name);
        }

        if (!ingresses.Any(Reaches))
        {
            return AlertKind.RouteDown.Of(route.Address, $"{route} has no running ingress that can reach an instance", "fleetctl status");
        }

        foreach (var machine in ingresses)
        {
            if (machine.Ingress!.Report?.Closed.FirstOrDefault(one => one.Address == route.Address) is { } closed)
            {
                string cause = $"{route} is closed at the ingress on {facts.NameOf(machine.Id)}: {closed.Reason}";
                return AlertKind.RouteDown.Of(route.Address, cause, "fleetctl status");
            }

            if (machine.Ingress.Error is null && !Reaches(machine))
            {
                string cause = $"{route} reaches no instance through the ingress on {facts.NameOf(machine.Id)}";
                return AlertKind.RouteDown.Of(route.Address, cause, "fleetctl status");
            }
        }

        if (Array.Find(ingresses, machine => machine.Vitals.FailingRoutes.Contains(route.Address)) is { } witness)
        {
            var visits = Array.Find(witness.Vitals.FailedVisits, one => one.Address == route.Address);
            string? instance = serving.FirstOrDefault(one => one.Endpoint == visits?.Endpoint).State?.UnitName;
            string symptom = visits?.Hangs == true ? "does not answer" : "returns 5xx, breaks off or is given up";
            string cause = $"{route} fails at the ingress on {facts.NameOf(witness.Id)}: {instance ?? unit.Service} {symptom}";
            string logged = instance ?? serving[0].State.UnitName;
            return AlertKind.RouteFails.Of(route.Address, cause + NameFailedService(unit, table), "fleetctl logs", logged);
        }

        return null;

        bool Lingers(PublishedState state) => state.IsLingering && healthy is [];

        bool Reaches(MachineState machine) => machine.Ingress is { Error: null } ingress
            && serving.Select(one => one.Endpoint).Except(ingress.Report?.Unreachable ?? []).Any();
    }

    /// <summary>Continues a cause with the first service of <c>Connect=</c> that is down. Null if all are up.</summary>
    private static string? NameFailedService(Job unit, RoutingTable table) => unit.Application.Connections
        .Where(connection => table.FindPresumedHealthy(table.UnitsOf(connection.Service)).Length == 0)
        .Select(connection => $"; it connects to {connection.Service}, which has no healthy instance")
        .FirstOrDefault();
}
