using System.Collections.Immutable;
using Coreutil.Fleet.Applications.Planning;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units;

namespace Coreutil.Fleet.Engine.Runners;

/// <summary>Destroys, creates and launches the instances of a <see cref="ScalePlan"/>, and then waits until they are up.</summary>
internal sealed class ScaleOperation(Operation operation, RegistrySnapshot snapshot, ClusterState state)
{
    /// <summary>The writes of one pass must end within the lease.</summary>
    private const int MostWrites = 50;

    /// <summary>A unit manager that has not begun a start after this time has refused it.</summary>
    private static readonly TimeSpan _startTimeout = TimeSpan.FromSeconds(15);

    private readonly OperationRequest _request = operation.Request;

    private bool IsWatching => _request.Wait > TimeSpan.Zero;

    /// <summary>
    /// True if the request must not be planned before the scale has made its writes. The wait for a job can be long, so it holds back only
    /// the requests for the same template.
    /// </summary>
    public static bool HoldsBack(Operation scale, OperationRequest request, ClusterState state) => IsWriting(scale)
        && (WhyBusy(scale, state) is null || request.Units.Select(Instance.ServiceOf).Intersect(scale.Request.Units).Any());

    /// <summary>Returns a reason if the removal of a surplus instance would cut a command short.</summary>
    private static string? WhyBusy(Operation scale, ClusterState state)
    {
        var surplus = scale.Pending.Where(step => step.Action == StepAction.Destroy).Select(step => step.Unit).ToList();
        if (surplus.Count == 0)
        {
            return null;
        }

        var rule = new StopRule(state);
        var stops =
            from job in surplus.Select(state.Jobs.GetValueOrDefault).OfType<Job>()
            from id in state.HoldersOf(job.Name).Where(state.HasAgent)
            from instance in rule.StopsWith(job, id)
            select instance;
        return rule.WhyBusy(stops);
    }

    private static bool IsWriting(Operation operation) =>
        operation is { IsOpen: true, Request.Kind: OperationKind.Scale, Pending: [var step, ..] } && !IsWait(step);

    public OperationAction Next()
    {
        // The command may have slept between its check and its write.
        var cancellation = operation.Command is { } id ? snapshot.Tickets.GetValueOrDefault(Ticket.CancellationOf(id)) : null;
        if (cancellation is not null && IsWriting(operation))
        {
            return OperationStages.Halt(operation, new(ReasonCode.Conflict, cancellation.Title));
        }

        if (WhyBusy(operation, state) is { } busy)
        {
            return new OperationAction.Wait(new(ReasonCode.StopRefused, $"{busy}, and only 'fleetctl destroy' cuts it short"));
        }

        if (IsWriting(operation))
        {
            return Write([.. operation.Pending.TakeWhile(step => !IsWait(step)).Take(MostWrites)]);
        }

        if (_request.IsImmediate)
        {
            return OperationStages.Finish(operation);
        }

        var pending = operation.Pending.ToLookup(step => FindWait(step) is null);
        if (pending.Contains(true))
        {
            var started = pending[true].Select(step => step with { Machine = state.Jobs[step.Unit].TargetMachine });
            var next = operation with { Finished = operation.Finished.AddRange(started), Pending = [.. pending[false]] };
            return new OperationAction.Advance(next);
        }

        var watched = operation.Finished.Where(step => IsWait(step) && IsWatching).ToArray();
        var waits = operation.Pending.Concat(watched).Select(FindWait).OfType<OperationAction.Wait>();
        var jobs = watched.Select(step => state.Jobs.GetValueOrDefault(step.Unit)).OfType<Job>();
        var observation = Readiness.Observation(jobs, _request.Wait, _request.Limits.Timeout);
        return waits.MinBy(wait => wait.Timeout ?? TimeSpan.MaxValue)
            ?? OperationStages.Finish(operation, after: watched.Length > 0 ? observation : TimeSpan.Zero);
    }

    private static bool IsWait(OperationStep step) => step.Action is StepAction.Start or StepAction.Check;

