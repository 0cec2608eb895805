using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Jobs.Routes;

namespace Coreutil.Fleet.Jobs;

/// <summary>The settings of [X-Fleet] that say how a unit is checked and announced.</summary>
/// <param name="Check">The URL of <c>Check=</c>. A missing host is <see cref="OwnHost"/>.</param>
/// <param name="Key">The key of <c>Announce=</c>.</param>
/// <param name="Port">The port to announce. Null: the first port that the unit's container has published.</param>
/// <param name="Delay">The time between the removal of the key and the stop of the unit.</param>
public readonly record struct ServiceSettings(Uri? Check, string? Key, int? Port, TimeSpan Delay)
{
    /// <summary>Stands for the address of the unit, because a <see cref="Uri"/> needs a host.</summary>
    public const string OwnHost = "unit.invalid";

    /// <summary>Stands for the unit's <c>$PORT</c>, until its machine has chosen that.</summary>
    public const int OwnPort = 0;

    public const int LongestDrainSeconds = 3600;

    /// <summary>The scheme of the check that only waits until a port accepts a connection.</summary>
    public const string TcpScheme = "tcp";

    private static readonly TimeSpan _usualDelay = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan _usualCheckTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan _usualCheckInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _usualDrainTimeout = TimeSpan.FromSeconds(30);

    /// <summary>A last instance has the timeout twice: for its older requests, and for those that it has taken meanwhile.</summary>
    public static TimeSpan LongestDrain { get; } = TimeSpan.FromSeconds(2 * LongestDrainSeconds);

    /// <summary>The value of <c>Check=none</c> in <see cref="XFleetTable"/>.</summary>
    public static Uri NoCheck { get; } = new("about:none");

    /// <summary>The file has <c>Check=none</c>.</summary>
    public bool DeclinesCheck { get; private init; }

    /// <summary>The route that a deployment requests, because the file says nothing about a check. Null for any other unit.</summary>
    public Route? TrialRoute { get; private init; }

    public bool IsRouted { get; private init; }

    public TimeSpan CheckTimeout { get; private init; }

    public TimeSpan CheckInterval { get; private init; }

    /// <summary>How much later than usual a failure of the check can show.</summary>
    public TimeSpan CheckLag => Check is not null && CheckInterval > _usualCheckInterval ? CheckInterval : TimeSpan.Zero;

    /// <summary>The route whose visitors <c>Check=/PATH</c> imitates, or null.</summary>
    public Route? CheckRoute { get; private init; }

    /// <summary>The URL of <c>CheckPrimary=</c>, in the form of <see cref="Check"/>.</summary>
    public Uri? PrimaryCheck { get; private init; }

    public bool HasPrimary => PrimaryCheck is not null;

    /// <summary>The second port of the unit that <c>CheckPrimary=</c> names, or null.</summary>
    public int? PrimaryPort { get; private init; }

    private Route? PrimaryRoute { get; init; }

    /// <summary>The longest time for which a voluntary stop waits for requests. Zero for a unit without a route.</summary>
    public TimeSpan DrainTimeout { get; private init; }

    /// <summary>The value of the key is a URL, and no JSON.</summary>
    public bool AnnouncesUrl { get; private init; }

    /// <summary>The port of <c>Port=</c>, to which proxies send their clients.</summary>
    public int? EndpointPort { get; private init; }

    /// <summary>Clients must learn of the unit's stop before it begins.</summary>
    public bool IsWithdrawn => Key is not null || EndpointPort is not null;

    /// <summary>Returns the settings with this port in place of <see cref="OwnPort"/>.</summary>
    public ServiceSettings WithPort(int port) => this with
    {
        Check = Fill(Check, port),
        PrimaryCheck = Fill(PrimaryCheck, port),
        Port = Port == OwnPort ? port : Port,
        EndpointPort = port,
    };

    /// <summary>Returns the settings for asking <c>CheckPrimary=</c>. A longer interval would delay each failover.</summary>
    public ServiceSettings ForPrimaryCheck() =>
        this with { Check = PrimaryCheck, CheckRoute = PrimaryRoute, CheckInterval = _usualCheckInterval, IsRouted = false };

    internal static ServiceSettings Read(XFleetSection section)
    {
        int? endpoint = section.One(XFleetTable.Port);
        bool declinesCheck = section.One(XFleetTable.Check) == NoCheck;
        var check = declinesCheck ? null : section.One(XFleetTable.Check);
        var routes = section.All(XFleetTable.Route);
        var checkRoute = ChooseRoute(routes, check);
        var primary = endpoint is null ? null : section.One(XFleetTable.CheckPrimary);
        bool hasSecondPort = primary is { Port: not OwnPort } and ({ Host: OwnHost } or { IsLoopback: true }) && primary.Port != endpoint;

        // Visitors reach only a primary, which has passed a check of its own.
        bool needsTrial = endpoint is not null && check is null && !declinesCheck && primary is null;
        if (endpoint is not null)
        {
            check ??= new($"{TcpScheme}://{OwnHost}:{OwnPort}");
        }
        else if (check?.Port == OwnPort)
        {
            check = null;
        }

        int? announced = section.One(XFleetTable.AnnouncePort) ?? endpoint ?? check?.Port;
        var settings = new ServiceSettings(check, section.One(XFleetTable.Announce), announced, Delay: TimeSpan.Zero)
        {
            AnnouncesUrl = section.One(XFleetTable.AnnounceFormat) == "url",
            EndpointPort = endpoint,
            IsRouted = !routes.IsEmpty,
            CheckTimeout = section.One(XFleetTable.CheckTimeoutSec) ?? _usualCheckTimeout,
            CheckInterval = section.One(XFleetTable.CheckIntervalSec) ?? _usualCheckInterval,
            CheckRoute = checkRoute,
            DeclinesCheck = declinesCheck,
            TrialRoute = needsTrial ? routes.MaxBy(route => (!route.IsWildcard, route.IsSecure)) : null,
            PrimaryCheck = primary,
            PrimaryPort = hasSecondPort ? primary!.Port : null,
            PrimaryRoute = ChooseRoute(routes, primary),
            DrainTimeout = routes.IsEmpty ? TimeSpan.Zero : section.One(XFleetTable.DrainTimeoutSec) ?? _usualDrainTimeout,
        };
        return settings.IsWithdrawn ? settings with { Delay = section.One(XFleetTable.AnnounceDelaySec) ?? _usualDelay } : settings;
    }

    /// <summary>Returns the key that a machine writes for the <c>Announce=</c> of a global unit.</summary>
    public static string KeyOfGlobal(string key, string machineId) => $"{key}/{machineId}";

    internal static SettingError? FindMisuse(XFleetSection section)
    {
        if (section.Has(XFleetTable.CheckPrimary) && WhyNoPrimary(section) is { } reason)
        {
            return new("CheckPrimary", $"CheckPrimary= {reason}");
        }

        if (section.Has(XFleetTable.Port))
        {
            return null;
        }

        if (section.One(XFleetTable.Check) is { Port: OwnPort } check)
        {
            return new("Check", $"Check={check.PathAndQuery} is not a URL such as http://:8080/health, so it needs Port=");
        }

        if (section.Has(XFleetTable.PrivatePorts))
        {
            return new("PrivatePorts", "PrivatePorts= names further ports, so it needs Port= with the first one");
        }

        return section.Has(XFleetTable.Route) ? new("Route", "Route= needs Port=auto, or Port= with the program's own port") : null;
    }

    private static string? WhyNoPrimary(XFleetSection section)
    {
        if (section.One(XFleetTable.Backup) is not (null or BackupSettings.None))
        {
            return "cannot be used with Backup=, because replication would undo a restore: back up a dump in another unit";
        }

        if (section.One(XFleetTable.CheckPrimary) == section.One(XFleetTable.Check))
        {
            return "is the same as Check=, so no standby could be healthy: give Check= a path that all instances pass";
        }

        if (section.One(XFleetTable.Surge) == true)
        {
            return "cannot be used with Surge=true, because a standby takes over in a deployment: remove Surge=";
        }

        return section.Has(XFleetTable.Port) ? null : "needs Port=, with the port of the primary's clients";
    }

    private static Uri? Fill(Uri? url, int port) => url?.Port == OwnPort ? new UriBuilder(url) { Port = port }.Uri : url;

    /// <summary>Returns the first route that leads to a check's bare path, or else the first one. Exact hosts and https go first.</summary>
    private static Route? ChooseRoute(IEnumerable<Route> routes, Uri? check)
    {
        if (check?.Port != OwnPort)
        {
            return null;
        }

        string path = $"{check.LocalPath}/";
        var route = routes.MaxBy(one => (path.StartsWith($"{one.Prefix}/", StringComparison.Ordinal), !one.IsWildcard, one.IsSecure));
        return route is null ? null : route with { Host = Route.SampleOf(route.Host) };
    }
}
