using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Overview;

namespace Coreutil.Applets.Fleetctl.Apps;

/// <summary>Ends a deployment with the addresses of its routes, or with what they still lack.</summary>
internal static class RouteReport
{
    public const string NoIngress = "no machine has an ingress: give one --ingress in 'coreutil setup' or 'coreutil node'";
    private static readonly TimeSpan _certificateTimeout = TimeSpan.FromMinutes(1);

    public static async Task TellAsync(IFleetApi api, AppletContext context, IEnumerable<LocalUnit> units, CancellationToken cancel)
    {
        var services = units.Where(unit => unit.File.Value(XFleetRequirements.Section, "Route") is not null)
            .Select(unit => Instance.ServiceOf(unit.Name)).ToHashSet(StringComparer.Ordinal);
        if (services.Count == 0)
        {
            return;
        }

        var (routes, ingresses) = await WaitForCertificatesAsync(api, context, services, cancel);
        foreach (var broken in ingresses.Where(ingress => ingress.Error is not null))
        {
            await context.Error.WriteLineAsync($"WARNING: the ingress on {broken.Ip}: {broken.Error}");
        }

        IngressRow[] working = [.. ingresses.Where(ingress => ingress.Error is null)];
        foreach (var route in routes)
        {
            if ((ingresses.Length == 0 ? NoIngress : CertificateProblemOf(route)) is { } problem)
            {
                await context.Error.WriteLineAsync($"WARNING: {route.Url}: {problem}");
            }

            foreach (var same in working.GroupBy(ingress => UrlOf(route, ingress), ingress => ingress.Ip))
            {
                await context.Out.WriteLineAsync($"{same.Key} is served by {string.Join(", ", same.Order(StringComparer.Ordinal))}");
            }
        }
    }

    public static string? CertificateProblemOf(RouteRow route) => IsWaiting(route) ? "its certificate has not come yet" : route.Error;

    private static bool IsSecure(RouteRow route) => route.Url.StartsWith("https:", StringComparison.Ordinal);

    private static bool IsWaiting(RouteRow route) => IsSecure(route) && route is { Expires: null, Error: null };

    private static string UrlOf(RouteRow route, IngressRow ingress) =>
        new UriBuilder(route.Url) { Port = IsSecure(route) ? ingress.HttpsPort : ingress.HttpPort }.Uri.AbsoluteUri.TrimEnd('/');

    private static async Task<(RouteRow[] Routes, IngressRow[] Ingresses)> WaitForCertificatesAsync(
        IFleetApi api, AppletContext context, HashSet<string> services, CancellationToken cancel)
    {
        var watch = new OperationWatch(context, "The deployment is done. 'fleetctl status' shows its routes.");
        using var step = context.Progress?.Begin(() => "Waiting for certificates");
        for (var pause = new PollPause(context.Time); ; await pause.TakeAsync(cancel))
        {
            var overview = await watch.AskAsync(api.ReadOverviewAsync, cancel);
            RouteRow[] routes = [.. (overview?.Routes ?? []).Where(route => services.Contains(route.Service))];
            IngressRow[] ingresses = [.. overview?.Ingresses ?? []];
            if (ingresses.Length == 0 || !routes.Any(IsWaiting) || pause.Waited > _certificateTimeout)
            {
                return (routes, ingresses);
            }
        }
    }
}