    private OperationAction Write(ImmutableArray<OperationStep> steps)
    {
        var units = steps.ToLookup(step => step.Action, step => step.Unit);
        var created = new Dictionary<string, StoredUnit>(StringComparer.Ordinal);
        foreach (string name in units[StepAction.Create].Where(name => !state.Jobs.ContainsKey(name)))
        {
            if (FindFile(name) is not { } file)
            {
                return OperationStages.Halt(operation, new(ReasonCode.Conflict, $"somebody has destroyed the template of {name}"));
            }

            if (UnitText.ReadRequirements(name, UnitText.Read(file.Text)).FindContradiction() is { } error)
            {
                return OperationStages.Halt(operation, new(ReasonCode.UnitFailed, $"{name}: {error}"));
            }

            created[name] = SecretPins.Apply(name, file, snapshot.CurrentSecret);
        }

        // A new instance is launched from its first moment.
        var launched = units[StepAction.Launch]
            .Where(name => state.Jobs.GetValueOrDefault(name) is { TargetState: not TargetState.Launched });
        var next = operation with { Finished = operation.Finished.AddRange(steps), Pending = operation.Pending[steps.Length..] };
        return new OperationAction.ChangeUnits([.. units[StepAction.Destroy]], created, [.. launched], next);
    }

    private StoredUnit? FindFile(string instance)
    {
        string template = Instance.ServiceOf(instance);
        return FindGiven(instance) ?? state.Jobs.GetValueOrDefault(template)?.Unit ?? FindGiven(template);

        StoredUnit? FindGiven(string name) =>
            Array.Find(_request.Files, file => file.Name == name)?.Hash is { } hash ? state.FindFile(hash) : null;
    }

    /// <summary>Returns null if the instance is up, and with --wait healthy. Like <c>start</c>, it waits for no global unit.</summary>
    private OperationAction.Wait? FindWait(OperationStep step)
    {
        if (state.Jobs.GetValueOrDefault(step.Unit) is not { TargetState: TargetState.Launched } job)
        {
            return new(new(ReasonCode.Conflict, $"somebody has stopped or destroyed {step.Unit}"), TimeSpan.Zero);
        }

        string? machineId = job.TargetMachine;
        int allowedRestarts = step.Action == StepAction.Start && IsWatching ? 0 : int.MaxValue;
        if (job.IsGlobal || Readiness.WaitsForStoppedUnit(state, job, machineId))
        {
            return null;
        }

        if (StartFailures.Find(state, job, machineId, allowedRestarts) is { } failure)
        {
            return new(failure, TimeSpan.Zero);
        }

        if (state.NoteOf(job, machineId) is { IsFinal: true } note)
        {
            return new(new(ReasonCode.NotPrepared, $"{job.Name} {note.Text}", job.Name, machineId), _startTimeout);
        }

        var unit = state.StateOf(job, machineId)?.State;
        bool isLaunched = snapshot.CurrentStateOf(job) == TargetState.Launched;
        string? trouble = Readiness.FindTrouble(state, job, machineId);
        if (isLaunched && (job.RunsOnce ? trouble is null : unit?.Activity.IsUp() == true))
        {
            bool isDone = trouble is null || !IsWatching;
            return isDone ? null : new(new(ReasonCode.NotHealthy, $"{job.Name} {trouble}"), _request.Limits.Timeout);
        }

        if (IsWatching && !job.Application.IsJob && unit?.SubState == "auto-restart")
        {
            return new(new(ReasonCode.UnitFailed, $"{job.Name} ended and is started again", job.Name, machineId), TimeSpan.Zero);
        }

        if (isLaunched && !job.Application.IsJob && (unit?.Activity.IsDown() == true || unit?.SubState == "auto-restart"))
        {
            return new(new(ReasonCode.UnitFailed, $"{job.Name} is not running", job.Name, machineId), _startTimeout);
        }

        return new(new(ReasonCode.NotHealthy, $"{job.Name} {trouble ?? "is not launched yet"}: see {Hint.Of("why", job.Name)}"));
    }
}
