using Coreutil.Fleet.Deployments.Ordering;
using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Failover;

/// <summary>Foresees what the absence of machines takes down. <c>status --failover</c>, drains and reboots all ask here.</summary>
internal sealed class LossForecast(RegistrySnapshot snapshot, EtcdHealth etcd)
{
    private readonly ClusterState _state = ClusterState.Of(snapshot);
    private readonly Quorum _quorum = new(snapshot, etcd);
    private readonly OnlyCopies _onlyCopies = new(snapshot);

    private readonly ILookup<string, Job> _services = snapshot.Jobs.Values
        .Where(job => job is { TargetState: TargetState.Launched, RunsOnce: false, IsExtra: false })
        .ToLookup(job => job.Service);

    /// <summary>Returns the outages after a sudden loss: those of the cluster, of the sites, and then of the services.</summary>
    public Outage[] OfLoss(string machineId, TimeSpan moveDelay) => Find([machineId], isDrained: false, moveDelay);

    /// <summary>Returns a warning for all that has clients, and is down while these machines are drained and off.</summary>
    public string[] OfShutdown(params string[] machineIds)
    {
        var all = Find(machineIds, isDrained: true, TimeSpan.Zero);
        var lasting = Array.FindAll(all, outage => outage.Recovery == Recovery.Machine && HasClients(outage.Subject));
        string names = string.Join(" and ", machineIds.Select(id => DataTexts.Label(id, _state)));
        string time = $"while {names} {(machineIds.Length == 1 ? "is" : "are")} off";
        var unnamed = lasting.Where(outage => lasting.All(other => other.Service != outage.Subject));
        return [.. unnamed.Select(outage => $"{outage.Subject} is down {time}: {outage.Cause}")];
    }

    private bool HasClients(string subject) => _services[Instance.ServiceOf(subject)].All(job => job.Requirements.Service.IsWithdrawn);

    private Outage[] Find(string[] lost, bool isDrained, TimeSpan moveDelay)
    {
        string? noQuorum = _quorum.WhyLost(lost);
        var forecast = new ServiceOutages(_state, lost, hasQuorum: noQuorum is null, canMove: isDrained || noQuorum is null, moveDelay)
        {
            OnlyCopies = _onlyCopies,
            SeemsCutOff = noQuorum is not null && _quorum.HidesLoss(lost),
        };
        var services = _services.SelectMany(forecast.Find, (units, outage) => outage with { App = units.First().App })
            .ToDictionary(outage => outage.Subject);
        var working = _services.Where(units => forecast.CopiesOf(units).Any()).ToDictionary(units => units.Key, units => units.First());
        MachineState[] serving = [.. _state.Machines.Values.Where(one => one is { Ingress.Error: null, LeavesWith: null })];

        // A lost link may be the way of the visitors. If every ingress has lost one, that tells nothing.
        var linked = Array.FindAll(serving, one => one.Vitals.DownLinks is []);
        var ingresses = (linked is [] ? serving : linked).Select(one => one.Id);
        bool losesIngress = ingresses.Any(lost.Contains);
        bool losesAllIngresses = losesIngress && ingresses.All(lost.Contains);

        List<Outage?> outages = [noQuorum is null ? null : Outage.Lasting(Outage.Etcd, noQuorum, "keep three members healthy")];
        if (losesIngress && !losesAllIngresses)
        {
            outages.Add(new(Outage.Ingress, Recovery.Address, "until its address moves", "the visitors of each site may use this machine"));
        }

        foreach (var (route, _, units) in new RoutingTable(snapshot).Routes.Where(routed => working.ContainsKey(routed.Units[0].Service)))
        {
            var outage = OfClient($"{route}", units[0], services);
            var unreachable = serving.All(one => lost.Contains(one.Id))
                ? Outage.Lasting($"{route}", "no other machine has an ingress", "give another member --ingress")
                : Outage.Lasting($"{route}", "each other ingress has lost a link", "see 'fleetctl alerts'");
            outages.Add(losesAllIngresses && outage?.Recovery != Recovery.Machine ? unreachable with { App = units[0].App } : outage);
        }

        // A timer or a finished command needs nothing at present.
        var workers = working.Values.Where(job => job.Requirements is { Service.IsRouted: false, IsOneshot: false, Triggered: null });
        var ofWorkers = workers.Select(job => OfClient(job.Service, job, services)).Where(outage => outage?.Service != outage?.Subject);
        return [.. outages.Concat(services.Values).Concat(ofWorkers).OfType<Outage>()];
    }

    /// <summary>Returns the longest outage among the client's own service and all that it needs, or null.</summary>
    private Outage? OfClient(string subject, Job client, Dictionary<string, Outage> services)
    {
        var needed = Dependents.Of(client.Service, NeedsOf).Prepend(client.Service).Select(services.GetValueOrDefault).OfType<Outage>();
        if (needed.MaxBy(outage => (outage.Recovery, outage.NeedsBackup)) is not { Subject: var service } longest)
        {
            return null;
        }

        return longest with
        {
            Subject = subject,
            App = client.App,
            Service = service,
            Cause = longest.Recovery == Recovery.Standby ? $"it may wait for {service}" : $"it needs {service}",
            Advice = longest.NeedsBackup ? AdviseTie(client.Service, service) : null,
        };
    }

    /// <summary>A single instance away from its single database falls with either machine.</summary>
    private string? AdviseTie(string site, string database) =>
        _services[site].ToArray() is [{ IsGlobal: false } web] && _services[database].ToArray() is [var only]
        && web.TargetMachine != only.TargetMachine
            ? $"with MachineOf={only.Name} in {site}, only one machine can take it down"
            : null;

    private IEnumerable<string> NeedsOf(string service) =>
        Dependency.UnitsOf(_services[service].First(), DependencyKinds.Essential).Select(Instance.ServiceOf).Where(_services.Contains);
}
