using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Requests;

namespace Coreutil.Tests.Fleet.Simulation.Operations;

/// <summary>Checks that the cluster comes to rest without fleetctl once the faults have stopped.</summary>
internal sealed class EndCheck(SimulatedCluster cluster, Instances instances, Outages outages)
{
    private static readonly TimeSpan _patience = TimeSpan.FromMinutes(12);

    /// <summary>The next step of an operation begins within this time after the end of the previous one.</summary>
    private static readonly TimeSpan _rest = TimeSpan.FromSeconds(6);

    private static readonly TimeSpan _pause = TimeSpan.FromSeconds(2);

    /// <summary>Returns false if something is still open after all time limits of the operations.</summary>
    public async Task<bool> ComesToRestAsync()
    {
        var (begun, lastOpen) = (cluster.Now, cluster.Now);
        while (cluster.Now - lastOpen < _rest)
        {
            await cluster.PauseAsync(_pause);
            if (FindOpen() is not { } open)
            {
                continue;
            }

            lastOpen = cluster.Now;
            if (cluster.Now - begun > _patience)
            {
                cluster.Fail("ends", open);
                return false;
            }
        }

        return true;
    }

    private string? FindOpen()
    {
        if (cluster.Machines.FirstOrDefault(machine => !IsBack(machine)) is { } away)
        {
            return $"{away.Id} does not register";
        }

        if (SurgeCheck.FindExtra(cluster) is { } extra)
        {
            return $"the extra instance {extra} stays";
        }

        return OpenOperations.Describe(cluster.Registry) ?? instances.All.Select(FindUnfinished).FirstOrDefault(open => open is not null);
    }

    private bool IsBack(SimulatedMachine machine) =>
        cluster.Registry.Machines.ContainsKey(machine.Id) && outages.HasWorkedSince(machine.Id, cluster.Now + _rest);

    private string? FindUnfinished(InstanceRecord instance)
    {
        if (instance.Job.TargetState != TargetState.Launched)
        {
            return $"{instance} stays {instance.Job.TargetState}";
        }

        if ((instance.Machine?.Id ?? instance.Job.TargetMachine) is not { } machineId)
        {
            return instance.HomelessUntil >= cluster.Now - _pause ? null : $"{instance} gets no machine, although one fits";
        }

        var host = cluster.Machines.First(machine => machine.Id == machineId).Host;
        if (host.Find(instance.Name) is not { } unit || unit.Hash != instance.Hash)
        {
            return $"{machineId} does not load the file of {instance.Name}";
        }

        bool canStart = !unit.ProgramIs("exits") && unit.Needs.All(name => Instances.IsHealthy(host, host.Find(name)));
        if (instance.IsStopped && unit is { HasProcess: false, HasFailed: false } && canStart)
        {
            return $"{instance} stays stopped";
        }

        return instance.Machine is null && cluster.Registry.Drained.Contains(machineId) ? FindSilentDrain(instance) : null;
    }

    private string? FindSilentDrain(InstanceRecord instance)
    {
        string why = PlacementReports.Of(cluster.Registry, instance.Job).Summary;
        bool hasReason = why.Contains("the machine is drained, but ", StringComparison.Ordinal);
        return hasReason ? null : $"{instance} still waits for the drain: {why}";
    }
}
