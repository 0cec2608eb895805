using System.Collections.Immutable;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleetctl.Following;
using Coreutil.Fleetctl.Remarks;
using Coreutil.Fleetctl.Selection;

namespace Coreutil.Fleetctl.Operations;

/// <summary>Begins a drain or a rebalance, and prints each of its moves.</summary>
public sealed class MoveRun(
    IFleetApi api, AppletContext context, ImmutableArray<MachineEntry> machines, StopLimits limits, CancellationToken cancel)
{
    /// <summary>The engine enforces the timeout, and fleetctl waits this much longer for its verdict.</summary>
    private static readonly TimeSpan _margin = TimeSpan.FromSeconds(10);

    private string _wayBack = "";

    public static string Describe(OperationStep move, ImmutableArray<MachineEntry> machines) =>
        $"{string.Join(", ", move.Units)} from {Legend(move.From, machines)} to {Legend(move.Machine, machines)}";

    /// <summary>Returns the last status, when no unit can leave the machines any more.</summary>
    /// <exception cref="FleetApiException">The drain is halted or was ended, or a move takes too long.</exception>
    public async Task<OperationStatus> DrainAsync(string[] ids)
    {
        var request = new OperationRequest(OperationKind.Drain) { Machines = ids, Limits = limits };
        var begun = await new WaitingLine(api, context).SendAsync(() => api.Operations.BeginAsync(request, cancel), cancel);
        context.Error.Note(begun.Warnings);
        context.Error.Note(begun.Notes);
        var follower = Follow("The drain continues in the cluster until 'fleetctl undrain'.", step => ids.Contains(step.From));
        var status = await follower.FollowAsync(limit => api.Operations.ReadAsync(begun.Id, limit), cancel);
        return status.Reason switch
        {
            null or { Code: ReasonCode.UnitsStay or ReasonCode.MachineLost } => status,
            { Code: ReasonCode.Aborted } ended => throw new FleetApiException(ended.Text),
            var halt => throw new FleetApiException(halt.Text + _wayBack)
            {
                Advice = "The drain is halted, and the machine takes no units. Remove the cause, then drain again.",
            },
        };
    }

    /// <summary>Returns the number of moves.</summary>
    public async Task<int> RebalanceAsync(int most)
    {
        var follower = Follow("The rebalance ends with the present move.", _ => true);
        var status = await follower.RunAsync(new(OperationKind.Rebalance) { Count = most, Limits = limits }, cancel);
        if (status.Reason is not { } reason)
        {
            return status.Steps.Length;
        }

        bool hasRun = reason is { Machine: not null, Code: not ReasonCode.NotPrepared };
        throw new FleetApiException(reason.Text + _wayBack)
        {
            Advice = hasRun ? $"{Hint.Of("logs --machine", reason.Machine, "UNIT")} shows the cause." : "Remove the cause, then try again.",
        };
    }

    private static string Legend(string? id, ImmutableArray<MachineEntry> machines) => MachineLegend.Of($"{id}", machines, isFull: false);

    private OperationFollower Follow(string advice, Func<OperationStep, bool> isOwn) => new(api, context, advice, limits.Timeout + _margin)
    {
        IncludesCurrent = true,
        OnStatus = status =>
        {
            if (status is { Reason: not null, Current: { Action: StepAction.Return } back })
            {
                _wayBack = $", so it goes back to {Legend(back.Machine, machines)}";
            }

            return Task.CompletedTask;
        },
        OnStep = async step =>
        {
            if (step.Action == StepAction.Move)
            {
                await context.Out.WriteLineAsync($"{(isOwn(step) ? "Moving" : "Waiting for the move of")} {Describe(step, machines)}");
                await new DataWarnings(api, context).TellLeftAsync(step.Units, Legend(step.From, machines), cancel);
            }
        },
    };
}
