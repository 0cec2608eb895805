using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Tests.Fleet.Simulation.Operations;

/// <summary>Checks, at the moment when a deployment ends, that "done" and "restored" are true on the hosts.</summary>
internal sealed class OutcomeCheck(SimulatedCluster cluster, Instances instances, Outages outages)
{
    private readonly Dictionary<int, TimeSpan> _begun = [];
    private readonly HashSet<string> _endedWell = new(StringComparer.Ordinal);

    // The instances that the present deployment has stopped while they were healthy with their old file.
    private readonly HashSet<InstanceRecord> _interrupted = [];
    private int _judged;

    public void Update()
    {
        var units = cluster.Machines.SelectMany(machine => machine.Host.Units);
        _endedWell.UnionWith(units.Where(unit => unit.HasEndedWell).Select(unit => unit.Hash));
        if (cluster.Registry.Deployments.Values.LastOrDefault() is not { } last || last.Number == _judged)
        {
            return;
        }

        if (_begun.TryAdd(last.Number, cluster.Now))
        {
            _interrupted.Clear();
        }

        _judged = last.Progress.IsOver ? last.Number : _judged;
        if (last.Progress.Phase == OperationPhase.Done)
        {
            JudgeDone(last, outages.HorizonOf(machineId: null));
        }
        else if (last.Progress.Phase == OperationPhase.Restored)
        {
            JudgeRestored(last, outages.HorizonOf(machineId: null));
        }
    }

    /// <summary>Notes the stop of an instance that has been healthy since the horizon.</summary>
    public void OnStop(InstanceRecord instance, SimulatedUnit copy)
    {
        bool isReplaced = instance.Hash != copy.Hash;
        if (isReplaced && OpenOperations.DeploymentOf(cluster.Registry) is { } open && StepOf(open, instance)?.From == copy.Hash)
        {
            _interrupted.Add(instance);
        }
    }

    private void JudgeDone(Deployment deployment, TimeSpan horizon)
    {
        foreach (var step in deployment.Plan.Steps.Where(step => step.RunsOnce && !_endedWell.Contains(step.To)))
        {
            cluster.Fail("migrated", $"deployment {deployment.Number} is done, but {step.Unit} has not ended well");
        }

        if (deployment.Plan.Undoes is { } number && FindKeptTemplate(cluster.Registry.Deployments[number]) is { } template)
        {
            cluster.Fail("done", $"the rollback {deployment.Number} is done, but {template} keeps the undone file");
        }

        foreach (var instance in instances.All.Where(instance => instance.WantedSince < horizon))
        {
            string? hash = deployment.Plan.Steps.FirstOrDefault(step => IsStepOf(step, instance))?.To;
            if (hash is null ? IsLeftOut(deployment, instance) : instance.Hash != hash)
            {
                cluster.Fail("done", $"deployment {deployment.Number} is done, but {instance} has another file");
            }
            else if (hash is not null && instance.HomelessUntil < horizon && !instance.HasServed(hash, horizon))
            {
                cluster.Fail("done", $"deployment {deployment.Number} is done, but {instance} does not run the new version");
            }
        }
    }

    /// <summary>Returns a template from which <c>scale</c> would start the undone version again.</summary>
    private string? FindKeptTemplate(Deployment undone) => (
        from step in undone.Plan.Steps
        where step.From is not null && InstanceRecord.ServiceOf(step.Unit) != step.Unit
        let template = InstanceRecord.ServiceOf(step.Unit)
        where undone.Plan.Steps.Any(other => other.Unit == template)
        where cluster.Registry.Jobs.GetValueOrDefault(template)?.Unit.Hash == step.To
        select template).FirstOrDefault();

    /// <summary>True if an instance without a step should have got a file. A rollback covers only the file that it undoes.</summary>
    private bool IsLeftOut(Deployment deployment, InstanceRecord instance)
    {
        if (deployment.Plan.Undoes is not { } number)
        {
            return FileOf(deployment, instance.Service) is { } hash && instance.Hash != hash;
        }

        var undone = cluster.Registry.Deployments[number];
        return FileOf(deployment, instance.Service) is not null
            && IsMadeFromNewTemplate(undone, instance)
            && instance.Hash != FileOf(deployment, instance.Service);
    }

    private void JudgeRestored(Deployment deployment, TimeSpan horizon)
    {
        foreach (var instance in instances.All.Where(instance => instance.WantedSince < horizon))
        {
            string? old = StepOf(deployment, instance)?.From;
            bool mustRun = old is not null && _interrupted.Contains(instance) && instance.IsStopped && instance.HomelessUntil < horizon;
            if (old is null ? IsMadeFromNewTemplate(deployment, instance) : instance.Hash != old)
            {
                cluster.Fail("restored", $"deployment {deployment.Number} is restored, but {instance} has another file");
            }
            else if (mustRun && !instance.HasServed(old!, horizon))
            {
                cluster.Fail("restored", $"deployment {deployment.Number} is restored, but {instance} does not run the old version");
            }
            else if (old is not null && instance.IsHealthy && !instance.HasServed(old, horizon) && IsReachable(instance, horizon))
            {
                cluster.Fail("restored", $"deployment {deployment.Number} is restored, but {instance} runs the new version");
            }
        }
    }

    /// <summary>A machine that is cut off keeps running what it has.</summary>
    private bool IsReachable(InstanceRecord instance, TimeSpan since) =>
        cluster.Machines.All(machine => !machine.Host.IsRunning(instance.Name) || outages.HasWorkedSince(machine.Id, since));

    private bool IsMadeFromNewTemplate(Deployment deployment, InstanceRecord instance) =>
        instance.WantedSince > _begun[deployment.Number]
        && deployment.Plan.Steps.Any(step => step.Unit == instance.Service && step.Unit != instance.Name && step.To == instance.Hash);

    /// <summary>An instance that was destroyed and created again is not the one of the step.</summary>
    private DeployStep? StepOf(Deployment deployment, InstanceRecord instance) =>
        instance.WantedSince > _begun.GetValueOrDefault(deployment.Number, cluster.Now)
            ? null
            : deployment.Plan.Steps.FirstOrDefault(step => IsStepOf(step, instance));

    private static bool IsStepOf(DeployStep step, InstanceRecord instance) =>
        step.Unit == instance.Name && step.Machine == instance.Machine?.Id;

    private static string? FileOf(Deployment deployment, string service) =>
        deployment.Plan.Steps.LastOrDefault(step => InstanceRecord.ServiceOf(step.Unit) == service)?.To;
}
