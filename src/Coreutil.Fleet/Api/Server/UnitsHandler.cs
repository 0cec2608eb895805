using System.Net.Http.Headers;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Requests;
using Coreutil.Fleet.Requests.Operations;
using Coreutil.Units;
using Coreutil.Units.Files;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Api.Server;

/// <summary>Serves <c>/units</c> and <c>/units/NAME</c>.</summary>
internal sealed class UnitsHandler(IRegistry registry, int tokenLimit, ILogger log)
{
    public async Task AnswerListAsync(HttpContext http)
    {
        if (http.Request.Method != "GET")
        {
            await ApiReply.RefuseAsync(http, StatusCodes.Status405MethodNotAllowed, "only GET supported against this resource");
            return;
        }

        if (await ApiReply.ReadPageTokenAsync(http, tokenLimit) is { } token)
        {
            var snapshot = registry.Snapshot;
            var (items, next) = token.Take(snapshot.Jobs.Values);
            byte[] page = FleetJson.Page("units", items, next, (json, job) =>
                FleetJson.WriteUnit(json, job, snapshot.CurrentStateOf(job).ToWireName()));
            await ApiReply.WriteJsonAsync(http, StatusCodes.Status200OK, page);
        }
    }

    public Task AnswerUnitAsync(HttpContext http, string name, RegistryOperations operations) => http.Request.Method switch
    {
        "GET" => GetAsync(http, name),
        "PUT" => PutAsync(http, name, operations),
        "DELETE" => DeleteAsync(http, name, operations),
        _ => ApiReply.RefuseAsync(http, StatusCodes.Status405MethodNotAllowed, "only GET, PUT and DELETE supported against this resource"),
    };

    /// <summary>Serves <c>/x-units/NAME/start</c> and <c>/stop</c> for the buttons of the web page. They accept no unit file.</summary>
    public async Task SwitchAsync(HttpContext http, string name, bool isStart, RegistryOperations operations)
    {
        var snapshot = registry.Snapshot;
        var change = isStart ? new(Unit: null, TargetState.Launched) : UnitChange.Stop;
        var job = snapshot.Jobs.GetValueOrDefault(name);
        var refusal = http.Request.Method != "POST" ? new(StatusCodes.Status405MethodNotAllowed, "only POST supported against this resource")
            : job is null ? new(StatusCodes.Status404NotFound, "unit does not exist")
            : UnitName.IsTemplate(name) ? Refusal.BadRequest($"cannot activate template \"{name}\"")
            : null;
        if (refusal is not null)
        {
            await ApiReply.RefuseAsync(http, refusal.Status, refusal.Message);
            return;
        }

        bool isRunning = registry.Snapshot.StatesOf(name).Any(state => !state.State.Activity.IsDown());
        if (isStart || job is { TargetState: TargetState.Launched } || (isRunning && job is { TargetState: TargetState.Loaded }))
        {
            await operations.ChangeUnitAsync(name, change, snapshot, http.RequestAborted);
            log.TargetStateSet(name, change.Target.ToWireName());
            Caller.Of(http).Record(isStart ? "start" : "stop", name);
        }

        await ApiReply.WriteStatusAsync(http, StatusCodes.Status204NoContent);
    }

    private Task GetAsync(HttpContext http, string name)
    {
        var snapshot = registry.Snapshot;
        if (snapshot.Jobs.TryGetValue(name, out var job))
        {
            // Like upstream fleet: the list contains the current state of global units, the answer for a single unit does not.
            string? current = job.IsGlobal ? null : snapshot.CurrentStateOf(job).ToWireName();
            return ApiReply.WriteJsonAsync(http, StatusCodes.Status200OK, FleetJson.One(job, (json, unit) => FleetJson.WriteUnit(json, unit, current)));
        }

        return snapshot.BrokenJobs.TryGetValue(name, out var broken)
            ? ApiReply.RefuseAsync(http, StatusCodes.Status500InternalServerError, $"unit {name} cannot be read: {broken.Fault}; destroy it")
            : ApiReply.RefuseAsync(http, StatusCodes.Status404NotFound, "unit does not exist");
    }

    private async Task DeleteAsync(HttpContext http, string name, RegistryOperations operations)
    {
        var snapshot = registry.Snapshot;
        FleetApiException.ThrowIfRefused(operations.Queue.WhyCancelled(snapshot), ErrorCode.Cancelled);
        bool isKnown = snapshot.Jobs.ContainsKey(name) || snapshot.BrokenJobs.ContainsKey(name);
        if (isKnown && await registry.DestroyJobAsync(name, http.RequestAborted))
        {
            log.JobDestroyed(name);
            Caller.Of(http).Record("destroy", name);
            await ApiReply.WriteStatusAsync(http, StatusCodes.Status204NoContent);
            return;
        }

        await ApiReply.RefuseAsync(http, StatusCodes.Status404NotFound, "unit does not exist");
    }

    private async Task PutAsync(HttpContext http, string name, RegistryOperations operations)
    {
        var (body, refusal) = await ReadBodyAsync(http);
        var snapshot = registry.Snapshot;
        if (body is null || UnitChange.Judge(name, body, snapshot, out refusal) is not { } change)
        {
            await ApiReply.RefuseAsync(http, refusal!.Status, refusal.Message, refusal.Code);
            return;
        }

        var before = await operations.ChangeUnitAsync(name, change, snapshot, http.RequestAborted);
        Caller.Of(http).Record(change.Describe(before), name);
        if (change.Unit is null)
        {
            log.TargetStateSet(name, change.Target.ToWireName());
            await ApiReply.WriteStatusAsync(http, StatusCodes.Status204NoContent);
            return;
        }

        log.JobCreated(name, change.Target.ToWireName());
        await ApiReply.WriteStatusAsync(http, StatusCodes.Status201Created);
    }

    private static async Task<(UnitBody? Body, Refusal? Refusal)> ReadBodyAsync(HttpContext http)
    {
        var types = http.Request.Headers.ContentType;
        if (types.Count != 1)
        {
            return (null, new(StatusCodes.Status415UnsupportedMediaType, $"expected 1 Content-Type, got {types.Count}"));
        }

        if (!MediaTypeHeaderValue.TryParse(types[0], out var type) || type.MediaType != "application/json")
        {
            return (null, new(StatusCodes.Status415UnsupportedMediaType, "only acceptable Content-Type is application/json"));
        }

        return await RequestJson.ReadAsync(http, FleetJson.ReadUnit);
    }
}
