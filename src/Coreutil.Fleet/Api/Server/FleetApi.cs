using Coreutil.Core.Tasks;
using Coreutil.Fleet.Dashboard;
using Coreutil.Fleet.Data.Requests;
using Coreutil.Fleet.Engine;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Metrics;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Requests.Operations;
using Coreutil.Fleet.Reservations.Queue;
using Coreutil.Fleet.Settings;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Api.Server;

/// <summary>
/// fleet's HTTP API. It selects the handler, refuses requests while the registry is unavailable, and writes failures in the format of upstream fleet.
/// </summary>
internal sealed class FleetApi(FleetApiParts parts, Func<CancellationToken, Task<bool>> isAvailable, ILogger log)
{
    /// <summary>The words of upstream fleet, which scripts know.</summary>
    public const string NoStore = "fleet server unable to communicate with etcd";

    private readonly Turns _planners = new();
    private readonly Turns _readOnlyPlanners = new();

    /// <summary>Returns what keeps this machine from registering although etcd answers, or null.</summary>
    public Func<string?> FindObstacle { get; init; } = () => null;

    public EngineSettings Engine { get; init; } = new();

    public async Task AnswerAsync(HttpContext http)
    {
        http.Response.Headers.Server = $"fleetd/{FleetVersion.Current}";
        try
        {
            log.RequestCame(http.Request.Method, http.Request.Path, http.Request.QueryString);
            if (await DryRunGuard.CheckAsync(http) is { } refusal)
            {
                await ApiReply.RefuseAsync(http, refusal.Status, refusal.Message);
                return;
            }

            await (FilesHandler.Serves(http.Request) ? parts.Files.AnswerAsync(http) : AnswerAvailableAsync(http));
        }
        catch (OperationCanceledException) when (http.RequestAborted.IsCancellationRequested)
        {
            log.ClientLeft(http.Request.Path);
        }
        catch (FleetApiException refused) when (!http.Response.HasStarted && refused.Code != ErrorCode.RegistryError)
        {
            await ApiReply.RefuseAsync(http, refused);
        }
#pragma warning disable CA1031 // The boundary of a request: a bug ends only this request, and the client gets the cause.
        catch (Exception failure) when (!http.Response.HasStarted && failure is not OperationCanceledException)
#pragma warning restore CA1031
        {
            log.RequestFailed(http.Request.Method, http.Request.Path, failure.Message);
            await ApiReply.RefuseAsync(http, StatusCodes.Status500InternalServerError, failure.Message);
        }
    }

    private async Task AnswerAvailableAsync(HttpContext http)
    {
        if (http.Request.Method is not ("GET" or "HEAD") && FleetApiServer.WhyReadOnly(http) is { } readOnly)
        {
            await ApiReply.RefuseAsync(http, StatusCodes.Status403Forbidden, readOnly);
            return;
        }

        if (BrowserRequests.Refuse(http.Request) is { } reason)
        {
            await ApiReply.RefuseAsync(http, StatusCodes.Status403Forbidden, reason);
            return;
        }

        if (await WebPage.TryAnswerAsync(http))
        {
            return;
        }

        if (http.Request.Method != "GET")
        {
            Caller.Identify(http, parts.Changes);
        }

        await (await isAvailable(http.RequestAborted) ? RouteAsync(http) : AnswerWithoutStoreAsync(http));
    }

    /// <summary>Serves what concerns only this machine's own units, and refuses the rest.</summary>
    private async Task AnswerWithoutStoreAsync(HttpContext http)
    {
        // A machine that is cut off cannot know whether the key of another one has been revoked since.
        string[]? resource = FleetApiServer.HasMachineKey(http) ? null : ResourceOf(http.Request.Path.Value ?? "");
        switch (http.Request.Method, resource)
        {
            case ("GET", ["x-local"]):
                await parts.Local.AnswerViewAsync(http, parts.LocalSurvey);
                break;
            case ("GET", ["x-units", var name, "journal"]) when await IsLocalAsync(name):
                await parts.Local.AnswerOwnJournalAsync(http, name);
                break;
            case ("POST", ["x-units", var name, ("exec" or "forward") and var action]) when await IsLocalAsync(name):
                await parts.Exec.AnswerOwnAsync(http, name, action);
                break;
            default:
                await ApiReply.RefuseAsync(http, StatusCodes.Status503ServiceUnavailable, FindObstacle() ?? NoStore);
                break;
        }

        Task<bool> IsLocalAsync(string unit) =>
            parts.LocalSurvey.HasAsync(unit, http.Request.Query["machineID"].ToString(), http.RequestAborted);
    }

    internal static string[]? ResourceOf(string path) => path.Split('/') switch
    {
        ["", "fleet", "v1", .. var resource] => resource,
        ["", "v1-alpha", .. var resource] => resource,
        _ => null,
    };

