using System.Collections.Immutable;
using Coreutil.Core.Files;
using Coreutil.Fleet.Ingress.Certificates;
using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Secrets;
using Coreutil.Fleet.Settings;
using Coreutil.Proxy.Control;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Ingress.Proxies;

/// <summary>Runs the ingress of this machine, and gives it the routes and the opened certificates and passwords.</summary>
internal sealed class IngressLoop(
    IngressConfig config, ProxyProcess process, RoutingView view, ISecretSource secrets, TimeProvider time, ILogger log)
    : ProxyLoop(process, view, new(_patrol, time), new(time), log)
{
    /// <summary>Stands for the ACME account among the hosts.</summary>
    private const string Account = "";

    private static readonly TimeSpan _askTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan _countInterval = TimeSpan.FromSeconds(5);

    /// <summary>It is long, because some programs log each connection without a request.</summary>
    private static readonly TimeSpan _patrol = TimeSpan.FromMinutes(1);

    private readonly ReadinessWatch _watch = new((other, cancel) => IngressClient.AskAsync(other, _askTimeout, cancel), time);
    private readonly RouteSecrets _routeSecrets = new(secrets);
    private readonly List<ClosedRoute> _closed = [];
    private ImmutableDictionary<string, (SecretVersion Version, string Text)> _opened = [];
    private string[] _hostsWithoutCertificate = [];
    private IngressReadiness? _readiness;

    public IngressReport Report { get; private set; } = IngressReport.Empty;

    public RouteTraffic Traffic { get; } = new();

    /// <summary>Reads the proxy's counters into <see cref="Traffic"/>, also while the store is away.</summary>
    public async Task CountAsync(CancellationToken cancel)
    {
        for (; ; )
        {
            await Task.Delay(config.IsEnabled ? _countInterval : Timeout.InfiniteTimeSpan, time, cancel);
            var failing = Traffic.Failing;
            try
            {
                if (await Process.AskAsync(new(WithTotals: true), cancel) is { } status)
                {
                    Traffic.Add(status.Process, status.Totals, time.GetUtcNow());
                }
            }
            catch (Exception failure) when (ExpectedFailure.Is(failure))
            {
                // The passes report a proxy that does not answer.
            }

            if (!failing.SequenceEqual(Traffic.Failing))
            {
                OnChanged?.Invoke();
            }
        }
    }

    /// <summary>Returns null if the machine has no ingress.</summary>
    public async Task<string?> ReadMetricsAsync()
    {
        if (!config.IsEnabled)
        {
            return null;
        }

        var status = await Process.AskAsync(new(WithMetrics: true), CancellationToken.None);
        return status?.Metrics ?? throw new IOException(Error ?? "the proxy does not run");
    }

    protected override async Task PassAsync(CancellationToken cancel)
    {
        if (!config.IsEnabled)
        {
            await StopAsync(cancel);
            await Task.Delay(Timeout.Infinite, cancel);
        }

        var snapshot = View.Read();
        var unreadable = snapshot is null ? null : await OpenAsync(snapshot, cancel);
        if (snapshot is not null)
        {
            await _routeSecrets.OpenAsync(new(snapshot, View.IsRecovering), cancel);
        }

        var status = await KeepAsync(snapshot, (_opened, _routeSecrets.Opened), ListServices, Build, cancel);
        if (Table is not null)
        {
            UpdateReport(Table, status);
        }

        if (unreadable is not null)
        {
            throw unreadable;
        }
    }

    protected override ProxyTable Finish(ProxyTable table, CancellationToken cancel)
    {
        bool hasStore = View.HasStore;
        string? obstacle = _watch.Follow(_readiness!, hasStore, cancel);
        string? mark = hasStore ? IngressClient.MarkOf(MachineId) : null;
        return (obstacle, mark) == (table.Obstacle, table.Mark) ? table : table with { Obstacle = obstacle, Mark = mark };
    }

    /// <summary>An ingress without visitors would otherwise seem to reach a dead instance, and the others would give way to it.</summary>
    protected override IEnumerable<string> ListSuspectsOfOthers(RegistrySnapshot snapshot) =>
        snapshot.Machines.Values.SelectMany(machine => machine.Ingress?.Report?.Unreachable ?? []);

    private static IEnumerable<Job[]> ListServices(RoutingTable table) => table.Routes.Select(routed => routed.Units);

    /// <summary>
    /// A failure of the store ends the pass, because a table without a certificate would take that from the proxy. A damaged value is
    /// returned instead, so that it does not freeze the other routes.
    /// </summary>
    private async Task<InvalidDataException?> OpenAsync(RegistrySnapshot snapshot, CancellationToken cancel)
    {
        var wanted = snapshot.Certificates.ToDictionary(host => host.Key, host => SecretVersion.Parse(host.Value.Secret ?? ""));
        wanted[Account] = snapshot.CurrentSecret(AcmeAccount.SecretName);
        _opened = _opened.RemoveRange(_opened.Keys.Except(wanted.Keys));
        InvalidDataException? unreadable = null;
        foreach (var (host, version) in wanted)
        {
            if (version is null || version == _opened.GetValueOrDefault(host).Version)
            {
                continue;
            }

            try
            {
                string pem = TextFile.DecodeWhole(await secrets.ReadAsync(version, cancel), version.Name);
                _opened = _opened.SetItem(host, (version, host == Account ? AcmeAccount.ThumbprintOf(pem) : pem));
            }
            catch (InvalidDataException damaged)
            {
                unreadable = damaged;
            }
        }

        return unreadable;
    }

    /// <param name="status">Null if no proxy runs.</param>
    private void UpdateReport(ProxyTable table, ProxyStatus? status)
    {
        string[] drained = status?.Drained ?? [.. table.Stopping.Keys];

        // Nothing can ask a proxy that was replaced, and it may still have requests.
        var report = new IngressReport(
            Draining: [.. table.Stopping.Keys.Except(drained), .. table.Lingering],
            Drained: Process.HasPredecessor ? [] : drained,
            Probes.Unreachable,
            Pending: [.. Probes.Pending, .. _hostsWithoutCertificate])
        {
            Closed = [.. _closed],
            InMaintenance = status?.InMaintenance ?? Report.InMaintenance,
            Settled = status?.Settled ?? table.Lingering,
        };
        if (!report.IsSame(Report))
        {
            Report = report;
            OnChanged?.Invoke();
        }
    }

    private ProxyTable Build(RoutingTable table)
    {
        _readiness = new(table, MachineId);
        var secure = table.FindSecureHosts();
        _hostsWithoutCertificate = [.. secure.Keys.Except(_opened.Keys)];
        var ordered = secure.Where(host => host.Value is null).ToDictionary();
        var isLingering = table.FindWithdrawn(WithdrawalReason.Stopping).ToLookup(one => one.IsLingering);
        _closed.Clear();
        var routes = table.Addresses.Select(one => BuildRoute(one, table) with { GetsChallenges = !ordered.ContainsKey(one.Route.Host) });
        return new([.. routes], Ports: [])
        {
            Certificates = _opened.Remove(Account).ToDictionary(host => host.Key, host => host.Value.Text),
            ErrorPages = _routeSecrets.FindErrorPages(table),
            Thumbprint = _opened.GetValueOrDefault(Account).Text,
            IsDrained = table.CanSpareIngress(MachineId),
            Lingering = [.. isLingering[true].Select(one => one.Endpoint)],
            Stopping = isLingering[false].ToDictionary(one => one.Endpoint, one => one.StreamTimeout),
            Frozen = [.. table.FindWithdrawn(WithdrawalReason.Frozen).Select(one => one.Endpoint), .. table.FindDemoted()],
            TrustedProxies = [.. config.TrustedProxies.Select(network => $"{network}")],
            AcceptsProxyProtocol = config.AcceptsProxyProtocol,
            LogsRequests = config.LogsRequests,
        };
    }

    private ProxyRoute BuildRoute(RoutedService routed, RoutingTable table)
    {
        var site = routed.Site;
        var route = new ProxyRoute(routed.Route.Host, routed.Route.Prefix, routed.AllowsHttp, Endpoints: [])
        {
            RedirectsTo = routed.RedirectsTo,
            Headers = [.. site.Headers.Select(header => new ProxyHeader(header.Name, header.Value))],
            IsInMaintenance = table.IsInMaintenance(routed),
            ErrorPage = site.ErrorPage,
            Compresses = site.Compresses,
            HasAffinity = routed.Units.Any(job => job.Application.Site.HasAffinity),
        };
        if (routed.RedirectsTo is not null)
        {
            return route;
        }

        var access = RouteAccess.Of(routed, table);
        route = route with { Endpoints = access.Endpoints, Updated = access.Updated, IsDraining = table.IsDraining(routed.Units) };
        if (access.Secret is null)
        {
            return route;
        }

        var (users, error) = _routeSecrets.FindUsers(access.Secret, table.Snapshot);
        if (error is not null)
        {
            _closed.Add(new(routed.Route.Address, error));
        }

        return route.GuardedBy(users);
    }
}
