using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Jobs.Routes;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Overview;

/// <param name="Service">The unit or the template behind the route.</param>
/// <param name="Healthy">The number of healthy instances.</param>
/// <param name="Expires">The end of the certificate. Null if there is none.</param>
/// <param name="Error">Why there is no certificate, or no new one.</param>
public sealed record RouteRow(string Url, string Service, int Healthy, DateTimeOffset? Expires, string? Error)
{
    /// <summary>Begins the warning of a route whose password admits nobody.</summary>
    public const string ClosedPrefix = "it is closed: ";

    /// <summary>The machines whose ingress runs, reaches a healthy instance and has loaded the certificate.</summary>
    public IReadOnlyList<string>? ServedBy { get; init; }

    /// <summary>Names the instances that an ingress cannot reach, and the checks that prove little.</summary>
    public IReadOnlyList<string>? Warnings { get; init; }

    /// <summary>Its application is closed. The other facts then tell how it would be served.</summary>
    public bool IsInMaintenance { get; init; }

    /// <summary>The machines whose ingress has closed it for maintenance.</summary>
    public string[] ClosedBy { get => field ?? []; init; }

    /// <summary>Those of them that still have earlier requests under way.</summary>
    public string[] FinishingOn { get => field ?? []; init; }
}

/// <param name="Error">Why the ingress does not serve, or null.</param>
public sealed record IngressRow(string Machine, string Ip, int HttpPort, int HttpsPort, string? Error);

/// <summary>The routes and the ingresses of the overview.</summary>
internal static class RouteRows
{
    public const string NoSource = "nothing provides its certificate: give an ingress --acme-email, or the unit RouteCertificate=";

    public static IngressRow[] IngressesOf(RegistrySnapshot snapshot) =>
    [
        .. from machine in snapshot.Machines.Values
           let ingress = machine.Ingress
           where ingress is not null
           select new IngressRow(machine.Id, machine.PublicIp, ingress.HttpPort, ingress.HttpsPort, ingress.Error),
    ];

    public static RouteRow[] Of(RegistrySnapshot snapshot)
    {
        var table = new RoutingTable(snapshot);
        var secrets = table.FindSecureHosts();
        var warnings = new InstanceWarnings(snapshot);
        var ingresses = snapshot.Machines.Values.Where(machine => machine.Ingress is not null).ToList();
        bool hasAcme = ingresses.Exists(machine => machine.Ingress?.HasAcme == true);
        var closed = ingresses.SelectMany(machine => machine.Ingress!.Report?.Closed ?? [])
            .ToLookup(one => one.Address, one => RouteRow.ClosedPrefix + one.Reason);
        var closings = ingresses
            .SelectMany(machine => machine.Ingress!.Report?.InMaintenance ?? [], (machine, route) => (Machine: machine.Id, Route: route))
            .ToLookup(one => one.Route.Address);
        return [.. table.Addresses.OrderBy(one => one.Route.Address, StringComparer.Ordinal).Select(RowOf)];

        RouteRow RowOf(RoutedService routed)
        {
            var (route, _, units) = routed;
            var presumed = table.FindPresumedHealthy(units);
            var healthy = table.FindHealthy(units);
            var record = route.IsSecure ? snapshot.Certificates.GetValueOrDefault(route.Host) : null;
            bool lacksSource = route.IsSecure && !hasAcme && secrets[route.Host] is null;
            bool isInMaintenance = table.IsInMaintenance(routed);
            string[] closedBy = [.. closings[route.Address].Select(one => one.Machine)];
            var serving = ingresses.Where(machine => Serves(machine.Ingress!, route, record, presumed)).Select(machine => machine.Id);
            var ofInstances = presumed.SelectMany(state => WarningsOf(state, units[0].Service, warnings));
            bool lacksPrimary = presumed is [] && units.SelectMany(job => snapshot.StatesOf(job.Name)).Any(state => state.IsStandby);
            ofInstances = lacksPrimary ? ["standbys do not count, and no healthy instance passes CheckPrimary="] : ofInstances;
            return new($"{route}", units[0].Service, healthy.Length, record?.Expires, lacksSource ? NoSource : ErrorOf(route.Host, record))
            {
                ServedBy = [.. isInMaintenance ? serving : serving.Except(closedBy)],
                IsInMaintenance = isInMaintenance,
                ClosedBy = closedBy,
                FinishingOn = [.. closings[route.Address].Where(one => one.Route.HasRequests).Select(one => one.Machine)],
                Warnings = [.. closed[route.Address].Union(ofInstances)],
            };
        }
    }

    private static bool Serves(IngressState ingress, Route route, CertificateRecord? certificate, PublishedState[] healthy)
    {
        var report = ingress.Report ?? IngressReport.Empty;
        bool lacksCertificate = route.IsSecure && (certificate?.Expires is null || report.Pending.Contains(route.Host));
        var reached = healthy.Select(state => state.Endpoint).Except(report.Unreachable).Except(report.Pending);
        bool isClosed = report.Closed.Any(one => one.Address == route.Address);
        return ingress.Error is null && !lacksCertificate && !isClosed && reached.Any();
    }

    private static IEnumerable<string> WarningsOf(PublishedState state, string service, InstanceWarnings warnings)
    {
        if (warnings.FindUnreachable(state) is { } unreachable)
        {
            yield return $"{state.UnitName} {unreachable}";
        }

        if (state.Staleness is not null)
        {
            yield return $"{state.UnitName} {state.Trouble}";
        }

        if (state.CheckWarning is { } warning)
        {
            yield return $"{service} {warning}";
        }
    }

    private static string? ErrorOf(string host, CertificateRecord? record) => record is { Error: { } error, RetryAt: { } next }
        ? $"{error} (next attempt at {next:u}, or at once with {Hint.Of("retry-certificate", host)})"
        : record?.Error;
}
