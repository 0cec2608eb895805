using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Tests.Fleet.Simulation.Operations;

/// <summary>
/// Checks that a deployment with --surge never leaves a service with fewer healthy instances than before, and no extra instance behind.
/// An extra instance that went down by itself counts as healthy until that is before the horizon.
/// </summary>
internal sealed class SurgeCheck(SimulatedCluster cluster, Outages outages)
{
    private static readonly string[] _demands = ["Conflicts=", "Memory=", "MachineMetadata="];

    // By service: the last time when it had a healthy extra instance that the deployment has not stopped since.
    private readonly Dictionary<string, TimeSpan> _coveredUntil = new(StringComparer.Ordinal);

    // The instances that the deployment has stopped beside an extra one, and that have not been healthy since.
    private readonly HashSet<InstanceRecord> _replaced = [];

    // The units that a restart is stopping, with their files at its beginning. A deployment that joins later has not caused the stop.
    private Dictionary<string, string?> _restarting = [];
    private string[] _covered = [];
    private TimeSpan _closedUntil = TimeSpan.MinValue;
    private int _number;

    public static bool IsExtra(string text) => text.Contains("[X-Surge]", StringComparison.Ordinal);

    /// <summary>Returns an extra instance that is in the registry or has a process, or null.</summary>
    public static string? FindExtra(SimulatedCluster cluster) =>
        cluster.Registry.Jobs.Values.FirstOrDefault(job => IsExtra(job.Unit.Text))?.Name
        ?? cluster.Machines.SelectMany(machine => machine.Host.Units).FirstOrDefault(unit => unit.HasProcess && IsExtra(unit.Text))?.Name;

    public void Update()
    {
        var registry = cluster.Registry;
        _restarting = registry.Restarts.Values.Where(restart => restart.Stage == RestartStage.Stopping)
            .SelectMany(restart => restart.Units).Distinct()
            .ToDictionary(name => name, name => _restarting.GetValueOrDefault(name) ?? registry.Jobs.GetValueOrDefault(name)?.Unit.Hash);
        if (registry.Deployments.Values.LastOrDefault() is not { Plan.Surge: not null } last)
        {
            _replaced.Clear();
            return;
        }

        Array.ForEach(_covered, service => _coveredUntil[service] = cluster.Now);
        _covered =
        [
            .. from machine in cluster.Machines
               from unit in machine.Host.Units
               where IsExtra(unit.Text) && Instances.IsHealthy(machine.Host, unit)
               select InstanceRecord.ServiceOf(unit.Name),
        ];
        _replaced.RemoveWhere(instance => !instance.IsStopped || last.Number != _number || !registry.Jobs.ContainsKey(instance.Name));
        _number = last.Number;
        if (registry.Machines.Values.All(machine => machine.LeavesWith is not null || registry.Drains.ContainsKey(machine.Id)))
        {
            _closedUntil = cluster.Now;
        }

        bool hasEndedWell = last.Progress.Phase is OperationPhase.Done or OperationPhase.Restored;
        if (hasEndedWell && registry.Jobs.Values.FirstOrDefault(job => IsExtra(job.Unit.Text)) is { } extra)
        {
            cluster.Fail("extra", $"deployment {last.Number} is {last.Progress.Phase}, but {extra.Name} stays");
        }
    }

    /// <summary>Judges the stop of an instance that has been healthy since the horizon.</summary>
    public void OnStop(InstanceRecord instance, SimulatedUnit copy, SimulatedMachine machine, TimeSpan horizon)
    {
        Update();
        bool isReplaced = instance.Hash != copy.Hash && outages.HasWorkedSince(machine.Id, horizon);
        var deployment = OpenOperations.DeploymentOf(cluster.Registry);
        bool isRestarted = _restarting.GetValueOrDefault(instance.Name) == copy.Hash;
        if (!isReplaced || isRestarted || deployment is null || !IsPromised(deployment, instance, horizon))
        {
            return;
        }

        if (!_covered.Contains(instance.Service) && _coveredUntil.GetValueOrDefault(instance.Service, TimeSpan.MinValue) < horizon)
        {
            cluster.Fail("surge", $"deployment {deployment.Number} stops {instance} without a healthy extra instance");
        }

        _replaced.Add(instance);
    }

    /// <summary>Judges the stop of a healthy extra instance.</summary>
    public void OnExtraStop(SimulatedUnit extra, SimulatedMachine machine, TimeSpan horizon)
    {
        Update();
        bool isReplaced = cluster.Registry.Jobs.GetValueOrDefault(extra.Name)?.Unit.Hash != extra.Hash;
        var deployment = OpenOperations.DeploymentOf(cluster.Registry);
        if (!isReplaced || deployment is null || !outages.HasWorkedSince(machine.Id, horizon))
        {
            return;
        }

        string service = InstanceRecord.ServiceOf(extra.Name);
        _covered = [.. _covered.Where(other => other != service)];
        _coveredUntil.Remove(service);
        var missing = _replaced.Where(instance => instance.Service == service && !cluster.EverStopped.Contains(instance.Name));
        if (missing.FirstOrDefault(instance => IsPromised(deployment, instance, horizon)) is { } down)
        {
            cluster.Fail("surge", $"deployment {deployment.Number} stops {extra.Name} before {down} is back");
        }
    }

    /// <summary>A restore goes on without an extra instance if the old file was broken, or if no machine has room.</summary>
    private bool IsPromised(Deployment deployment, InstanceRecord instance, TimeSpan horizon)
    {
        var step = deployment.Plan.Steps.FirstOrDefault(step => step.Unit == instance.Name);
        if (step is null || deployment.Plan.Surge?.Any(name => InstanceRecord.ServiceOf(name) == instance.Service) != true)
        {
            return false;
        }

        string old = cluster.Registry.UnitFiles.GetValueOrDefault(step.From ?? "", "");
        bool mayLackRoom = _closedUntil >= horizon || _demands.Any(demand => old.Contains(demand, StringComparison.Ordinal));
        return !deployment.IsRestoring || (step.Healthy.Contains(step.Unit) && !mayLackRoom);
    }
}
