using System.Net;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Hosts;

/// <summary>
/// The keys of the registry that a worker may change: exactly those that its agent and its setup write. Values are checked where another
/// machine acts on them. All other rights for a unit follow from the engine's <c>target</c>, which no worker can write.
/// </summary>
/// <param name="read">Returns the present value of a key, or null.</param>
public sealed class WorkerRights(Host worker, RegistryKeys paths, Func<string, string?> read)
{
    /// <param name="value">Null: the key is deleted.</param>
    /// <param name="prevValue">The value that the change demands. Empty for any.</param>
    public bool MayWrite(string key, string? value, string prevValue) => RegistryTree.RelativeName(key, paths.Root)?.Split('/') switch
    {
        ["machines", var id, var part] => id == worker.Id && MayWriteMachine(part, value),
        ["states", var unit, var id] => id == worker.Id && (value is null || (Has(unit) && HasOwnEndpoint(unit, value))),
        ["x-supplies", _, var id] => id == worker.Id,
        ["x-baselines", var id] => id == worker.Id,
        ["x-previews", var preview, "holders", var id] =>
            id == worker.Id && (value is null || read(key) is not null || IsAssigned(preview)),
        ["job", var unit, "job-state"] => value is null ? prevValue == worker.Id : value == worker.Id && Has(unit),
        ["job", var unit, "x-runs"] => value is not null && Has(unit),
        ["state", var unit] => Has(unit) || (value is null && read(key) is null),
        ["x-departed", var name] => value is not null && IsOwnDeparture(name, value),
        ["x-forced-stops", _] => IsOwnForcedStop(key, value),
        ["x-revoked", _] => value == "" && read(key) is null,
        _ => false,
    };

    /// <summary>Members call the address of <c>x-api</c> with their own rights, so a worker must not point it at another machine.</summary>
    private bool MayWriteMachine(string part, string? value) => part switch
    {
        "object" => value is null || IsHarmless(value),
        "x-api" => value is null || value == worker.ApiUrl,
        "x-hold" or "x-gone" => true,
        "x-lost" => value is null,
        _ => false,
    };

    /// <summary>True if the worker has a unit of the preview, or restores its data.</summary>
    private bool IsAssigned(string preview) => read(paths.Assignment(worker.Id)) is { } text
        && RegistryJson.ReadAssignment(text) is { } orders
        && (orders.Previews.ContainsValue(preview) || orders.Preparations.Any(one => one.Task?.Preview == preview));

    /// <summary>The record of a former machine opens that machine's journal of the unit.</summary>
    private bool IsOwnDeparture(string name, string value) =>
        RegistryJson.ReadDeparture(value)?.MachineId == worker.Id && name.Split(',', 2).Skip(1).All(id => id == worker.Id);

    private bool IsOwnForcedStop(string key, string? value) => OperationJson.TryRead(value, OperationJson.Default.ForcedStop) is { } stop
        && stop.Machine == worker.Id && key == paths.ForcedStop(stop.Unit, worker.Id) && Has(stop.Unit);

    /// <summary>A machine that seems to be fleet 1.0 switches deployments off, and one with another key blocks new secrets.</summary>
    private bool IsHarmless(string machine) =>
        RegistryJson.ReadMachine(worker.Id, machine) is { IsNative: true, IsEngineDisabled: true, Ingress: null } state
        && state.SecretKeyId == worker.SecretKeyId;

    /// <summary>Proxies connect to an endpoint from inside other machines, so it must not name a port of those.</summary>
    private bool HasOwnEndpoint(string unit, string text)
    {
        var state = RegistryJson.ReadState(unit, worker.Id, text);
        return IsOwn(state?.Endpoint) && IsOwn(state?.Withdrawal?.Endpoint);
    }

    private bool IsOwn(string? endpoint) =>
        endpoint is null || (IPEndPoint.TryParse(endpoint, out var parsed) && parsed.Address.Equals(IPAddress.Parse(worker.Address)));

    /// <summary>A unit that the engine has taken away still counts until the worker has reported its end.</summary>
    private bool Has(string unit) =>
        read(paths.Target(unit)) == worker.Id || read(paths.State(unit, worker.Id)) is not null || IsGlobal(unit);

    private bool IsGlobal(string unit)
    {
        string? hash = read(paths.JobObject(unit)) is { } job ? RegistryJson.ReadJobVersion(job)?.On(worker.Id) : null;
        string? text = hash is not null && read(paths.Unit(hash)) is { } file ? RegistryJson.ReadUnit(file) : null;
        return text is not null && UnitText.ReadRequirements(unit, UnitText.Read(text)).IsGlobal;
    }
}
