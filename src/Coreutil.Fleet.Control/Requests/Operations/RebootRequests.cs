using System.Collections.Immutable;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Engine.Runners;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;
using static Coreutil.Fleet.Api.FleetApiException;

namespace Coreutil.Fleet.Requests.Operations;

/// <summary>Begins a reboot, unless it would cause an outage or cost the quorum.</summary>
internal sealed class RebootRequests(OperationContext context)
{
    public async Task<(OperationStatus, ImmutableArray<OperationStep>)> BeginAsync(Operation operation, CancellationToken cancel)
    {
        var etcd = await context.ReadEtcdAsync(cancel);
        var snapshot = await context.ReadAsync(cancel);
        var (request, state) = (operation.Request, ClusterState.Of(snapshot));
        var gate = await RegistryCall.RunAsync(context.Registry.Gate.ReadAsync(cancel));

        // The caller's own machine may have rebooted, so a repeated command follows the operation that covers it.
        if (snapshot.LastReboot is { IsOpen: true } open)
        {
            ThrowIfRefused(Covers(open.Request, request) ? null : OperationRules.OtherReboot);
            return (OperationStatuses.Of(open, snapshot, etcd, gate), []);
        }

        var rules = new RebootRules(request, snapshot, state, etcd, gate);
        var planned = OperationSteps.Foresee(request, state).RemoveAll(step => rules.IsSkipped(step.Machine!));
        string[] ids = [.. planned.Select(step => step.Machine!)];
        Array.ForEach(ids, id => ThrowIfRefused(rules.FindAbsence(id)));
        if (ids.Select(rules.FindRisk).OfType<string>().FirstOrDefault() is { } risk)
        {
            ThrowIfRefused($"{risk}. If these machines run no member, go on with {rules.CommandWith("--ignore-unplaced")}");
        }

        // The baseline of a command that is still at work is no outage yet. The engine judges it when the reboot has the turn.
        bool isGateFree = rules.Gate.FindOtherHolder(GateState.Reboot) is null;
        string? onlyMachine = ids is [var only] ? only : null;
        if (isGateFree && !request.AcceptsMissing && rules.Gate.FindOutage(onlyMachine) is { } missing)
        {
            ThrowIfRefused($"{missing}. See 'fleetctl status' and repair that, or go on with {rules.CommandWith("--accept-missing")}");
        }

        string[] outages = [.. ids.SelectMany(rules.FindOutages)];
        if (request.IsDryRun)
        {
            return (new(operation.Id, request.Kind, OperationPhase.Done, planned) { Warnings = outages }, []);
        }

        ThrowIfRefused(outages.Length > 0 && !request.AcceptsOutages ? "it would cause an outage: add --yes to accept that" : null);
        if (isGateFree)
        {
            var settled = request.AcceptsMissing ? rules.Gate.TakenDown : rules.Gate.Recovered;
            await RegistryCall.RunAsync(() => context.Registry.Gate.ForgetAsync(settled, cancel));
        }

        await RegistryCall.RunAsync(() => context.Registry.BeginOperationAsync(operation, [], cancel));
        return (OperationStatuses.Of(operation, snapshot, etcd, gate) with { Warnings = outages }, planned);
    }

    /// <summary>An option that the open reboot lacks would have no effect on it.</summary>
    private static bool Covers(OperationRequest open, OperationRequest repeated)
    {
        bool addsOption = (repeated.AcceptsMissing && !open.AcceptsMissing) || (repeated.IgnoresUnplaced && !open.IgnoresUnplaced);
        return repeated.Machines.All(open.Machines.Contains) && repeated.OnlyIfRequired == open.OnlyIfRequired && !addsOption;
    }
}
