using System.Text.Json;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Requests;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Fleet.Api.Server;

/// <summary>
/// Serves three additions of coreutil. <c>GET /x-units/NAME/why</c> explains the placement of a unit in the engine's words. <c>DELETE /x-machines/ID</c>
/// declares that a lost machine will not come back. <c>POST /x-registry/adopt</c> declares that the registry is the right one.
/// </summary>
/// <param name="registry">The registry.</param>
/// <param name="findFailure">Returns why this machine's agent failed to work on a unit, or null.</param>
/// <param name="machineId">The ID of this machine.</param>
internal sealed class PlacementHandler(IRegistry registry, Func<string, string?> findFailure, string machineId)
{
    public Task ExplainAsync(HttpContext http, string name)
    {
        if (http.Request.Method != "GET")
        {
            return ApiReply.RefuseAsync(http, StatusCodes.Status405MethodNotAllowed, "only GET supported against this resource");
        }

        var snapshot = registry.Snapshot;
        if (snapshot.BrokenJobs.TryGetValue(name, out var broken))
        {
            return WriteAsync(http, new(name, null, $"it cannot be read: {broken.Fault}; destroy it", []));
        }

        if (!snapshot.Jobs.TryGetValue(name, out var job))
        {
            return ApiReply.RefuseAsync(http, StatusCodes.Status404NotFound, "unit does not exist");
        }

        var report = PlacementReports.Of(snapshot, job);
        string? failure = job.TargetMachine == machineId ? findFailure(name) : null;
        return WriteAsync(http, failure is null ? report : report with { Summary = $"{report.Summary}; its agent failed: {failure}", Failure = failure });
    }

    /// <summary>Serves <c>/x-absences</c>: lost machines, and units that wait for a machine.</summary>
    public Task ListAbsencesAsync(HttpContext http) => http.Request.Method != "GET"
        ? ApiReply.RefuseAsync(http, StatusCodes.Status405MethodNotAllowed, "only GET supported against this resource")
        : ApiReply.WriteJsonAsync(http, StatusCodes.Status200OK, FleetJson.One(Absences.Of(registry.Snapshot), FleetJson.WriteAbsences));

    /// <summary>Serves <c>/x-availability</c>.</summary>
    public Task ListUnavailableAsync(HttpContext http)
    {
        if (http.Request.Method != "GET")
        {
            return ApiReply.RefuseAsync(http, StatusCodes.Status405MethodNotAllowed, "only GET supported against this resource");
        }

        byte[] json = JsonSerializer.SerializeToUtf8Bytes(Availability.Of(registry.Snapshot), OperationsApiJson.Default.Availability);
        return ApiReply.WriteJsonAsync(http, StatusCodes.Status200OK, json);
    }

    public async Task ForgetAsync(HttpContext http, string id)
    {
        if (http.Request.Method != "DELETE")
        {
            await ApiReply.RefuseAsync(http, StatusCodes.Status405MethodNotAllowed, "only DELETE supported against this resource");
            return;
        }

        if (registry.Snapshot.Machines.ContainsKey(id))
        {
            await ApiReply.RefuseAsync(http, StatusCodes.Status409Conflict, $"Machine({id}) is alive: stop its fleetd");
            return;
        }

        await registry.ForgetMachineAsync(id, http.RequestAborted);
        Caller.Of(http).Record("forget-machine", machine: id);
        await ApiReply.WriteStatusAsync(http, StatusCodes.Status204NoContent);
    }

    public async Task AdoptAsync(HttpContext http)
    {
        if (http.Request.Method != "POST")
        {
            await ApiReply.RefuseAsync(http, StatusCodes.Status405MethodNotAllowed, "only POST supported against this resource");
            return;
        }

        await registry.AdoptAsync(http.RequestAborted);
        Caller.Of(http).Record("adopt");
        await ApiReply.WriteStatusAsync(http, StatusCodes.Status204NoContent);
    }

    private static Task WriteAsync(HttpContext http, PlacementReport report) =>
        ApiReply.WriteJsonAsync(http, StatusCodes.Status200OK, FleetJson.One(report, FleetJson.WriteReport));
}
