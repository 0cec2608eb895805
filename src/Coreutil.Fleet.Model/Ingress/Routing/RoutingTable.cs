using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Routes;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Ingress.Routing;

/// <summary>An address with the units behind it.</summary>
/// <param name="Route">It is secure if any unit asks for https.</param>
public sealed record RoutedService(Route Route, bool AllowsHttp, Job[] Units)
{
    /// <summary>The host to which <c>RouteRedirect=</c> sends this address, or null.</summary>
    public string? RedirectsTo { get; init; }

    /// <summary>The settings of a launched unit, if there is one.</summary>
    public SiteSettings Site => Units.MaxBy(job => job.TargetState == TargetState.Launched)!.Application.Site;
}

/// <summary>Derives from the registry where requests and connections go.</summary>
/// <param name="isRecovering">The store has been away lately, so the absence of a machine proves nothing yet.</param>
public sealed class RoutingTable(RegistrySnapshot snapshot, bool isRecovering = false)
{
    public RegistrySnapshot Snapshot => snapshot;

    /// <summary>The standbys of the own machine, each with that machine. One that is cut off has no snapshot that shows them.</summary>
    public Instance[] Declining { get; init; } = [];

    /// <summary>The endpoints that accept no connection from the machine for which this table is made.</summary>
    public string[] Unreachable { get; init; } = [];

    /// <summary>If two services name one address despite the rules of admission, the older one keeps it.</summary>
    public IEnumerable<RoutedService> Routes => FindOwners(Loaded, job => job.Application.Routes);

    /// <summary>All that an ingress answers for. A route prevails while a deployment turns it into a redirect, or back.</summary>
    public IEnumerable<RoutedService> Addresses => Routes.UnionBy(Redirects.Concat(FindReserved()), one => one.Route.Address);

    internal RunningPlans Plans => field ??= new(snapshot);

    private IEnumerable<Job> Loaded => snapshot.Jobs.Values.Where(job => job.TargetState != TargetState.Inactive);

    private IEnumerable<RoutedService> Redirects => FindOwners(Loaded, job => job.Application.Site.Redirects)
        .Select(one => one with { RedirectsTo = one.Units[0].Application.Site.MainHost });

    /// <summary>Returns each host with https, and the secret of its <c>RouteCertificate=</c> or null.</summary>
    public Dictionary<string, string?> FindSecureHosts() => Addresses.Where(one => one.Route.IsSecure).GroupBy(one => one.Route.Host)
        .ToDictionary(host => host.Key, host => host.SelectMany(one => one.Units).Min(job => job.Application.RouteCertificate));

    /// <summary>A redirect stays open, because it reaches no instance.</summary>
    public bool IsInMaintenance(RoutedService routed) =>
        routed.RedirectsTo is null && routed.Units.Any(job => snapshot.ClosedSince(job.App) is not null);

    /// <summary>Returns the units that <c>Connect=</c> reaches under this name.</summary>
    public Job[] UnitsOf(string service) =>
        [.. snapshot.Jobs.Values.Where(job => job.Requirements.Service.IsWithdrawn && UnitName.Prefix(job.Name) == service)];

    public Job[] InstancesOf(string service) =>
        [.. snapshot.Jobs.Values.Where(job => job.Requirements.Service.IsWithdrawn && job.Service == service)];

    /// <summary>Returns the instances that pass <c>CheckPrimary=</c>. The latest leads, because a dead machine cannot withdraw.</summary>
    public IEnumerable<PublishedState> FindClaims(Job[] units) =>
        StatesOf(units).Where(state => state.PrimaryClaim is not null).OrderByDescending(state => state.PrimaryClaim);

    /// <summary>Returns the endpoints that must lose their clients: those of standbys, and of instances beside a later primary.</summary>
    public IEnumerable<string> FindDemoted()
    {
        var services = snapshot.States.Where(state => state.PrimaryClaim is not null).Select(state => Instance.ServiceOf(state.UnitName));
        var outranked = services.Distinct().Select(InstancesOf).SelectMany(units => StatesOf(units).Except(FindEligible(units)));
        return outranked.Select(state => state.Endpoint ?? state.Withdrawal?.Endpoint).OfType<string>()
            .Union(FindWithdrawn(WithdrawalReason.Standby).Select(one => one.Endpoint));
    }

    /// <summary>
    /// Returns the instances that get clients. Each of these counts only while its service has no better one, from the best to the worst:
    /// one that is busy or lingers, one that cannot reach its <c>Connect=</c>, one on a vanished machine, and one that is unreachable.
    /// Such a last choice can do no harm, and the suspicion may be wrong.
    /// </summary>
    public (PublishedState State, string Endpoint)[] FindServing(Job[] units)
    {
        var ranks = FindCandidates(units).GroupBy(one => (
            IsUnreachable: Unreachable.Contains(one.Endpoint),
            IsVanished: !MayLive(one.State.MachineId),
            LacksService: LacksService(one.State),
            IsBusy: one.State.Endpoint is null));
        return ranks.MinBy(rank => rank.Key)?.ToArray() ?? [];
    }

    /// <summary>Returns all instances that may get clients, whether there are better ones or not.</summary>
    public IEnumerable<(PublishedState State, string Endpoint)> FindCandidates(Job[] units) =>
        from state in FindEligible(units)
        let endpoint = state.IsBusy || state.IsLingering ? state.Withdrawal!.Endpoint : state.Endpoint
        where IsAddress(endpoint)
        select (state, endpoint);

