using System.Collections.Immutable;
using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Units.Files;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Fleet.Requests;

/// <summary>A change of a unit. <see cref="Unit"/> is the new unit file, or null to keep the present one.</summary>
public sealed record UnitChange(StoredUnit? Unit, TargetState Target)
{
    /// <summary>Also ends a unit that is only loaded, and runs because another unit has started it.</summary>
    public static UnitChange Stop { get; } = new(null, TargetState.Loaded) { IsStop = true };

    private bool IsStop { get; init; }

    /// <summary>Decides what a PUT changes, or why it is refused. The checks have upstream fleet's order.</summary>
    public static UnitChange? Judge(string name, UnitBody body, RegistrySnapshot snapshot, out Refusal? refusal)
    {
        var existing = snapshot.Jobs.GetValueOrDefault(name);
        refusal = null;
        if (body.Name is { } bodyName && bodyName != name)
        {
            refusal = Refusal.BadRequest($"name in URL \"{name}\" differs from unit name in request body \"{bodyName}\"");
            return null;
        }

        if (UnitName.Refusal(name) is { } badName)
        {
            refusal = Refusal.BadRequest(badName);
            return null;
        }

        // An invalid state would make the job unreadable for every fleetd of the cluster.
        var target = TargetStateNames.Parse(body.DesiredState);
        if (body.DesiredState is not null && target is null)
        {
            refusal = Refusal.BadRequest($"invalid desired state \"{body.DesiredState}\": expect inactive, loaded or launched");
            refusal = refusal with { Code = ErrorCode.Invalid };
            return null;
        }

        if (existing is null && body.Options.IsEmpty)
        {
            refusal = new(StatusCodes.Status409Conflict, "unit does not exist and options field empty");
            return null;
        }

        if (OptionLines.Refuse(body.Options) is { } badLines && !AreStored(body.Options, name, snapshot))
        {
            refusal = Refusal.BadRequest(badLines);
            return null;
        }

        StoredUnit? unit = null;
        if (!body.Options.IsEmpty)
        {
            (unit, string? badOptions) = UnitText.FromOptions(name, body.Options);
            if (unit is null)
            {
                refusal = Refusal.BadRequest(badOptions!);
                return null;
            }

            unit = SecretPins.Apply(name, unit, snapshot.CurrentSecret);
        }

        bool isNew = unit is not null && unit.Hash != existing?.Unit.Hash;
        if (!isNew && target is null)
        {
            refusal = new(StatusCodes.Status409Conflict, "must provide DesiredState to update existing unit");
            return null;
        }

        if (UnitName.IsTemplate(name) && target is not (null or TargetState.Inactive))
        {
            refusal = Refusal.BadRequest($"cannot activate template \"{name}\"");
            return null;
        }

        return new(isNew ? unit : null, target ?? TargetState.Inactive);
    }

    /// <summary>Returns what the rules of admission must judge. That is nothing for a stop or an unload, which never wait.</summary>
    internal Proposal ProposalOn(string name, RegistrySnapshot snapshot)
    {
        var present = snapshot.Jobs.GetValueOrDefault(name);
        var file = Unit ?? present?.Unit ?? throw FleetApiException.NotFound("unit does not exist");
        bool isLowering = Unit is null && Target <= present!.TargetState;
        return new(snapshot, isLowering ? [] : [Proposal.UnitOf(name, file, Target, snapshot)]) { Kind = ProposalKind.SingleUnit };
    }

    public Task WriteAsync(string name, IRegistry registry, RegistrySnapshot before, CancellationToken cancel) =>
        new UserOrder(Unit, Target, IsStop).WriteAsync(name, registry, before, cancel);

    /// <summary>Names the change by the commands of fleetctl that have its effect.</summary>
    /// <param name="before">The desired state of the unit before the change. Null if it did not exist.</param>
    public string Describe(TargetState? before)
    {
        string command = Target switch
        {
            TargetState.Launched => "start",
            TargetState.Loaded => before == TargetState.Launched ? "stop" : "load",
            _ => "unload",
        };
        if (Unit is null)
        {
            return command;
        }

        string file = before is null ? "submit" : "replace";
        return Target == (before ?? TargetState.Inactive) ? file : $"{file} and {command}";
    }

    /// <summary>True if the unit or its template has these options already, so a stored file can still be started.</summary>
    private static bool AreStored(ImmutableArray<UnitOption> options, string name, RegistrySnapshot snapshot) =>
        ((string[])[name, UnitName.Template(name) ?? name])
            .Any(stored => snapshot.Jobs.GetValueOrDefault(stored) is { } job && UnitText.Read(job.Unit.Text).SequenceEqual(options));
}