    private Task RouteAsync(HttpContext http)
    {
        string path = http.Request.Path.Value ?? "/";
        if (path is "/" or "/fleet/v1" or "/v1-alpha")
        {
            return ApiReply.RefuseAsync(http, StatusCodes.Status405MethodNotAllowed);
        }

        if (path == "/metrics")
        {
            http.Response.ContentType = MetricsText.ContentType;
            return http.Response.WriteAsync(MetricsText.Write(parts.Metrics.Current, parts.Registry.Snapshot), http.RequestAborted);
        }

        return ResourceOf(path) switch
        {
            ["machines"] => parts.Reads.AnswerMachinesAsync(http),
            ["units"] => parts.Units.AnswerListAsync(http),
            ["units", { Length: > 0 } name] => parts.Units.AnswerUnitAsync(http, name, OperationsOf(http)),
            ["state"] => parts.Reads.AnswerStatesAsync(http),
            ["state", { Length: > 0 } name] => parts.Reads.AnswerStateAsync(http, name),
            ["discovery"] => DiscoveryDocument.AnswerAsync(http),
            ["x-overview"] => parts.Overview.AnswerAsync(http, isStream: false),
            ["x-overview", "stream"] => parts.Overview.AnswerAsync(http, isStream: true),
            ["x-units", { Length: > 0 } name, ("start" or "stop") and var what] =>
                parts.Units.SwitchAsync(http, name, isStart: what == "start", OperationsOf(http)),
            ["x-units", { Length: > 0 } name, ("status" or "journal" or "restart") and var what] => parts.Local.AnswerAsync(http, name, what),
            ["x-units", { Length: > 0 } name, "departure"] => parts.Local.AnswerDepartureAsync(http, name),
            ["x-units", { Length: > 0 } name, ("exec" or "forward") and var what] => parts.Exec.AnswerAsync(http, name, what),
            ["x-local"] => parts.Local.AnswerViewAsync(http, parts.LocalSurvey),
            ["x-former-machines"] => parts.Local.AnswerFormerMachinesAsync(http),
            ["x-forced-stops"] => parts.Local.AnswerForcedStopsAsync(http),
            ["x-images"] => parts.Images.AnswerAsync(http),
            ["x-data", "sizes"] => parts.DataFiles.AnswerSizesAsync(http),
            ["x-data", "presence"] => parts.DataFiles.AnswerPresenceAsync(http),
            ["x-data" or "x-apps" or "x-previews" or "x-queue", ..] words => PlanAsync(http, () => AnswerOperationAsync(http, words)),
            ["x-usage"] => parts.Usage.AnswerAsync(http),
            ["x-units", { Length: > 0 } name, "why"] => PlanAsync(http, () => parts.Placement.ExplainAsync(http, name)),
            ["x-absences"] => PlanAsync(http, () => parts.Placement.ListAbsencesAsync(http)),
            ["x-machines", { Length: > 0 } id] => parts.Placement.ForgetAsync(http, id),
            ["x-admission" or "x-alerts" or "x-failover" or "x-shortfalls"] words =>
                PlanAsync(http, () => AnswerOperationAsync(http, words)),
            ["x-availability"] => PlanAsync(http, () => parts.Placement.ListUnavailableAsync(http)),
            ["x-operations" or "x-deployments" or "x-changes" or "x-moves" or "x-drained" or "x-restarts" or "x-runs" or "x-secrets", ..]
                words => PlanAsync(http, () => AnswerOperationAsync(http, words)),
            ["x-certificates", { Length: > 0 }, "retry"] words => AnswerOperationAsync(http, words),
            ["x-maintenance", { Length: > 0 }] words => AnswerOperationAsync(http, words),
            ["x-given", var name, var id] => parts.Given.AnswerAsync(http, new(name, id)),
            ["x-registry", "adopt"] => parts.Placement.AdoptAsync(http),
            _ => ApiReply.RefuseAsync(http, StatusCodes.Status404NotFound),
        };
    }

    private Task AnswerOperationAsync(HttpContext http, string[] path)
    {
        var operations = OperationsOf(http);
        var secrets = new RegistrySecrets(parts.Registry, ReadAsync, parts.Key, TimeProvider.System) { Requester = operations.Requester };
        var data = new RegistryData(parts.Registry, ReadAsync, TimeProvider.System)
        {
            HasFilesAsync = parts.DataFiles.HasFilesAsync,
            Requester = operations.Requester,
        };
        return new OperationsHandler(parts.Registry, operations, secrets, data) { Alerts = parts.Alerts }.AnswerAsync(http, path);
    }

    private RegistryOperations OperationsOf(HttpContext http)
    {
        string ticket = http.Request.Headers[Requester.TicketHeader].ToString();
        var requester = new Requester(http.Features.Get<Caller>()?.Name, ClientId.WhyInvalid(ticket) is null ? ticket : null);
        return new(parts.Registry, ReadAsync, TimeProvider.System)
        {
            Files = parts.Uploads,
            Key = parts.Key,
            Requester = requester,
            Engine = Engine,
            RecordSideEffect = what => Caller.Of(http).Record(what),
        };
    }

    private Task<RegistrySnapshot> ReadAsync(CancellationToken cancel) => Task.FromResult(parts.Registry.Snapshot);

    /// <summary>
    /// Computes one answer about the whole cluster at a time, so that many requests cannot take the threads from the heartbeat. The turn ends when the
    /// handler first waits, so a slow client delays nobody. Read-only listeners have their own queue.
    /// </summary>
    private async Task PlanAsync(HttpContext http, Func<Task> answer)
    {
        Task answering;
        using (await (FleetApiServer.IsReadOnly(http) ? _readOnlyPlanners : _planners).TakeAsync(http.RequestAborted))
        {
            answering = answer();
        }

        await answering;
    }
}
