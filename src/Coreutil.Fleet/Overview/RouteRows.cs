using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Routes;
using Coreutil.Fleet.Routing;

namespace Coreutil.Fleet.Overview;

/// <param name="Service">The unit or the template behind the route.</param>
/// <param name="Healthy">The number of instances that get requests.</param>
/// <param name="Expires">The end of the certificate. Null if there is none.</param>
/// <param name="Error">Why there is no certificate, or no new one.</param>
public sealed record RouteRow(string Url, string Service, int Healthy, DateTimeOffset? Expires, string? Error);

/// <param name="Error">Why the ingress does not serve, or null.</param>
public sealed record IngressRow(string Machine, string Ip, int HttpPort, int HttpsPort, string? Error);

/// <summary>The routes and the ingresses of the overview.</summary>
internal static class RouteRows
{
    private const string NoSource = "nothing provides its certificate: give an ingress --acme-email, or the unit RouteCertificate=";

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
        bool hasAcme = snapshot.Machines.Values.Any(machine => machine.Ingress?.HasAcme == true);
        return [.. table.Routes.OrderBy(one => one.Route.Address, StringComparer.Ordinal).Select(RowOf)];

        RouteRow RowOf(RoutedService routed)
        {
            var (route, _, units) = routed;
            int healthy = table.EndpointsOf(units, withVanished: false).Length;
            var record = route.IsSecure ? snapshot.Certificates.GetValueOrDefault(route.Host) : null;
            bool lacksSource = route.IsSecure && !hasAcme && secrets[route.Host] is null;
            return new($"{route}", units[0].Service, healthy, record?.Expires, lacksSource ? NoSource : ErrorOf(record));
        }
    }

    private static string? ErrorOf(CertificateRecord? record) =>
        record is { Error: { } error, RetryAt: { } next } ? $"{error} (next attempt at {next:u})" : record?.Error;
}
