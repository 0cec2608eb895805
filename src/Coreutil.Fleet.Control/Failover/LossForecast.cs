using Coreutil.Fleet.Deployments.Ordering;
using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Failover;

/// <summary>Foresees what the absence of machines takes down. <c>status --failover</c>, drains and reboots all ask here.</summary>
internal sealed class LossForecast(RegistrySnapshot snapshot, EtcdHealth etcd)
{
    private readonly ClusterState _state = ClusterState.Of(snapshot);
    private readonly Quorum _quorum = new(snapshot, etcd);

    private readonly ILookup<string, Job> _services = snapshot.Jobs.Values
        .Where(job => job is { TargetState: TargetState.Launched, RunsOnce: false, IsExtra: false })
        .ToLookup(job => job.Service);

    /// <summary>Returns the outages after a sudden loss: that of etcd, those of the sites, and then those of the services.</summary>
    public Outage[] OfLoss(string machineId, TimeSpan moveDelay) => Find([machineId], isDrained: false, moveDelay);

    /// <summary>Returns a warning for all that has clients, and is down while these machines are drained and off.</summary>
    public string[] OfShutdown(params string[] machineIds)
    {
        var lasting = Array.FindAll(Find(machineIds, isDrained: true, TimeSpan.Zero), one => one.Recovery == Recovery.Machine);
        string names = string.Join(" and ", machineIds.Select(id => DataTexts.Label(id, _state)));
        string time = $"while {names} {(machineIds.Length == 1 ? "is" : "are")} off";
        return
        [
            .. from outage in lasting
               let unit = _services[Instance.ServiceOf(outage.Subject)].FirstOrDefault()
               where unit is null || (unit.Requirements.Service.IsWithdrawn && lasting.All(site => site.Service != outage.Subject))
               select $"{outage.Subject} is down {time}: {outage.Cause}",
        ];
    }

    private Outage[] Find(string[] lost, bool isDrained, TimeSpan moveDelay)
    {
        string? noQuorum = _quorum.WhyLost(lost);
        var forecast = new ServiceOutages(_state, lost, hasQuorum: noQuorum is null, canMove: isDrained || noQuorum is null, moveDelay);
        var services = _services.SelectMany(forecast.Find, (units, outage) => outage with { App = units.First().App })
            .ToDictionary(outage => outage.Subject);
        var routes = new RoutingTable(snapshot).Routes.Where(routed => forecast.CopiesOf(_services[routed.Units[0].Service]).Any());
        var sites = routes.Select(routed => OfSite(routed, services, lost)).OfType<Outage>();
        Outage[] ofEtcd = noQuorum is null ? [] : [Outage.Lasting(Outage.Etcd, noQuorum, "keep three members healthy")];
        return [.. ofEtcd, .. sites, .. services.Values];
    }

    private Outage? OfSite(RoutedService routed, Dictionary<string, Outage> services, string[] lost)
    {
        string own = routed.Units[0].Service;
        var ofServices =
            from service in Dependents.Of(own, NeedsOf).Prepend(own)
            where services.ContainsKey(service)
            let outage = services[service]
            select outage with
            {
                Subject = $"{routed.Route}",
                Service = service,
                Cause = $"it needs {service}",
                Advice = outage.NeedsBackup ? AdviseTie(own, service) : null,
            };
        var longest = ofServices.Append(OfIngress($"{routed.Route}", lost)).MaxBy(outage => (outage?.Recovery, outage?.NeedsBackup));
        return longest is null ? null : longest with { App = routed.Units[0].App };
    }

    private Outage? OfIngress(string site, string[] lost)
    {
        var ingresses = _state.Machines.Values.Where(one => one is { Ingress.Error: null, LeavesWith: null });
        var isLost = ingresses.ToLookup(one => lost.Contains(one.Id));
        if (!isLost.Contains(true))
        {
            return null;
        }

        return isLost.Contains(false)
            ? new(site, Recovery.Address, "until its address moves", "visitors may use the ingress here")
            : Outage.Lasting(site, "no other machine has an ingress", "give another member --ingress");
    }

    /// <summary>A single instance away from its single database falls with either machine.</summary>
    private string? AdviseTie(string site, string database) =>
        _services[site].ToArray() is [{ IsGlobal: false } web] && _services[database].ToArray() is [var only]
        && web.TargetMachine != only.TargetMachine
            ? $"with MachineOf={only.Name} in {site}, only one machine can take the site down"
            : null;

    private IEnumerable<string> NeedsOf(string service) =>
        Dependency.UnitsOf(_services[service].First(), DependencyKinds.Essential).Select(Instance.ServiceOf).Where(_services.Contains);
}
