using System.Net;
using System.Text.Json;
using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Failover;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Api.Client;

public sealed partial class FleetApiClient : IOperationsApi, ISecretsApi
{
    private const string NotOffered = "this fleetd does not offer the command: it is fleet 1.0, or an earlier coreutil";

    public IOperationsApi Operations => this;

    public ISecretsApi Secrets => this;

    public Task<OperationStatus> BeginAsync(OperationRequest request, CancellationToken cancel) =>
        CallAsync<OperationStatus>(HttpMethod.Post, "x-operations", request, cancel);

    public Task<OperationStatus> ReadAsync(string id, CancellationToken cancel) =>
        CallAsync<OperationStatus>(HttpMethod.Get, $"x-operations/{Uri.EscapeDataString(id)}", null, cancel);

    public Task<OperationStatus> AbortAsync(string id, CancellationToken cancel) =>
        CallAsync<OperationStatus>(HttpMethod.Post, $"x-operations/{Uri.EscapeDataString(id)}/abort", null, cancel);

    public Task<Deployment> DeployAsync(DeployRequest request, CancellationToken cancel) =>
        CallAsync<Deployment>(HttpMethod.Post, "x-deployments", request, cancel);

    public Task<Deployment> RollBackAsync(DeployRequest request, CancellationToken cancel) =>
        CallAsync<Deployment>(HttpMethod.Post, "x-deployments/rollback", request, cancel);

    public Task<RunReport> MarkDoneAsync(string unit, CancellationToken cancel) =>
        CallAsync<RunReport>(HttpMethod.Post, $"x-runs/{Uri.EscapeDataString(unit)}/done", null, cancel);

    public Task<Deployment[]> ListDeploymentsAsync(CancellationToken cancel) => CallAsync<Deployment[]>(HttpMethod.Get, "x-deployments", null, cancel);

    public Task<Dictionary<string, string>> ReadTextsAsync(int number, CancellationToken cancel) =>
        CallAsync<Dictionary<string, string>>(HttpMethod.Get, $"x-deployments/{number}/texts", null, cancel);

    public Task<AppEntry[]> ListAppsAsync(CancellationToken cancel) => CallAsync<AppEntry[]>(HttpMethod.Get, "x-apps", null, cancel);

    public Task<PreviewEnd> EndAppAsync(string id, bool isPreview, CancellationToken cancel) =>
        CallAsync<PreviewEnd>(HttpMethod.Delete, $"{(isPreview ? "x-previews" : "x-apps")}/{Uri.EscapeDataString(id)}", null, cancel);

    public Task<MaintenanceChange> SetMaintenanceAsync(string app, bool isClosed, CancellationToken cancel) => CallAsync<MaintenanceChange>(
        isClosed ? HttpMethod.Put : HttpMethod.Delete, $"x-maintenance/{Uri.EscapeDataString(app)}", null, cancel);

    public async Task<Shortfall[]> ListShortfallsAsync(CancellationToken cancel) =>
        await TryCallAsync<Shortfall[]>(HttpMethod.Get, "x-shortfalls", null, cancel) ?? [];

    public Task<ClusterEvent[]> ListChangesAsync(CancellationToken cancel) =>
        CallAsync<ClusterEvent[]>(HttpMethod.Get, "x-changes", null, cancel);

    public Task<DeployStatus> ReadDeploymentAsync(int number, CancellationToken cancel) => CallAsync<DeployStatus>(HttpMethod.Get, $"x-deployments/{number}", null, cancel);

    public Task<DeployStatus> AbortDeploymentAsync(int number, CancellationToken cancel) => CallAsync<DeployStatus>(HttpMethod.Post, $"x-deployments/{number}/abort", null, cancel);

    public Task<MoveReport> PlanMovesAsync(string[] machineIds, int most, int maxUnavailable, CancellationToken cancel)
    {
        string machines = string.Concat(machineIds.Select(id => $"&machineID={Uri.EscapeDataString(id)}"));
        return CallAsync<MoveReport>(HttpMethod.Get, $"x-moves?max={most}&maxUnavailable={maxUnavailable}{machines}", null, cancel);
    }

    public Task<MachineLoss[]> ForecastAsync(string? machineId, CancellationToken cancel) => CallAsync<MachineLoss[]>(
        HttpMethod.Get, machineId is null ? "x-failover" : $"x-failover?machineID={Uri.EscapeDataString(machineId)}", null, cancel);

