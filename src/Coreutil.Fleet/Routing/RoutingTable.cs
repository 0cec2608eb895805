using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Routes;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Routing;

/// <summary>An address with the units behind it.</summary>
/// <param name="Route">It is secure if any unit asks for https.</param>
internal sealed record RoutedService(Route Route, bool AllowsHttp, Job[] Units);

/// <summary>Derives from the registry where requests and connections go.</summary>
/// <param name="isRecovering">The store has been away lately, so the absence of a machine proves nothing yet.</param>
internal sealed class RoutingTable(RegistrySnapshot snapshot, bool isRecovering = false)
{
    /// <summary>If two services name one address despite <see cref="RouteRules"/>, the older one keeps it.</summary>
    public IEnumerable<RoutedService> Routes =>
        from job in snapshot.Jobs.Values
        where job.TargetState != TargetState.Inactive
        from route in job.Application.Routes
        group (Job: job, Route: route) by route.Address into claims
        let owner = claims.MinBy(claim => claim.Job.CreatedIndex).Job.Service
        let own = claims.Where(claim => claim.Job.Service == owner).ToList()
        select new RoutedService(
            own.MaxBy(claim => claim.Route.IsSecure).Route,
            AllowsHttp: own.Exists(claim => !claim.Route.IsSecure),
            [.. own.Select(claim => claim.Job).DistinctBy(job => job.Name)]);

    /// <summary>Returns each host with https, and the secret of its <c>RouteCertificate=</c> or null.</summary>
    public Dictionary<string, string?> FindSecureHosts() => Routes.Where(one => one.Route.IsSecure).GroupBy(one => one.Route.Host)
        .ToDictionary(host => host.Key, host => host.SelectMany(one => one.Units).Min(job => job.Application.RouteCertificate));

    public string[] EndpointsOf(string service) =>
        EndpointsOf(snapshot.Jobs.Values.Where(job => job.Requirements.Service.IsWithdrawn && UnitName.Prefix(job.Name) == service));

    /// <summary>
    /// An instance on a vanished machine counts only while its service has no other one. Then it can do no harm, and perhaps only its
    /// fleetd is gone. A copy that the engine has replaced never counts, so no clients write to two databases.
    /// </summary>
    public string[] EndpointsOf(IEnumerable<Job> units, bool withVanished = true)
    {
        var healthy =
            from job in units
            from state in snapshot.StatesOf(job.Name)
            where (job.IsGlobal || job.TargetMachine == state.MachineId) && IsOfPresentBoot(state) && IsAddress(state.Endpoint)
            select state;
        var byLife = healthy.ToLookup(state => MayLive(state.MachineId), state => state.Endpoint!);
        return withVanished && !byLife.Contains(true) ? [.. byLife[false]] : [.. byLife[true]];
    }

    private static bool IsAddress(string? endpoint) =>
        Uri.TryCreate($"tcp://{endpoint}", UriKind.Absolute, out var url) && url is { Port: > 0, PathAndQuery: "/", Fragment: "" };

    private bool IsOfPresentBoot(PublishedState state) => snapshot.Machines.TryGetValue(state.MachineId, out var machine)
        ? state.Instance is null || state.Instance == machine.Instance
        : snapshot.Absent.GetValueOrDefault(state.MachineId)?.IsGone != true;

    private bool MayLive(string machineId) => isRecovering || snapshot.Machines.ContainsKey(machineId);
}
