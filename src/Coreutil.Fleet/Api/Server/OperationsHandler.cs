using System.Globalization;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Coreutil.Fleet.Alerts;
using Coreutil.Fleet.Data.Requests;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Requests.Operations;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Coreutil.Fleet.Api.Server;

/// <summary>
/// Serves <see cref="IOperationsApi"/>, <see cref="ISecretsApi"/> and <see cref="IDataApi"/>. A refusal has the status 409.
/// </summary>
internal sealed class OperationsHandler(IRegistry registry, RegistryOperations operations, RegistrySecrets secrets, RegistryData data)
{
    private static readonly object _noContent = new();

    public required AlertSetup Alerts { get; init; }

    public async Task AnswerAsync(HttpContext http, string[] path)
    {
        var cancel = http.RequestAborted;
        var query = http.Request.Query;
        var json = OperationsApiJson.Default;
        var queue = operations.Queue;
        try
        {
            object answer = (http.Request.Method, path) switch
            {
                ("GET", ["x-operations"]) => await operations.ListAsync(cancel),
                ("POST", ["x-operations"]) => await WithBodyAsync(http, json.OperationRequest, BeginAsync),
                ("GET", ["x-operations", var id]) => await operations.ReadAsync(id, cancel),
                ("POST", ["x-operations", var id, "abort"]) => await operations.AbortAsync(id, cancel),
                ("GET", ["x-deployments"]) => await operations.ListDeploymentsAsync(cancel),
                ("POST", ["x-deployments"]) => await WithBodyAsync(http, json.DeployRequest, Recorded().DeployAsync),
                ("POST", ["x-deployments", "rollback"]) => await WithBodyAsync(http, json.DeployRequest, Recorded().RollBackAsync),
                ("GET", ["x-deployments", var number]) => await operations.ReadDeploymentAsync(Number(number), cancel),
                ("POST", ["x-deployments", var number, "abort"]) => await Recorded().AbortAsync(Number(number), cancel),
                ("GET", ["x-deployments", var number, "texts"]) => await operations.ReadTextsAsync(Number(number), cancel),
                ("POST", ["x-admission"]) => await WithBodyAsync(http, json.AdmissionRequest, operations.JudgeAsync),
                ("GET", ["x-apps"]) => await operations.ListAppsAsync(cancel),
                ("DELETE", ["x-apps" or "x-previews", var id]) => await Recorded().EndAppAsync(id, path[0] == "x-previews", cancel),
                ("PUT", ["x-maintenance", var app]) => await Recorded().SetMaintenanceAsync(app, isClosed: true, cancel),
                ("DELETE", ["x-maintenance", var app]) => await Recorded().SetMaintenanceAsync(app, isClosed: false, cancel),
                ("PUT", ["x-queue", "own"]) =>
                    await WithBodyAsync(http, json.CommandTarget, (target, stop) => WithoutAnswerAsync(queue.AnnounceAsync(target, stop))),
                ("DELETE", ["x-queue", "own"]) => await WithoutAnswerAsync(queue.WithdrawAsync(cancel)),
                ("POST", ["x-queue", "cancel"]) => await WithBodyAsync(http, json.Cancellation, Recorded().CancelAsync),
                ("GET", ["x-shortfalls"]) => await operations.ListShortfallsAsync(cancel),
                ("GET", ["x-changes"]) => await operations.ListChangesAsync(cancel),
                ("GET", ["x-failover"]) => await operations.ForecastAsync(query["machineID"].FirstOrDefault(), cancel),
                ("GET", ["x-moves"]) => await PlanMovesAsync(query, cancel),
                ("POST", ["x-moves"]) =>
                    await WithBodyAsync(http, json.RebalanceRequest, Recorded().RebalanceAsync, new(StopLimits.Default, [])),
                ("PUT", ["x-drained", var id]) => await WithBodyAsync(
                    http, json.StopLimits, (limits, stop) => Recorded().DrainAsync(id, limits, stop), StopLimits.Default),
                ("DELETE", ["x-drained", var id]) => await Recorded().UndrainAsync(id, cancel),
                ("POST", ["x-restarts", var unit]) =>
                    await WithBodyAsync(http, json.RestartRequest, (request, stop) => Recorded().RestartAsync(unit, request, stop)),
                ("GET", ["x-restarts", var unit]) => await operations.ReadRestartAsync(unit, query["machineID"].ToString(), cancel),
                ("GET", ["x-runs"]) => await operations.ListRunsAsync(query["unitName"].FirstOrDefault(), cancel),
                ("POST", ["x-runs", var unit, "done"]) => await Recorded().MarkDoneAsync(unit, cancel),
                ("GET", ["x-data"]) => await data.ListDataAsync(withSizes: false, cancel),
                ("GET", ["x-data", "notices"]) => await data.ListDataNoticesAsync(cancel),
                ("POST", ["x-data", "use"]) => await WithBodyAsync(http, json.DataChoice, Recorded().UseDataAsync),
                ("POST", ["x-data", "forget"]) => await WithBodyAsync(http, json.DataSelection, Recorded().ForgetDataAsync),
                ("GET", ["x-data", "backups"]) => await data.ListBackupsAsync(query["unitName"].FirstOrDefault(), cancel),
                ("POST", ["x-data", "runs"]) => await WithBodyAsync(http, json.DataRequest, Recorded().BeginDataRunAsync),
                ("POST", ["x-data", "runs", var unit, "abort"]) => await Recorded().AbortDataRunAsync(unit, cancel),
                ("GET", ["x-secrets"]) => await secrets.ListSecretsAsync(cancel),
                ("POST", ["x-secrets"]) => await WithBodyAsync(http, json.SecretsRequest, Recorded().SetSecretsAsync),
                ("POST", ["x-secrets", var name]) =>
                    await WithBodyAsync(http, json.SecretValue, (value, stop) => Recorded().StoreSecretAsync(name, value, stop)),
                ("DELETE", ["x-secrets", var name]) => await Recorded().RemoveSecretAsync(name, cancel),
                ("POST", ["x-certificates", var host, "retry"]) => await WithoutAnswerAsync(Recorded().RetryCertificateAsync(host, cancel)),
                ("PUT", ["x-alerts"]) => await WithBodyAsync(http, json.AlertRequest, (request, _) => EnableAlertsAsync(http, request)),
                ("DELETE", ["x-alerts"]) => await DisableAlertsAsync(http),
                _ => new Refusal(
                    StatusCodes.Status405MethodNotAllowed, "this resource has no such method: see docs/reference/fleet-api.md"),
            };
            await WriteAsync(http, answer);
        }
        catch (FleetApiException refused)
        {
            await ApiReply.RefuseAsync(http, refused);
        }

        async Task<object> BeginAsync(OperationRequest request, CancellationToken stop) =>
            BrowserRequests.Refuse(http.Request, request.Kind) is { } reason
                ? new Refusal(StatusCodes.Status403Forbidden, reason)
                : await Recorded().BeginAsync(request, stop);

        RecordedOperations Recorded() => new(registry, operations, secrets, data, Caller.Of(http));
    }

