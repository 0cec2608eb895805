using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleetctl.Following;
using Coreutil.Fleetctl.Remarks;

namespace Coreutil.Fleetctl.Operations;

/// <summary>Prints the steps of a restart or a scale with the lines of <c>start</c>, <c>stop</c> and <c>destroy</c>.</summary>
internal sealed class StartRun(IFleetApi api, AppletContext context, WaitPolicy policy, CancellationToken cancel)
{
    /// <summary>Five minutes, which is the usual timeout of a step.</summary>
    private const int StopAttempts = 150;

    private readonly UnitWaiter _waiter = new(api, context);
    private readonly DataWarnings _data = new(api, context);
    private OperationStatus? _status;

    /// <exception cref="UnitWaitException">A unit has failed.</exception>
    /// <exception cref="FleetApiException">The operation has failed for another reason.</exception>
    public async Task RunAsync(OperationRequest request)
    {
        bool isRestart = request.Kind == OperationKind.Restart;
        string advice = isRestart
            ? "A unit that has stopped starts again. The remaining units were not restarted."
            : "The instances that exist start as soon as they can.";
        var follower = new OperationFollower(api, context, advice, FindTimeout(isRestart))
        {
            OnStatus = status => NoteAsync(status, request),
            OnStep = isRestart ? TellRestartAsync : TellScaleAsync,
        };
        var end = await follower.RunAsync(request with { Wait = policy.Watch }, cancel);
        if (end.Reason is { } reason)
        {
            await FailAsync(reason, advice);
        }

        string[] destroyed = [.. end.Steps.Where(step => step.Action == StepAction.Destroy).Select(step => step.Unit)];
        if (destroyed.Length > 0 && !policy.IsNotWaiting)
        {
            await Task.WhenAll(destroyed.Select(WaitForStopAsync));
            await follower.Kills.UpdateAsync(cancel);
        }
    }

    /// <summary>A scale ends before its surplus instances are down. The wait has a limit, because their machine may not answer.</summary>
    private async Task WaitForStopAsync(string unit)
    {
        try
        {
            await _waiter.WaitForStopAsync(unit, policy.Attempts > 0 ? policy : policy with { Attempts = StopAttempts }, cancel);
        }
        catch (UnitWaitException)
        {
            context.Error.Note($"{unit} is still stopping. {Hint.Of("logs", unit)} will show how it has ended.");
        }
    }

    /// <summary>Asks about data at the beginning, whenever further units were launched, and at the end.</summary>
    private async Task NoteAsync(OperationStatus status, OperationRequest request)
    {
        bool isDue = _status is null || status.IsOver
            || status.Steps.Skip(_status.Steps.Length).Any(step => step.Action == StepAction.Launch);
        _status = status;
        if (isDue && await _data.TellAsync(request.Units, cancel) is [var waiting, ..])
        {
            throw new FleetApiException($"{waiting} starts only with its data: see {Hint.Of("why", waiting)}");
        }
    }

    /// <summary>The attempts do not include the time for which the engine observes a unit.</summary>
    private TimeSpan FindTimeout(bool isRestart)
    {
        if (policy.Attempts == 0)
        {
            return TimeSpan.MaxValue;
        }

        return (UnitWaiter.Window * policy.Attempts) + policy.Watch + (isRestart ? Readiness.Settling * 2 : TimeSpan.Zero);
    }

    private async Task TellRestartAsync(OperationStep step)
    {
        if (step is { Action: StepAction.Skip, Note: { } reason })
        {
            await context.Error.WriteLineAsync($"Unit {step.Unit} was not restarted, because {reason}.");
        }
        else if (step.Action == StepAction.Skip)
        {
            await context.Error.WriteLineAsync($"Unable to restart unit {step.Unit} in state inactive");
        }
        else if (step.Action == StepAction.Stop)
        {
            await TellStateAsync(step, "loaded");
        }
        else if (step.Action == StepAction.Start)
        {
            await TellStateAsync(step, "launched");

            // A global unit has steps on each of its machines.
            var last = _status!.Steps.Append(_status.Current).Last(other => other?.Unit == step.Unit);
            if (ReferenceEquals(last, step))
            {
                await context.Error.WriteLineAsync($"Unit {step.Unit} was restarted.");
            }
        }
    }

    private async Task TellScaleAsync(OperationStep step)
    {
        bool isGlobal = step.Action is StepAction.Create or StepAction.Launch
            && await api.FindUnitAsync(step.Unit, cancel) is { } unit && UnitWaiter.IsGlobal(unit);
        await (step.Action switch
        {
            StepAction.Destroy => context.Out.WriteLineAsync($"Destroyed {step.Unit}"),
            StepAction.Create => context.Out.WriteLineAsync($"Unit {step.Unit} {(isGlobal ? "" : "inactive")}"),
            StepAction.Launch when isGlobal => context.Out.WriteLineAsync($"Triggered global unit {step.Unit} start"),
            StepAction.Launch when policy.IsNotWaiting => context.Out.WriteLineAsync($"Triggered unit {step.Unit} start"),
            StepAction.Start => TellStateAsync(step, "launched"),
            _ => Task.CompletedTask,
        });
    }

    private async Task TellStateAsync(OperationStep step, string state)
    {
        if (await api.FindUnitAsync(step.Unit, cancel) is not { } unit || UnitWaiter.IsGlobal(unit))
        {
            return;
        }

        await _waiter.TellReachedAsync(unit with { MachineId = step.Machine }, state, cancel);
        if (step.Action == StepAction.Start && UnitWaiter.IsJob(unit))
        {
            await _waiter.WaitForJobAsync(unit.Name, policy, cancel);
        }
    }

    private async Task FailAsync(OperationReason reason, string advice)
    {
        if (reason is { Code: ReasonCode.UnitFailed, Unit: { } name, Machine: { } machineId })
        {
            await TellStateAsync(new(StepAction.Start, [name], machineId), "launched");
            throw new UnitWaitException(await _waiter.DescribeFailureAsync(name, machineId, reason.Text, hasBegun: false, cancel));
        }

        if (reason.Code == ReasonCode.StopRefused)
        {
            advice = $"Repair the other instances, or raise --max-unavailable: see {Hint.Of("why", reason.Unit)}.";
        }

        throw new FleetApiException(reason.Text) { Advice = advice };
    }
}