    public Task<MoveReport> UndrainAsync(string machineId, CancellationToken cancel) =>
        CallAsync<MoveReport>(HttpMethod.Delete, $"x-drained/{Uri.EscapeDataString(machineId)}", null, cancel);

    public Task<RunReport[]> ListRunsAsync(string? unit, CancellationToken cancel) =>
        CallAsync<RunReport[]>(HttpMethod.Get, unit is null ? "x-runs" : $"x-runs?unitName={Uri.EscapeDataString(unit)}", null, cancel);

    public Task<SecretEntry[]> ListSecretsAsync(CancellationToken cancel) =>
        CallAsync<SecretEntry[]>(HttpMethod.Get, "x-secrets", null, cancel);

    public Task<SecretReceipt> StoreSecretAsync(string name, SecretValue value, CancellationToken cancel) =>
        CallAsync<SecretReceipt>(HttpMethod.Post, $"x-secrets/{Uri.EscapeDataString(name)}", value, cancel);

    public Task<Deployment> SetSecretsAsync(SecretsRequest request, CancellationToken cancel) =>
        CallAsync<Deployment>(HttpMethod.Post, "x-secrets", request, cancel);

    public Task<SecretEntry[]> RemoveSecretAsync(string name, CancellationToken cancel) =>
        CallAsync<SecretEntry[]>(HttpMethod.Delete, $"x-secrets/{Uri.EscapeDataString(name)}", null, cancel);

    public async Task RetryCertificateAsync(string host, CancellationToken cancel)
    {
        using var reply = await SendAsync(HttpMethod.Post, $"x-certificates/{Uri.EscapeDataString(host)}/retry", null, cancel);
        if (reply.StatusCode != HttpStatusCode.NoContent)
        {
            // This throws the reason of a refusal.
            await ReadAnswerAsync<SecretEntry[]>(reply, cancel);
            throw new FleetApiException(NotOffered);
        }
    }

    public Task<Availability?> ReadAvailabilityAsync(CancellationToken cancel) =>
        TryCallAsync<Availability>(HttpMethod.Get, "x-availability", null, cancel);

    public async Task<Verdict> JudgeAsync(AdmissionRequest request, CancellationToken cancel)
    {
        using var body = JsonBody(request);
        using var reply = await SendAsync(HttpMethod.Post, AdmissionPath, body, cancel);

        // The requests of the command are judged again, and they report a failure of the server in the form that scripts know.
        var verdict = reply.StatusCode == HttpStatusCode.OK ? await ReadAnswerAsync<Verdict>(reply, cancel) : null;
        if (verdict?.Refusal is not { } refusal)
        {
            return verdict ?? new();
        }

        return verdict with { Refusal = $"googleapi: Error 409: {refusal}" };
    }

    private async Task<T> CallAsync<T>(HttpMethod method, string path, object? request, CancellationToken cancel)
        where T : class =>
        await TryCallAsync<T>(method, path, request, cancel)
        ?? throw new FleetApiException(NotOffered);

    /// <summary>Returns null if this fleetd does not know the path.</summary>
    private async Task<T?> TryCallAsync<T>(HttpMethod method, string path, object? request, CancellationToken cancel)
        where T : class
    {
        using var body = request is null ? null : JsonBody(request);
        using var reply = await SendAsync(method, path, body, cancel);
        return await ReadAnswerAsync<T>(reply, cancel);
    }

    private async Task<T?> ReadAnswerAsync<T>(HttpResponseMessage reply, CancellationToken cancel)
        where T : class
    {
        try
        {
            if (reply.StatusCode != HttpStatusCode.Conflict && !await IsOfferedAsync(reply, cancel))
            {
                return null;
            }

            using var document = JsonDocument.Parse(await reply.Content.ReadAsByteArrayAsync(cancel));
            return reply.IsSuccessStatusCode && document.Deserialize(typeof(T), OperationsApiJson.Default) is T answer ? answer
                : throw ReadError(reply, FleetJson.Member(document.RootElement, "error") ?? default);
        }
        catch (Exception broken) when (broken is HttpRequestException or IOException or JsonException)
        {
            throw new FleetApiException($"the answer of {_endpoint} cannot be read: {broken.Message}", broken);
        }
    }

    private static ByteArrayContent JsonBody(object request) =>
        new(JsonSerializer.SerializeToUtf8Bytes(request, request.GetType(), OperationsApiJson.Default))
        {
            Headers = { ContentType = new("application/json") },
        };
}
