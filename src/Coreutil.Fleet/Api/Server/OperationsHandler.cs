using System.Globalization;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;
using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Alerts;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Coreutil.Fleet.Api.Server;

/// <summary>
/// Serves <see cref="IOperationsApi"/>, <see cref="ISecretsApi"/> and <see cref="IDataApi"/>. A refusal has the status 409.
/// </summary>
internal sealed class OperationsHandler(IRegistry registry, RegistryOperations operations, RegistrySecrets secrets, RegistryData data)
{
    private const string DryRun = "isDryRun";
    private const string NoDryRun = "this route has no dry run";

    public required AlertSetup Alerts { get; init; }

    public async Task AnswerAsync(HttpContext http, string[] path)
    {
        var cancel = http.RequestAborted;
        var query = http.Request.Query;
        var json = OperationsApiJson.Default;
        try
        {
            object answer = (http.Request.Method, path) switch
            {
                (not "GET", _) when query.Any(pair => pair.Key is "dryRun" or DryRun && pair.Value != "false") =>
                    new Refusal(StatusCodes.Status400BadRequest, "a dry run is asked for in the body, and not in the query"),
                ("GET", ["x-operations"]) => await operations.ListAsync(cancel),
                ("POST", ["x-operations"]) => await WithBodyAsync(http, json.OperationRequest, BeginAsync),
                ("GET", ["x-operations", var id]) => await operations.ReadAsync(id, cancel),
                ("POST", ["x-operations", var id, "abort"]) => await WithoutBodyAsync(http, () => operations.AbortAsync(id, cancel)),
                ("GET", ["x-deployments"]) => await operations.ListDeploymentsAsync(cancel),
                ("POST", ["x-deployments"]) => await WithBodyAsync(http, json.DeployRequest, Recorded().DeployAsync),
                ("POST", ["x-deployments", "rollback"]) => await WithBodyAsync(http, json.DeployRequest, Recorded().RollBackAsync),
                ("GET", ["x-deployments", var number]) => await operations.ReadDeploymentAsync(Number(number), cancel),
                ("POST", ["x-deployments", var number, "abort"]) =>
                    await WithoutBodyAsync(http, () => Recorded().AbortAsync(Number(number), cancel)),
                ("GET", ["x-deployments", var number, "texts"]) => await operations.ReadTextsAsync(Number(number), cancel),
                ("POST", ["x-admission"]) => await WithBodyAsync(http, json.AdmissionRequest, operations.JudgeAsync),
                ("GET", ["x-apps"]) => await operations.ListAppsAsync(cancel),
                ("DELETE", ["x-previews", var id]) => await WithoutBodyAsync(http, () => Recorded().EndPreviewAsync(id, cancel)),
                ("GET", ["x-changes"]) => await operations.ListChangesAsync(cancel),
                ("GET", ["x-failover"]) => await operations.ForecastAsync(query["machineID"].FirstOrDefault(), cancel),
                ("GET", ["x-moves"]) => await PlanMovesAsync(query, cancel),
                ("POST", ["x-moves"]) =>
                    await WithBodyAsync(http, json.RebalanceRequest, Recorded().RebalanceAsync, new(StopLimits.Default, [])),
                ("PUT", ["x-drained", var id]) => await WithBodyAsync(
                    http, json.StopLimits, (limits, stop) => Recorded().DrainAsync(id, limits, stop), StopLimits.Default),
                ("DELETE", ["x-drained", var id]) => await WithoutBodyAsync(http, () => Recorded().UndrainAsync(id, cancel)),
                ("POST", ["x-restarts", var unit]) =>
                    await WithBodyAsync(http, json.RestartRequest, (request, stop) => Recorded().RestartAsync(unit, request, stop)),
                ("GET", ["x-restarts", var unit]) => await operations.ReadRestartAsync(unit, query["machineID"].ToString(), cancel),
                ("GET", ["x-runs"]) => await operations.ListRunsAsync(query["unitName"].FirstOrDefault(), cancel),
                ("POST", ["x-runs", var unit, "done"]) => await WithoutBodyAsync(http, () => Recorded().MarkDoneAsync(unit, cancel)),
                ("GET", ["x-data"]) => await data.ListDataAsync(withSizes: false, cancel),
                ("GET", ["x-data", "notices"]) => await data.ListDataNoticesAsync(cancel),
                ("POST", ["x-data", "use"]) => await WithBodyAsync(http, json.DataChoice, Recorded().UseDataAsync),
                ("POST", ["x-data", "forget"]) => await WithBodyAsync(http, json.DataSelection, Recorded().ForgetDataAsync),
                ("GET", ["x-data", "backups"]) => await data.ListBackupsAsync(query["unitName"].FirstOrDefault(), cancel),
                ("POST", ["x-data", "runs"]) => await WithBodyAsync(http, json.DataRequest, Recorded().BeginDataRunAsync),
                ("POST", ["x-data", "runs", var unit, "abort"]) =>
                    await WithoutBodyAsync(http, () => Recorded().AbortDataRunAsync(unit, cancel)),
                ("GET", ["x-secrets"]) => await secrets.ListSecretsAsync(cancel),
                ("POST", ["x-secrets"]) => await WithBodyAsync(http, json.SecretsRequest, Recorded().SetSecretsAsync),
                ("POST", ["x-secrets", var name]) =>
                    await WithBodyAsync(http, json.SecretValue, (value, stop) => Recorded().StoreSecretAsync(name, value, stop)),
                ("DELETE", ["x-secrets", var name]) => await WithoutBodyAsync(http, () => Recorded().RemoveSecretAsync(name, cancel)),
                ("PUT", ["x-alerts"]) => await WithBodyAsync(http, json.AlertRequest, (request, _) => EnableAlertsAsync(http, request)),
                ("DELETE", ["x-alerts"]) => await WithoutBodyAsync(http, () => DisableAlertsAsync(http)),
                _ => new Refusal(
                    StatusCodes.Status405MethodNotAllowed, "this resource has no such method: see docs/reference/fleet-api.md"),
            };
            await (answer is Refusal refusal
                ? ApiReply.RefuseAsync(http, refusal.Status, refusal.Message)
                : ApiReply.WriteJsonAsync(http, StatusCodes.Status200OK, JsonSerializer.SerializeToUtf8Bytes(answer, answer.GetType(), OperationsApiJson.Default)));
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
            return await WithoutBodyAsync(http, () => call(usual, http.RequestAborted));
        }

        var (request, refusal) = await RequestJson.ReadAsync(http, body => Read(body, type) ?? throw new JsonException("it is null"));
        return request is null ? refusal! : await call(request, http.RequestAborted);
    }

