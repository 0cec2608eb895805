using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Alerts;

/// <summary>The rules for routes and their certificates.</summary>
internal static class RouteFaults
{
    /// <summary>An operation on a single instance has a planned gap. The limit still reports a bad release within 90 seconds.</summary>
    private static readonly TimeSpan _plannedGap = TimeSpan.FromSeconds(75);

    private static readonly TimeSpan _shortestValidity = TimeSpan.FromDays(7);

    public static IEnumerable<Fault> Find(AlertFacts facts)
    {
        var table = new RoutingTable(facts.Snapshot);
        return FindOutages(table, facts).Concat(table.FindSecureHosts().Keys.SelectMany(host => FindOfCertificate(host, facts)));
    }

    private static IEnumerable<Fault> FindOutages(RoutingTable table, AlertFacts facts)
    {
        var snapshot = facts.Snapshot;
        var steps = snapshot.OpenDeployments.SelectMany(deployment => deployment.Plan.Steps);
        var created = steps.Where(step => step is { From: null, Renames: null }).Select(step => step.Unit).ToHashSet();
        var restarting = snapshot.Restarts.Values.Where(restart => restart.IsUnderWay).SelectMany(one => one.Units.Add(one.Unit));
        HashSet<string> changing = [.. steps.Select(step => step.Unit), .. restarting, .. snapshot.Move?.Units ?? []];
        changing.UnionWith(snapshot.Backups.Values.SelectMany(record => record.Run is { StopsUnits: true } run ? run.Units : []));
        MachineState[] ingresses = [.. snapshot.Machines.Values.Where(machine => machine.Ingress is not null)];
        foreach (var routed in table.Routes)
        {
            // A route has no visitors before the end of its first deployment.
            bool isNew = routed.Units.All(job => created.Contains(job.Name));
            var wanted = Array.Find(routed.Units, job => job.TargetState == TargetState.Launched);
            if (isNew || wanted is null || FindOutage(routed, wanted, table.FindHealthy(routed.Units), ingresses, facts) is not { } fault)
            {
                continue;
            }

            bool isPlanned = routed.Units.Any(job => changing.Contains(job.Name) || job.Requirements.Needs.Any(changing.Contains));
            bool hasLostMachine = ingresses is [] || routed.Units.Any(job => snapshot.Absent.ContainsKey(job.TargetMachine ?? ""));
            yield return isPlanned && !hasLostMachine ? fault with { Delay = FindPlannedGap(routed, snapshot) } : fault;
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

    private static Fault? FindOutage(RoutedService routed, Job unit, PublishedState[] healthy, MachineState[] ingresses, AlertFacts facts)
    {
        var route = routed.Route;
        if (healthy.Length == 0)
        {
            string? trouble = facts.Snapshot.StatesOf(unit.Name).FirstOrDefault()?.Trouble;
            bool isPlaced = unit.IsGlobal || facts.Snapshot.Machines.ContainsKey(unit.TargetMachine ?? "");
            var (reason, verb) = isPlaced ? (trouble ?? "does not run", "logs") : ("is not on a reachable machine", "why");
            string cause = $"{route} has no healthy instance: {unit.Name} {reason}";
            return AlertKind.RouteDown.Of(route.Address, cause, Hint.Line(verb, unit.Name));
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
        }

        if (Array.Find(ingresses, machine => machine.Vitals.FailingRoutes.Contains(route.Address)) is { } witness)
        {
            string cause = $"{route} returns mostly 5xx at the ingress on {facts.NameOf(witness.Id)}";
            return AlertKind.RouteFails.Of(route.Address, cause, Hint.Line("logs", healthy[0].UnitName));
        }

        return null;

        bool Reaches(MachineState machine) => machine.Ingress is { Error: null } ingress
            && machine.Revision >= unit.Application.Site.RevisionOfIngress
            && healthy.Select(state => state.Endpoint).Except(ingress.Report?.Unreachable ?? []).Any();
    }

    private static IEnumerable<Fault> FindOfCertificate(string host, AlertFacts facts)
    {
        var record = facts.Snapshot.Certificates.GetValueOrDefault(host);
        if (record?.Error is { } error)
        {
            yield return AlertKind.CertificateFails.Of(host, $"{host} gets no new certificate: {error}", "fleetctl status");
        }

        if (record?.Expires is { } end && end - facts.Now < _shortestValidity)
        {
            yield return AlertKind.CertificateExpires.Of(host, $"the certificate of {host} is valid only until {end:u}", "fleetctl status");
        }
    }
}
