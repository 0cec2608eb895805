using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Data;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Reservations;
using Coreutil.Fleet.Reservations.Queue;

namespace Coreutil.Fleet.Requests;

/// <summary>Puts a command before the rules of admission, and makes the changes of single units.</summary>
internal sealed class UnitAdmission(OperationContext context)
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
            return await context.NewLock().PassAsync(snapshot => Prepare(request.ProposalOn(snapshot)), cancel);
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
        await new GivenFiles(context).ReplicateAsync(change.Unit is null ? [] : [change.Unit], cancel);
        if (Prepare(change.ProposalOn(name, seen)) is { Intent.Needs.IsEmpty: true } free)
        {
            return await free.CarryOutAsync(cancel);
        }

        return await context.NewLock().PassAsync(snapshot => Prepare(change.ProposalOn(name, snapshot)), cancel);

        Change<TargetState?> Prepare(Proposal proposal) => new(Intent.Of(proposal), async limit =>
        {
            Enforce(proposal.Changed.Count == 0 ? new() : await JudgeAsync(proposal, limit));
            await change.WriteAsync(name, context.Registry, proposal.Before, limit);
            return proposal.Before.Jobs.GetValueOrDefault(name)?.TargetState;
        });
    }

    /// <summary>Applies the rules of admission, and those for the values of secrets, which only a fleetd with the key can read.</summary>
    public async Task<Verdict> JudgeAsync(Proposal proposal, CancellationToken cancel)
    {
        var verdict = JudgeWithAdvice(proposal);
        return verdict.Refusal is null ? verdict.And(await context.SecretCheck.JudgeUnitsAsync(proposal, cancel)) : verdict;
    }

    /// <summary>Applies the rules of admission. A refusal for data that is out of reach gets the commands that lead on.</summary>
    public static Verdict JudgeWithAdvice(Proposal proposal)
    {
        var verdict = AdmissionRules.Judge(proposal);
        return verdict is { Code: ErrorCode.DataUnreachable, Unit: { } unit }
            ? verdict with { Refusal = verdict.Refusal + DataAdvice.ForNewFile(unit, proposal) }
            : verdict;
    }

    /// <summary>Throws the refusal, or returns the notes. An answer leaves an empty list out, so that is null.</summary>
    public static string[]? Enforce(Verdict verdict)
    {
        FleetApiException.ThrowIfRefused(verdict.Refusal, verdict.Code ?? ErrorCode.Conflict);
        return verdict.Notes is [] ? null : verdict.Notes;
    }
}