    /// <summary>Ignores a body, unless it asks for a dry run.</summary>
    private static async Task<object> WithoutBodyAsync<TAnswer>(HttpContext http, Func<Task<TAnswer>> call)
        where TAnswer : class
    {
        var (reason, _) = await RequestJson.ReadAsync(http, body => AsksForDryRun(body) ? NoDryRun : "");
        return string.IsNullOrEmpty(reason) ? await call() : new Refusal(StatusCodes.Status400BadRequest, reason);
    }

    /// <summary>Other unknown members are ignored, but a request for a dry run must never change anything.</summary>
    private static T? Read<T>(JsonElement body, JsonTypeInfo<T> type)
    {
        if (!AsksForDryRun(body) || typeof(T) == typeof(AdmissionRequest))
        {
            return body.Deserialize(type);
        }

        var members = new JsonObject();
        foreach (var member in body.EnumerateObject())
        {
            members[member.Name] = JsonNode.Parse(member.Value.GetRawText());
        }

        members[DryRun] = type.Properties.Any(known => known.Name == DryRun) ? true : throw new JsonException(NoDryRun);
        return members.Deserialize(type);
    }

    private static bool AsksForDryRun(JsonElement body) => body.ValueKind == JsonValueKind.Object && body.EnumerateObject()
        .Any(member => member is { Name: "dryRun" or DryRun, Value.ValueKind: not JsonValueKind.Null } && member.Value.GetBoolean());

    private static int Number(string? text) => int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out int number) ? number : 0;
}
