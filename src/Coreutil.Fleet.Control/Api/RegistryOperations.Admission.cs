using System.Collections.Immutable;
using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Deployments.Planning;
using Coreutil.Fleet.Engine.Moves;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Reservations;
using Coreutil.Fleet.Scheduling;
using Coreutil.Fleet.Uploads;

namespace Coreutil.Fleet.Api;

// Puts each kind of operation before the rules of admission, and makes the changes of single units.
public sealed partial class RegistryOperations
{
    /// <inheritdoc cref="IFleetApi.JudgeAsync"/>
    public async Task<Verdict> JudgeAsync(AdmissionRequest request, CancellationToken cancel)
    {
        if (request.WhyMalformed() is { } malformed)
        {
            return new(malformed) { Code = ErrorCode.Invalid };
        }

        try
        {
            return await NewGate().PassAsync(snapshot => Prepare(request.ProposalOn(snapshot)), cancel);
        }
        catch (FleetApiException held) when (held.Code is ErrorCode.Busy or ErrorCode.Cancelled)
        {
            return new(held.Message) { Code = held.Code, Blocker = held.Blocker };
        }

        Change<Verdict> Prepare(Proposal proposal) => new(Intent.Of(proposal), limit => JudgeAsync(proposal, limit));
    }

    /// <summary>Creates, replaces, starts or stops one unit. Returns its earlier desired state, or null if it is new.</summary>
    /// <param name="seen">The caller's snapshot. It serves a change without claims, because a further read can be costly.</param>
    public async Task<TargetState?> ChangeUnitAsync(string name, UnitChange change, RegistrySnapshot seen, CancellationToken cancel)
    {
        await ReplicateAsync(change.Unit is null ? [] : [change.Unit], cancel);
        if (Prepare(change.ProposalOn(name, seen)) is { Intent.Needs.IsEmpty: true } free)
        {
            return await free.CarryOutAsync(cancel);
        }

        return await NewGate().PassAsync(snapshot => Prepare(change.ProposalOn(name, snapshot)), cancel);

        Change<TargetState?> Prepare(Proposal proposal) => new(Intent.Of(proposal), async limit =>
        {
            Enforce(proposal.Changed.Count == 0 ? new() : await JudgeAsync(proposal, limit));
            await change.WriteAsync(name, registry, proposal.Before, limit);
            return proposal.Before.Jobs.GetValueOrDefault(name)?.TargetState;
        });
    }

    /// <summary>Throws the refusal, or returns the warnings or null.</summary>
    internal static string[]? Enforce(Verdict verdict)
    {
        FleetApiException.ThrowIfRefused(verdict.Refusal, verdict.Code ?? ErrorCode.Conflict);
        return verdict.Warnings.Length == 0 ? null : verdict.Warnings;
    }

    /// <summary>Applies the rules of admission. A refusal for data that is out of reach gets the commands that lead on.</summary>
    private static Verdict JudgeWithAdvice(Proposal proposal)
    {
        var verdict = AdmissionRules.Judge(proposal);
        return verdict is { Code: ErrorCode.DataUnreachable, Unit: { } unit }
            ? verdict with { Refusal = verdict.Refusal + DataAdvice.ForNewFile(unit, proposal) }
            : verdict;
    }

    /// <summary>Applies the rules of admission, and those for the values of secrets, which only a fleetd with the key can read.</summary>
    private async Task<Verdict> JudgeAsync(Proposal proposal, CancellationToken cancel)
    {
        var verdict = JudgeWithAdvice(proposal);
        return verdict.Refusal is null ? verdict.And(await SecretCheck.JudgeUnitsAsync(proposal, cancel)) : verdict;
    }

    /// <summary>The copies may take long, so they come before the look at the cluster.</summary>
    private async Task ReplicateAsync(IEnumerable<StoredUnit> files, CancellationToken cancel) =>
        FleetApiException.ThrowIfRefused(await UploadRule.EnforceAsync(Files, files, read, cancel), ErrorCode.UploadMissing);

    private static Proposal ProposeScale(
        ImmutableArray<OperationStep> steps, Dictionary<string, StoredUnit> files, RegistrySnapshot snapshot)
    {
        var units = steps.ToLookup(step => step.Action, step => step.Unit);
        var request = new AdmissionRequest
        {
            Units = [.. units[StepAction.Launch], .. units[StepAction.Check]],
            Files = [.. files.Select(file => new DeployFile(file.Key, file.Value.Text))],
            DesiredState = TargetState.Launched.ToWireName(),
            Remove = [.. units[StepAction.Destroy]],
        };
        return request.ProposalOn(snapshot);
    }

    internal static void AdmitExtras(ImmutableArray<string> extras, DeployScope scope)
    {
        var proposal = scope.Proposal;
        var after = proposal.Before with { Jobs = proposal.UnitsAfter };
        foreach (string name in extras)
        {
            AdmitExtra(name, proposal.Changed.First(job => job.Service == Instance.ServiceOf(name)), after, "deploy");
        }
    }

    private static void AdmitExtra(Move move, ClusterState state, RegistrySnapshot snapshot)
    {
        if (MoveSurge.IsDemanded(move, state) && MoveSurge.AddTo(move, state).Extra is { } name)
        {
            AdmitExtra(name, state.Jobs[move.Units[0]], snapshot, "drain");
        }
    }

    /// <param name="model">The unit whose file the extra instance gets.</param>
    private static void AdmitExtra(string name, Job model, RegistrySnapshot snapshot, string command)
    {
        var extra = Job.Planned(name, model.Unit, TargetState.Launched) with { App = model.App };
        if (AdmissionRules.Judge(new(snapshot, [extra])) is { Refusal: { } refusal } verdict)
        {
            Enforce(verdict with { Refusal = $"{model.Service} cannot have an extra instance: {refusal}, or {command} without --surge" });
        }
    }
}
