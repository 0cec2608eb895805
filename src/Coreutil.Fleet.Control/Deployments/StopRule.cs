using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Deployments;

/// <summary>An instance that counts against the limit of its service.</summary>
/// <param name="Reason">Continues a sentence that begins with the instance.</param>
public sealed record Unavailable(Instance Instance, string Reason);

/// <summary>
/// Decides whether instances may stop now. Deployments, restores, drains, rebalances and restarts all ask here, and scale removes the
/// instances that are unavailable here first.
/// <para>
/// An instance is <i>unavailable</i> if it is not healthy, or if an operation under way has claimed it. The claim is necessary because
/// published states are late: an instance looks healthy for some seconds after the engine has decided to stop it. Only the engine makes
/// claims, one in each pass, so two operations never spend the same spare instance.
/// </para>
/// <para>
/// Instances may stop together if each of their services then has at most <c>maxUnavailable</c> unavailable instances. So a service with
/// one instance may always stop. An instance that is known to be down may always stop too, because that takes nothing away.
/// </para>
/// </summary>
public sealed class StopRule
{
    private readonly ClusterState _state;
    private readonly Board _board;
    private readonly ILookup<string, Job> _services;
    private readonly Dictionary<Instance, string> _claims = [];
    private readonly Dictionary<string, Unavailable[]> _unavailable = new(StringComparer.Ordinal);

    public StopRule(ClusterState state)
    {
        (_state, _board) = (state, new(state));

        // Nobody misses an extra or a surplus instance that is down. Its stop is still held back while it stands in for another one.
        var surplus = state.Deployments.SelectMany(open => open.Plan.Removals).Select(removal => removal.Unit).ToHashSet();
        _services = state.Jobs.Values.Where(job => Serves(job) && !job.IsExtra && !surplus.Contains(job.Name))
            .ToLookup(job => job.Service, StringComparer.Ordinal);
        foreach (var deployment in state.Deployments)
        {
            foreach (var step in deployment.Batch)
            {
                string? machineId = step.Machine ?? state.Jobs.GetValueOrDefault(step.Unit)?.TargetMachine;
                Claim([step.Unit, .. step.Healthy], machineId, $"is being changed by deployment {deployment.Number}");
            }
        }

        if (state.Move is { IsProposed: false } move)
        {
            Claim(move.Units, move.From, "is being moved");
        }

        foreach (var restart in state.Restarts.Where(restart => restart.IsUnderWay))
        {
            Claim(restart.Units, restart.Machine, "is being restarted");
        }

        foreach (var (machineId, drain) in state.Drains.Where(one => one.Value is { IsRebooting: true, Failure: null }))
        {
            Claim(drain.Reboot!.Units, machineId, "is on a machine that reboots");
        }
    }

    public IEnumerable<Unavailable> AllUnavailable => _services.SelectMany(service => UnavailableOf(service.Key));

    /// <summary>Returns the job's instance on the machine, and the instances that stop with it.</summary>
    public ImmutableArray<Instance> StopsWith(Job job, string machineId) => _board.StopsWith(job, machineId);

    /// <summary>Returns why the instances may not stop together now, or null.</summary>
    /// <param name="isRestoring">
    /// An instance without a usable machine does not count while another one stays healthy. No waiting would bring it back, so the loss of
    /// a machine would otherwise leave the service with two versions.
    /// </param>
    public string? WhyNot(IReadOnlyCollection<Instance> stops, int maxUnavailable, bool isRestoring = false)
    {
        if ((WhyBusy(stops) ?? WhyNever(stops, maxUnavailable)) is { } obstacle)
        {
            return obstacle;
        }

        foreach (var (service, stopping) in ServingIn(stops))
        {
            var others = UnavailableOf(service).Where(other => !stopping.Contains(other.Instance)).ToList();
            if (isRestoring && InstancesOf(service).Count() > stopping.Length + others.Count)
            {
                others.RemoveAll(other => Schedule.IsStranded(_state.Jobs[other.Instance.Unit], _state, _board));
            }

            if (stopping.Length + others.Count > maxUnavailable)
            {
                return $"{others[0].Instance} {others[0].Reason}, and --max-unavailable {maxUnavailable} lets no other instance stop";
            }
        }

        return null;
    }

    /// <inheritdoc cref="RunningJobs.WhyBusy"/>
    public string? WhyBusy(IEnumerable<Instance> stops) =>
        stops.Select(instance => RunningJobs.WhyBusy(_state, instance)).FirstOrDefault(reason => reason is not null);

    /// <summary>Returns why the instances may not stop together even when all others are healthy, or null.</summary>
    public string? WhyNever(IReadOnlyCollection<Instance> stops, int maxUnavailable) => ServingIn(stops)
        .Select(service => service.Instances).Where(instances => instances.Length > maxUnavailable)
        .Select(instances => $"{string.Join(", ", instances)} would stop together, which needs --max-unavailable {instances.Length}")
        .FirstOrDefault();

    /// <summary>Returns a reason if the stops take all healthy instances of a service that has others too.</summary>
    public string? WhyLast(IReadOnlyCollection<Instance> stops)
    {
        foreach (var (service, stopping) in ServingIn(stops))
        {
            var others = UnavailableOf(service).Where(other => !stopping.Contains(other.Instance)).ToArray();
            if (others is [var first, ..] && InstancesOf(service).Count() <= stopping.Length + others.Length)
            {
                return $"{stopping[0]} is the last healthy instance of its service, because {first.Instance} {first.Reason}";
            }
        }

        return null;
    }

    /// <summary>A command and a unit that is only loaded have no instances that could be missing.</summary>
    private static bool Serves(Job job) => job is { TargetState: TargetState.Launched, Requirements.IsOneTime: false };

    /// <summary>Groups the instances by service, and leaves out those whose stop takes nothing away.</summary>
    private IEnumerable<(string Service, Instance[] Instances)> ServingIn(IEnumerable<Instance> stops) => stops.Distinct()
        .Where(instance => _state.Jobs.TryGetValue(instance.Unit, out var job) && Serves(job) && !Readiness.IsDown(_state, instance))
        .GroupBy(instance => instance.Service, StringComparer.Ordinal)
        .Select(service => (service.Key, service.ToArray()));

    private IEnumerable<Instance> InstancesOf(string service) => _services[service]
        .SelectMany(job => job.IsGlobal ? _board.MachinesOf(job).Select(id => new Instance(job.Name, id)) : [new(job.Name)])
        .Where(instance => !Readiness.IsLeftBehind(_state, instance));

    private Unavailable[] UnavailableOf(string service)
    {
        if (!_unavailable.TryGetValue(service, out var found))
        {
            _unavailable[service] = found =
            [
                .. from instance in InstancesOf(service)
                   let reason = Readiness.FindTrouble(_state, instance) ?? _claims.GetValueOrDefault(instance)
                   where reason is not null
                   select new Unavailable(instance, reason),
            ];
        }

        return found;
    }

    private void Claim(IEnumerable<string> units, string? machineId, string reason)
    {
        foreach (string name in units)
        {
            if (_state.Jobs.TryGetValue(name, out var job))
            {
                _claims[Instance.Of(job, machineId)] = reason;
            }
        }
    }
}