    private static Task WriteAsync(HttpContext http, object answer)
    {
        if (answer is Refusal refusal)
        {
            return ApiReply.RefuseAsync(http, refusal.Status, refusal.Message);
        }

        if (answer == _noContent)
        {
            return ApiReply.WriteStatusAsync(http, StatusCodes.Status204NoContent);
        }

        byte[] json = JsonSerializer.SerializeToUtf8Bytes(answer, answer.GetType(), OperationsApiJson.Default);
        return ApiReply.WriteJsonAsync(http, StatusCodes.Status200OK, json);
    }

    private static async Task<object> WithoutAnswerAsync(Task change)
    {
        await change;
        return _noContent;
    }

    private async Task<AlertReceipt> EnableAlertsAsync(HttpContext http, AlertRequest request)
    {
        try
        {
            var receipt = await RegistryCall.RunAsync(Alerts.EnableAsync(request.Secret, http.RequestAborted));
            Caller.Of(http).Record($"alerts enable {request.Secret}");
            return receipt;
        }
        catch (InvalidDataException refused)
        {
            throw new FleetApiException(refused.Message, refused);
        }
    }

    private async Task<AlertReceipt> DisableAlertsAsync(HttpContext http)
    {
        var receipt = await RegistryCall.RunAsync(Alerts.DisableAsync(http.RequestAborted));
        Caller.Of(http).Record("alerts disable");
        return receipt;
    }

    private Task<MoveReport> PlanMovesAsync(IQueryCollection query, CancellationToken cancel)
    {
        int maxUnavailable = query.TryGetValue("maxUnavailable", out var given) ? Number(given) : StopLimits.Default.MaxUnavailable;
        return operations.PlanMovesAsync([.. query["machineID"].OfType<string>()], Number(query["max"]), maxUnavailable, cancel);
    }

    /// <param name="usual">Stands for a body that is missing or is not declared as JSON. Null: the body is required.</param>
    private static async Task<object> WithBodyAsync<TRequest, TAnswer>(
        HttpContext http, JsonTypeInfo<TRequest> type, Func<TRequest, CancellationToken, Task<TAnswer>> call, TRequest? usual = null)
        where TRequest : class
        where TAnswer : class
    {
        bool hasBody = http.Request.HasJsonContentType() && http.Features.Get<IHttpRequestBodyDetectionFeature>()?.CanHaveBody != false;
        if (usual is not null && !hasBody)
        {
            return await call(usual, http.RequestAborted);
        }

        var (request, refusal) = await RequestJson.ReadAsync(http, body => body.Deserialize(type) ?? throw new JsonException("it is null"));
        return request is null ? refusal! : await call(request, http.RequestAborted);
    }

    private static int Number(string? text) => int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out int number) ? number : 0;
}
