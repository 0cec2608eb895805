using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Uploads;
using Coreutil.Units.Files;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Fleet.Api;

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
            return null;
        }

        if (existing is null && body.Options.IsEmpty)
        {
            refusal = new(StatusCodes.Status409Conflict, "unit does not exist and options field empty");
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

        var change = new UnitChange(isNew ? unit : null, target ?? TargetState.Inactive);
        refusal = change.Admit(name, snapshot);
        return refusal is null ? change : null;
    }

    /// <summary>Returns the refusal of <see cref="AdmissionRules"/>, or null. A unit can always be stopped and unloaded.</summary>
    public Refusal? Admit(string name, RegistrySnapshot snapshot)
    {
        if (Unit is null && Target <= snapshot.Jobs[name].TargetState)
        {
            return null;
        }

        var job = Proposal.UnitOf(name, Unit ?? snapshot.Jobs[name].Unit, Target, snapshot);
        var verdict = AdmissionRules.Judge(new(snapshot, [job]) { Kind = ProposalKind.SingleUnit });
        return verdict.Refusal is { } reason ? new(StatusCodes.Status409Conflict, reason) : null;
    }

    /// <inheritdoc cref="UploadRule.EnforceAsync"/>
    public Task<string?> ReplicateUploadsAsync(IFilesApi? files, RegistrySnapshot before, CancellationToken cancel) =>
        UploadRule.EnforceAsync(files, Unit is null ? [] : [Unit], _ => Task.FromResult(before), cancel);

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
}

public sealed record Refusal(int Status, string Message)
{
    public static Refusal BadRequest(string message) => new(StatusCodes.Status400BadRequest, message);
}
