using Coreutil.Core.CommandLine;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Overview;
using Coreutil.Fleetctl.Following;
using Coreutil.Fleetctl.Loading;

namespace Coreutil.Fleetctl.Operations;

/// <summary>Ends a deployment with the addresses of its routes, or with what they still lack.</summary>
internal static class RouteReport
{
    private const string NoIngress = "no machine has an ingress: give one --ingress in 'coreutil setup' or 'coreutil node'";
    private static readonly TimeSpan _certificateTimeout = TimeSpan.FromMinutes(1);

    /// <summary>The time in which an ingress loads a certificate that has come, and tries a new instance.</summary>
    private static readonly TimeSpan _ingressTimeout = TimeSpan.FromSeconds(5);

    /// <summary>Returns the addresses that are served.</summary>
    public static async Task<string[]> TellAsync(
        IFleetApi api, AppletContext context, IEnumerable<LocalUnit> units, CancellationToken cancel)
    {
        var services = units.Where(unit => unit.File.Value(XFleetRequirements.Section, "Route") is not null)
            .Select(unit => Instance.ServiceOf(unit.Name)).ToHashSet(StringComparer.Ordinal);
        if (services.Count == 0)
        {
            return [];
        }

        var (routes, ingresses) = await WaitForCertificatesAsync(api, context, services, cancel);
        foreach (var broken in ingresses.Where(ingress => ingress.Error is not null))
        {
            await context.Error.WriteLineAsync($"WARNING: the ingress on {broken.Ip}: {broken.Error}");
        }

        var served = new List<string>();
        foreach (var route in routes)
        {
            var now = context.Time.GetUtcNow();
            foreach (string problem in ProblemsOf(route, ingresses, now))
            {
                await context.Error.WriteLineAsync($"WARNING: {route.Url}: {PlainText.Of(problem)}");
            }

            var serving = ingresses.Where(ingress => CouldServe(ingress, route, now)).Except(FindLate(route, ingresses, now));
            foreach (var same in serving.GroupBy(ingress => UrlOf(route, ingress), ingress => ingress.Ip))
            {
                await context.Out.WriteLineAsync($"{same.Key} is served by {string.Join(", ", same.Order(StringComparer.Ordinal))}");
                served.Add(same.Key);
            }
        }

        return [.. served];
    }

    /// <summary>Returns all that the route lacks, and its warnings.</summary>
    public static IEnumerable<string> ProblemsOf(RouteRow route, IReadOnlyList<IngressRow> ingresses, DateTimeOffset now)
    {
        string late = string.Join(", ", FindLate(route, ingresses, now).Select(ingress => ingress.Ip));
        bool isClosed = route.Warnings?.Any(warning => warning.StartsWith(RouteRow.ClosedPrefix, StringComparison.Ordinal)) == true;
        string?[] problems =
        [
            ingresses.Count == 0 ? NoIngress : CertificateProblemOf(route),
            route.Expires <= now ? "its certificate has expired" : null,
            route.Healthy == 0 ? $"no instance of {route.Service} is healthy: 'fleetctl why UNIT' has the reason" : null,
            .. route.Warnings ?? [],
            late.Length > 0 && !isClosed ? $"the ingress on {late} does not serve it yet" : null,
        ];
        return problems.OfType<string>();
    }

    private static string? CertificateProblemOf(RouteRow route) => IsWaiting(route) ? "its certificate has not come yet" : route.Error;

    private static bool CouldServe(IngressRow ingress, RouteRow route, DateTimeOffset now) =>
        ingress.Error is null && route.Healthy > 0 && (!IsSecure(route) || route.Expires > now);

    /// <summary>Returns the ingresses that have yet to load the certificate, or to reach an instance.</summary>
    private static IEnumerable<IngressRow> FindLate(RouteRow route, IEnumerable<IngressRow> ingresses, DateTimeOffset now) =>
        ingresses.Where(ingress => CouldServe(ingress, route, now) && route.ServedBy?.Contains(ingress.Machine) == false);

    private static bool IsSecure(RouteRow route) => route.Url.StartsWith("https:", StringComparison.Ordinal);

    private static bool IsWaiting(RouteRow route) => IsSecure(route) && route is { Expires: null, Error: null };

    private static string UrlOf(RouteRow route, IngressRow ingress)
    {
        // A URL can have no wildcard, so that is put back afterwards.
        string start = route.Url.Contains("://*.", StringComparison.Ordinal) ? "://*." : "://";
        var url = new UriBuilder(route.Url.Replace(start, "://", StringComparison.Ordinal))
        {
            Port = IsSecure(route) ? ingress.HttpsPort : ingress.HttpPort,
        };
        return string.Join(start, url.Uri.AbsoluteUri.TrimEnd('/').Split("://", 2));
    }

    private static async Task<(RouteRow[] Routes, IngressRow[] Ingresses)> WaitForCertificatesAsync(
        IFleetApi api, AppletContext context, HashSet<string> services, CancellationToken cancel)
    {
        var watch = new OperationWatch(context, "The deployment is done. 'fleetctl status' shows its routes.");
        using var step = context.Progress?.Begin(() => "Waiting for certificates");
        var certifiedAfter = TimeSpan.Zero;
        for (var pause = new PollPause(context.Time); ; await pause.TakeAsync(cancel))
        {
            var overview = await watch.AskAsync(api.ReadOverviewAsync, cancel);
            RouteRow[] routes = [.. (overview?.Routes ?? []).Where(route => services.Contains(route.Service))];
            IngressRow[] ingresses = [.. overview?.Ingresses ?? []];
            if (ingresses.Length > 0 && routes.Any(IsWaiting) && pause.Waited <= _certificateTimeout)
            {
                certifiedAfter = pause.Waited;
                continue;
            }

            bool hasLate = routes.Any(route => FindLate(route, ingresses, context.Time.GetUtcNow()).Any());
            if (!hasLate || pause.Waited > certifiedAfter + _ingressTimeout)
            {
                return (routes, ingresses);
            }
        }
    }
}
