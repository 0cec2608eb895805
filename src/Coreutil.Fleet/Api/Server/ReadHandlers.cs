using System.Text.Json;
using System.Text.RegularExpressions;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Fleet.Api.Server;

/// <summary>Serves machines and unit states: <c>/machines</c>, <c>/state</c>, <c>/state/NAME</c>.</summary>
internal sealed partial class ReadHandlers(IRegistry registry, int tokenLimit)
{
    public Task AnswerMachinesAsync(HttpContext http) => http.Request.Method switch
    {
        "GET" => ListMachinesAsync(http),
        "PATCH" => PatchMachinesAsync(http),
        _ => ApiReply.RefuseAsync(http, StatusCodes.Status405MethodNotAllowed, "only GET and PATCH supported against this resource"),
    };

    public async Task AnswerStatesAsync(HttpContext http)
    {
        if (http.Request.Method != "GET")
        {
            await ApiReply.RefuseAsync(http, StatusCodes.Status405MethodNotAllowed, "only GET supported against this resource");
            return;
        }

        if (await ApiReply.ReadPageTokenAsync(http, tokenLimit) is { } token)
        {
            string machine = http.Request.Query["machineID"].ToString();
            string unit = http.Request.Query["unitName"].ToString();
            var matching = registry.Snapshot.States.Where(state =>
                (machine.Length == 0 || state.MachineId == machine) && (unit.Length == 0 || state.UnitName == unit));
            var (items, next) = token.Take(matching);
            await ApiReply.WriteJsonAsync(http, StatusCodes.Status200OK, FleetJson.Page("states", items, next, FleetJson.WriteState));
        }
    }

    public Task AnswerStateAsync(HttpContext http, string name)
    {
        if (http.Request.Method != "GET")
        {
            return ApiReply.RefuseAsync(http, StatusCodes.Status405MethodNotAllowed, "only GET supported against this resource");
        }

        // Upstream fleetd closes the connection here if the unit has no state.
        return registry.Snapshot.StatesOf(name).FirstOrDefault() is { } found
            ? ApiReply.WriteJsonAsync(http, StatusCodes.Status200OK, FleetJson.One(found, FleetJson.WriteState))
            : ApiReply.RefuseAsync(http, StatusCodes.Status404NotFound, "unit state does not exist");
    }

    private async Task ListMachinesAsync(HttpContext http)
    {
        if (await ApiReply.ReadPageTokenAsync(http, tokenLimit) is { } token)
        {
            var (items, next) = token.Take(registry.Snapshot.Machines.Values);
            await ApiReply.WriteJsonAsync(http, StatusCodes.Status200OK, FleetJson.Page("machines", items, next, FleetJson.WriteMachine));
        }
    }

    private async Task PatchMachinesAsync(HttpContext http)
    {
        var (operations, refusal) = await RequestJson.ReadAsync(http, body => body.EnumerateArray().Select(ReadChange).ToArray());
        refusal ??= operations!.Select(operation => operation.Refusal).OfType<string>().Select(Refusal.BadRequest).FirstOrDefault();
        if (refusal is not null)
        {
            await ApiReply.RefuseAsync(http, refusal.Status, refusal.Message);
            return;
        }

        foreach (var (change, _) in operations!)
        {
            await registry.SetMachineMetadataAsync(change!.MachineId, change.Key, change.Value, http.RequestAborted);
            Caller.Of(http).Record($"metadata {ForeignName.Clean($"{change.Key}={change.Value}")}", machine: change.MachineId);
        }

        http.Response.ContentType = "application/json";
        http.Response.StatusCode = StatusCodes.Status204NoContent;
    }

    private static (MetadataChange? Change, string? Refusal) ReadChange(JsonElement operation)
    {
        string? op = FleetJson.Text(operation, "op");
        if (op is not ("add" or "remove" or "replace"))
        {
            return (null, "invalid op: expect add, remove, or replace");
        }

        var path = MetadataPath().Match(FleetJson.Text(operation, "path") ?? "");
        if (!path.Success)
        {
            return (null, "machine metadata path invalid");
        }

        // Accept both forms of the value: a string, as documented, and the object around it that upstream fleetd expects.
        string? value = FleetJson.Member(operation, "value") switch
        {
            { ValueKind: JsonValueKind.String } text => text.GetString(),
            { ValueKind: JsonValueKind.Object } nested => FleetJson.Text(nested, "value"),
            _ => null,
        };
        return op != "remove" && string.IsNullOrEmpty(value)
            ? (null, "invalid value: add and replace require a value")
            : (new(path.Groups[1].Value, path.Groups[2].Value, op == "remove" ? "" : value!), null);
    }

    [GeneratedRegex(@"^/([^/]+)/metadata/([A-Za-z0-9_.\-]+)\z", RegexOptions.CultureInvariant)]
    private static partial Regex MetadataPath();

    private sealed record MetadataChange(string MachineId, string Key, string Value);
}
