using System.Collections.Immutable;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Engine.Moves;
using Coreutil.Fleet.Failover;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Engine.Runners;

/// <summary>
/// Adds to the <see cref="Failover.Gate"/> what only a reboot asks. The API asks before the operation, and the engine again before each
/// machine.
/// </summary>
internal sealed class RebootRules(
    OperationRequest request, RegistrySnapshot snapshot, ClusterState state, EtcdHealth etcd, GateState stored)
{
    public Gate Gate { get; } = new(snapshot, etcd, stored);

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
        string? member = Gate.Quorum.WhyNeeded(machineId);
        return Gate.FindAbsence(machineId) ?? (member is null ? null : $"etcd would stop, because {member}: repair or remove it");
    }

    /// <summary>Returns why the machine may have a member that etcd cannot spare, or null.</summary>
    public string? FindRisk(string machineId)
    {
        // The user has then accepted the pause of an etcd with one or two members, wherever they are.
        bool isAccepted = request.AcceptsOutages && Gate.Quorum.AreAllHealthy;
        if (request.IgnoresUnplaced || isAccepted)
        {
            return null;
        }

        return Gate.Quorum.WhyUnlisted() ?? Gate.Quorum.WhyAtRisk([machineId]);
    }

    /// <summary>Returns the command of the request with one more option, in quotes.</summary>
    public string CommandWith(string option)
    {
        bool isAll = state.Machines.Keys.All(request.Machines.Contains);
        (bool IsGiven, string Name)[] options =
        [
            (request.OnlyIfRequired, "--if-required"), (request.AcceptsOutages, "--yes"), (request.AcceptsMissing, "--accept-missing"),
            (request.IgnoresUnplaced, "--ignore-unplaced"), (true, option), (isAll, "--all"),
        ];
        var given = options.Where(one => one.IsGiven).Select(one => one.Name);
        return Hint.Of("reboot", given.Concat(isAll ? [] : request.Machines));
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
            ?? FindRisk(machineId)
            ?? Gate.FindOutage(machineId)
            ?? new StopRule(state).WhyNot([.. staying.Select(job => Instance.Of(job, machineId))], request.Limits.MaxUnavailable)
            ?? (request.AcceptsOutages ? null : FindOutages(machineId).FirstOrDefault());
    }

    private static string? WhyNever(string machineId, ClusterState state)
    {
        string name = DataTexts.Label(machineId, state);
        if (!state.HasAgent(machineId))
        {
            return $"{name} does not answer: see 'fleetctl list-machines --all'";
        }

        return state.Machines[machineId].CanReboot ? null : $"{name} does not run fleet under systemd: drain it, and reboot it yourself";
    }
}
