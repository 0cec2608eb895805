using System.Collections.Immutable;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Engine.Moves;
using Coreutil.Fleet.Failover;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Engine.Runners;

/// <summary>Decides whether a machine may reboot. The API asks before the operation, and the engine again before each machine.</summary>
internal sealed class RebootRules(OperationRequest request, RegistrySnapshot snapshot, ClusterState state, EtcdHealth etcd)
{
    /// <summary>Returns a step for each machine, with those that have primaries last.</summary>
    public static (ImmutableArray<OperationStep> Steps, string? Refusal) Plan(OperationRequest request, ClusterState state)
    {
        if (request.Machines.Select(id => WhyNever(id, state)).FirstOrDefault(reason => reason is not null) is { } refusal)
        {
            return ([], refusal);
        }

        var machines = request.Machines.Distinct().OrderBy(id => CountPrimaries(id, state)).Select(id => state.Machines[id]);
        return ([.. machines.Select(one => new OperationStep(StepAction.Reboot, [], one.Id) { Instance = one.Instance })], null);
    }

    public static int CountPrimaries(string machineId, ClusterState state) =>
        state.Jobs.Values.Where(job => job.Requirements.Service.HasPrimary && (job.IsGlobal || job.TargetMachine == machineId))
            .Count(job => Primaries.Is(state, Instance.Of(job, machineId)));

    public bool IsSkipped(string machineId) =>
        request.OnlyIfRequired && state.Machines.GetValueOrDefault(machineId) is { NeedsReboot: false };

    public string[] FindOutages(string machineId) => new LossForecast(snapshot, etcd).OfShutdown(machineId);

    /// <summary>Returns why the machine must wait for another one, or null. No option overrides this.</summary>
    public string? FindAbsence(string machineId)
    {
        if (state.Drains.FirstOrDefault(one => one.Key != machineId && one.Value.IsRebooting).Key is { } away)
        {
            return $"{DataTexts.Label(away, state)} is not back from its reboot: bring it back, or remove it";
        }

        return new Quorum(snapshot, etcd).WhyNeeded(machineId) is { } member ? $"{member}: repair or remove it" : null;
    }

    /// <summary>Returns why the machine may not go down once it is drained, or null.</summary>
    public string? FindObstacle(string machineId)
    {
        var drained = state with { Drains = state.Drains.Clear().Add(machineId, new(request.Limits)) };
        var moving = Drains.Plan(drained).Moves.SelectMany(move => move.Units).ToHashSet();

        // A service that lies wholly on the machine has no better moment.
        var elsewhere = state.Jobs.Values.Where(job => job.TargetState == TargetState.Launched && job.TargetMachine != machineId)
            .Select(job => job.Service).ToHashSet();
        var staying = state.UnitsOn(state.Machines[machineId]).Where(job => !moving.Contains(job.Name) && elsewhere.Contains(job.Service));
        return FindAbsence(machineId)
            ?? new StopRule(state).WhyNot([.. staying.Select(job => Instance.Of(job, machineId))], request.Limits.MaxUnavailable)
            ?? (request.AcceptsOutages ? null : FindOutages(machineId).FirstOrDefault());
    }

    private static string? WhyNever(string machineId, ClusterState state)
    {
        // An older engine would not continue while the last newer one reboots.
        var concerned = state.Machines.Values.Where(one => one.Id == machineId || !one.IsEngineDisabled);
        if (concerned.FirstOrDefault(one => one.Revision < Revisions.Release06) is { } old)
        {
            return $"{DataTexts.Label(old.Id, state)} has {Revisions.Describe(old.Revision)}: upgrade it first";
        }

        string name = DataTexts.Label(machineId, state);
        if (!state.HasAgent(machineId))
        {
            return $"{name} does not answer: see 'fleetctl list-machines --all'";
        }

        return state.Machines[machineId].CanReboot ? null : $"{name} does not run fleet under systemd: drain it, and reboot it yourself";
    }
}