    /// <summary>True if the instance has a <c>Connect=</c> whose service runs, but which the instance cannot reach.</summary>
    public bool LacksService(PublishedState state)
    {
        var vitals = snapshot.Machines.GetValueOrDefault(state.MachineId)?.Vitals ?? MachineVitals.None;
        if (vitals.BlockedConnections.Any(blocked => blocked.Unit == state.UnitName))
        {
            return true;
        }

        return vitals.UnreachableEndpoints is not [] && snapshot.Jobs[state.UnitName].Application.Connections.Any(IsUnreachable);

        bool IsUnreachable(Connection connection)
        {
            string[] endpoints = [.. FindCandidates(UnitsOf(connection.Service)).Select(one => one.Endpoint)];
            return endpoints is not [] && endpoints.All(vitals.UnreachableEndpoints.Contains);
        }
    }

    public string[] EndpointsOf(Job[] units) => [.. FindServing(units).Select(one => one.Endpoint)];

    public PublishedState[] FindHealthy(Job[] units) => Array.FindAll(FindPresumedHealthy(units), state => state.Staleness is null);

    /// <summary>Includes the instances that were healthy when their machine stalled.</summary>
    public PublishedState[] FindPresumedHealthy(Job[] units) =>
        [.. FindEligible(units).Where(state => IsAddress(state.Endpoint) && MayLive(state.MachineId))];

    /// <summary>True if a unit is stopping and still wanted, so a successor follows.</summary>
    public bool IsDraining(Job[] units)
    {
        var wanted = units.Where(job => job.TargetState == TargetState.Launched);
        return wanted.SelectMany(job => snapshot.StatesOf(job.Name)).Any(state => IsWithdrawn(state, WithdrawalReason.Stopping));
    }

    /// <summary>Includes the units that were moved or destroyed, because they keep their clients until they are down.</summary>
    public IEnumerable<Withdrawal> FindWithdrawn(WithdrawalReason reason) =>
        snapshot.States.Where(state => IsWithdrawn(state, reason)).Select(state => state.Withdrawal!).DistinctBy(one => one.Endpoint);

    /// <summary>True if the machine is drained, and the ingress of another one is ready to take its visitors.</summary>
    public bool CanSpareIngress(string machineId) => snapshot.Drains.ContainsKey(machineId) && snapshot.Machines.Values
        .Any(other => other is { Ingress.Error: null, LeavesWith: null } && !snapshot.Drains.ContainsKey(other.Id));

    /// <summary>A service that is stopped or down gives way to its successor in the application, which may fail to prune it.</summary>
    private string FindOwner(List<Job> oldestFirst)
    {
        var awake = oldestFirst.FindAll(job => job.App is not null && job.App == oldestFirst[0].App && !job.IsStopped);
        var serving = awake.Find(job => FindServing([job]).Any(one => MayLive(one.State.MachineId)));
        return (serving ?? awake.FirstOrDefault() ?? oldestFirst[0]).Service;
    }

    private static bool IsAddress(string? endpoint) =>
        Uri.TryCreate($"tcp://{endpoint}", UriKind.Absolute, out var url) && url is { Port: > 0, PathAndQuery: "/", Fragment: "" };

    private IEnumerable<RoutedService> FindOwners(IEnumerable<Job> jobs, Func<Job, ImmutableArray<Route>> routesOf) =>
        from job in jobs
        from route in routesOf(job)
        group (Job: job, Route: route) by route.Address into claims
        let owner = FindOwner([.. claims.Select(claim => claim.Job).OrderBy(job => job.CreatedIndex)])
        let own = claims.Where(claim => claim.Job.Service == owner).ToList()
        select new RoutedService(
            own.MaxBy(claim => claim.Route.IsSecure).Route,
            AllowsHttp: own.Exists(claim => !claim.Route.IsSecure),
            [.. own.Select(claim => claim.Job).DistinctBy(job => job.Name)]);

    /// <summary>
    /// Returns the protected routes of unloaded units and of plans whose requests a wider route would get without the password.
    /// </summary>
    private IEnumerable<RoutedService> FindReserved()
    {
        var unloaded = snapshot.Jobs.Values.Where(job => job is { TargetState: TargetState.Inactive, Application.Site.Password: not null });
        var served = new Lazy<HashSet<string>>(() => [.. Loaded.SelectMany(job => job.Application.Routes).Select(route => route.Address)]);
        return FindOwners(unloaded.Concat(Plans.Protected), job => job.Application.Routes)
            .Where(one => served.Value.Overlaps(one.Route.ListCoveringAddresses()));
    }

    private IEnumerable<PublishedState> FindEligible(Job[] units)
    {
        if (FindClaims(units).FirstOrDefault() is not { } primary)
        {
            return StatesOf(units);
        }

        return Declining.Contains(new(primary.UnitName, primary.MachineId)) ? [] : [primary];
    }

    /// <summary>A copy that the engine has replaced never counts, so no clients write to two databases.</summary>
    private IEnumerable<PublishedState> StatesOf(Job[] units) =>
        from job in units
        from state in snapshot.StatesOf(job.Name)
        let isMovingAway = state.IsLingering && job.TargetMachine is null
        where (job.IsGlobal || job.TargetMachine == state.MachineId || isMovingAway) && !IsOnGoneMachine(state)
        select state;

    private bool IsWithdrawn(PublishedState state, WithdrawalReason reason) => state.Withdrawal?.Reason == reason
        && IsAddress(state.Withdrawal.Endpoint) && MayLive(state.MachineId) && !IsOnGoneMachine(state);

    private bool IsOnGoneMachine(PublishedState state) =>
        !snapshot.Machines.ContainsKey(state.MachineId) && snapshot.Absent.GetValueOrDefault(state.MachineId) is { IsGone: true };

    private bool MayLive(string machineId) => isRecovering || snapshot.Machines.ContainsKey(machineId);
}
