using Coreutil.Core.CommandLine;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleetctl.Following;
using Coreutil.Fleetctl.Loading;
using Coreutil.Fleetctl.Remarks;

namespace Coreutil.Fleetctl.Operations;

/// <param name="Served">Each address that works, with the addresses of its ingresses.</param>
/// <param name="Faults">A sentence for each route that fails its visitors.</param>
/// <param name="Notes">What is amiss although no route fails.</param>
internal sealed record RouteVerdict((string Url, string Ingresses)[] Served, string[] Faults, string[] Notes)
{
    public static RouteVerdict None { get; } = new([], [], []);

    /// <param name="subject">Says what the command has achieved all the same.</param>
    /// <exception cref="FleetApiException">A route is not served.</exception>
    public async Task TellAsync(AppletContext context, string subject, string advice)
    {
        context.Error.Note(Notes);
        foreach (var (url, ingresses) in Served)
        {
            await context.Out.WriteLineAsync($"{url} is served by {ingresses}");
        }

        if (Faults is not [])
        {
            throw new FleetApiException($"{subject}, but {string.Join('\n', Faults)}") { Advice = advice };
        }
    }
}

/// <summary>Finds out at the end of a deployment or a maintenance whether its routes are served, and what they lack.</summary>
internal static class RouteReport
{
    private const string NoIngress = "no machine has an ingress: give one --ingress in 'coreutil setup' or 'coreutil node'";
    private static readonly TimeSpan _certificateTimeout = TimeSpan.FromMinutes(1);

    /// <summary>The time in which an ingress starts, loads a certificate that has come, and tries a new instance or primary.</summary>
    private static readonly TimeSpan _ingressTimeout = TimeSpan.FromSeconds(15);

    public static Task<RouteVerdict> JudgeAsync(
        IFleetApi api, AppletContext context, IEnumerable<LocalUnit> units, CancellationToken cancel)
    {
        var routed = units.Where(unit => unit.File.Value(XFleetRequirements.Section, "Route") is not null);
        return JudgeAsync(api, context, routed.Select(unit => Instance.ServiceOf(unit.Name)).ToHashSet(), cancel);
    }

    public static async Task<RouteVerdict> JudgeAsync(
        IFleetApi api, AppletContext context, HashSet<string> services, CancellationToken cancel)
    {
        if (services.Count == 0)
        {
            return RouteVerdict.None;
        }

        string[] stopped = await FindStoppedAsync(api, cancel);
        var (routes, ingresses) = await WaitForCertificatesAsync(api, context, services, stopped, cancel);
        var byStop = routes.ToLookup(route => route.Healthy == 0 && stopped.Contains(route.Service));
        var verdict = Judge([.. byStop[false]], ingresses, context.Time.GetUtcNow());
        var notes = byStop[true].Select(route => $"{route.Url} is not served until you start {route.Service}.");
        return verdict with { Notes = [.. verdict.Notes, .. notes] };
    }

    /// <summary>Returns all that the route lacks, and its warnings.</summary>
    public static IEnumerable<string> ProblemsOf(RouteRow route, IReadOnlyList<IngressRow> ingresses, DateTimeOffset now)
    {
        string late = string.Join(", ", FindLate(route, ingresses, now).Select(ingress => ingress.Ip));
        bool isClosed = route.Warnings?.Any(warning => warning.StartsWith(RouteRow.ClosedPrefix, StringComparison.Ordinal)) == true;
        string?[] problems =
        [
            route.IsInMaintenance ? "it is closed for maintenance" : null,
            ingresses.Count == 0 ? NoIngress : CertificateProblemOf(route),
            route.Expires <= now ? "its certificate has expired" : null,
            route.Healthy == 0 ? $"no instance of {route.Service} is healthy: 'fleetctl why UNIT' has the reason" : null,
            .. route.Warnings ?? [],
            late.Length > 0 && !isClosed ? $"the ingress on {late} does not serve it yet" : null,
        ];
        return problems.OfType<string>();
    }

    /// <summary>
    /// A route works if each running ingress serves it, and there is one. An ingress that does not run fails no route beside another
    /// one, like a machine that is down: it has its alert, and no deployment changes it.
    /// </summary>
    private static RouteVerdict Judge(RouteRow[] routes, IngressRow[] ingresses, DateTimeOffset now)
    {
        string[] broken = [.. ingresses.Where(one => one.Error is not null).Select(one => $"the ingress on {one.Ip} fails: {one.Error}")];
        var (served, faults, notes) = (new List<(string, string)>(), new List<string>(), new List<string>());
        foreach (var route in routes)
        {
            IngressRow[] late = [.. FindLate(route, ingresses, now)];
            IngressRow[] serving = [.. ingresses.Where(ingress => CouldServe(ingress, route, now)).Except(late)];
            var addresses = serving.Where(_ => !route.IsInMaintenance).GroupBy(ingress => UrlOf(route, ingress), ingress => ingress.Ip);
            served.AddRange(addresses.Select(same => (same.Key, string.Join(", ", same.Order(StringComparer.Ordinal)))));
            var problems = ProblemsOf(route, ingresses, now).Select(PlainText.Of);
            if (serving.Length > 0 && late.Length == 0)
            {
                notes.AddRange(problems.Select(problem => $"{route.Url}: {problem}").Concat(broken));
            }
            else
            {
                faults.Add($"{route.Url} does not work: {string.Join("; ", problems.Concat(broken))}");
            }
        }

        return new([.. served], [.. faults], [.. notes.Distinct()]);
    }

    /// <summary>Returns the services of which no unit is launched. That is their user's order, which a deployment keeps.</summary>
    private static async Task<string[]> FindStoppedAsync(IFleetApi api, CancellationToken cancel)
    {
        var services = (await api.ListUnitsAsync(cancel)).GroupBy(unit => Instance.ServiceOf(unit.Name));
        return [.. services.Where(units => units.All(unit => unit.DesiredState != "launched")).Select(units => units.Key)];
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
        IFleetApi api, AppletContext context, HashSet<string> services, string[] stopped, CancellationToken cancel)
    {
        var watch = new OperationWatch(context, "The units have their files. 'fleetctl status' shows its routes.");
        using var step = context.Progress?.Begin(() => "Waiting for certificates");
        var certifiedAfter = TimeSpan.Zero;
        for (var pause = new PollPause(context.Time); ; await pause.TakeAsync(cancel))
        {
            var overview = await watch.AskAsync(api.ReadOverviewAsync, cancel);
            RouteRow[] routes = [.. (overview?.Routes ?? []).Where(route => services.Contains(route.Service))];
            IngressRow[] ingresses = [.. overview?.Ingresses ?? []];
            var awaited = Array.FindAll(routes, route => ingresses.Length > 0 && !stopped.Contains(route.Service));
            if (awaited.Any(IsWaiting) && pause.Waited <= _certificateTimeout)
            {
                certifiedAfter = pause.Waited;
                continue;
            }

            bool hasLate = awaited.Any(route => route.Healthy == 0 || FindLate(route, ingresses, context.Time.GetUtcNow()).Any());
            bool isStarting = ingresses.Any(ingress => ingress.Error == IngressState.Starting);
            if (!(hasLate || isStarting) || pause.Waited > certifiedAfter + _ingressTimeout)
            {
                return (routes, ingresses);
            }
        }
    }
}
