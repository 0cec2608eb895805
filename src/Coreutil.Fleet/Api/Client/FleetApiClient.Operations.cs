using System.Net;
using System.Text.Json;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Api.Client;

public sealed partial class FleetApiClient : IOperationsApi
{
    public IOperationsApi Operations => this;

    public async Task<Deployment> DeployAsync(DeployRequest request, CancellationToken cancel)
    {
        using var body = new ByteArrayContent(JsonSerializer.SerializeToUtf8Bytes(request, OperationsApiJson.Default.DeployRequest));
        body.Headers.ContentType = new("application/json");
        return await CallAsync<Deployment>(HttpMethod.Post, "x-deployments", body, cancel);
    }

    public Task<Deployment[]> ListDeploymentsAsync(CancellationToken cancel) => CallAsync<Deployment[]>(HttpMethod.Get, "x-deployments", null, cancel);

    public Task<DeployStatus> ReadDeploymentAsync(int number, CancellationToken cancel) => CallAsync<DeployStatus>(HttpMethod.Get, $"x-deployments/{number}", null, cancel);

    public Task<DeployStatus> AbortDeploymentAsync(int number, CancellationToken cancel) => CallAsync<DeployStatus>(HttpMethod.Post, $"x-deployments/{number}/abort", null, cancel);

    public Task<MoveReport> PlanMovesAsync(string[] machineIds, int most, CancellationToken cancel) =>
        CallAsync<MoveReport>(HttpMethod.Get, $"x-moves?max={most}{string.Concat(machineIds.Select(id => $"&machineID={Uri.EscapeDataString(id)}"))}", null, cancel);

    public Task<MoveReport> SetDrainedAsync(string machineId, bool isDrained, CancellationToken cancel) =>
        CallAsync<MoveReport>(isDrained ? HttpMethod.Put : HttpMethod.Delete, $"x-drained/{Uri.EscapeDataString(machineId)}", null, cancel);

    public Task<MoveReport> RebalanceAsync(CancellationToken cancel) => CallAsync<MoveReport>(HttpMethod.Post, "x-moves", null, cancel);

    private async Task<T> CallAsync<T>(HttpMethod method, string path, HttpContent? content, CancellationToken cancel)
    {
        using var reply = await SendAsync(method, path, content, cancel);
        try
        {
            if (reply.StatusCode != HttpStatusCode.Conflict && !await IsOfferedAsync(reply, cancel))
            {
                throw new FleetApiException("this fleetd does not offer the command: it is not coreutil's, or it is older");
            }

            using var document = JsonDocument.Parse(await reply.Content.ReadAsByteArrayAsync(cancel));
            return reply.IsSuccessStatusCode && document.Deserialize(typeof(T), OperationsApiJson.Default) is T answer ? answer
                : throw new FleetApiException(FleetJson.Text(FleetJson.Member(document.RootElement, "error") ?? default, "message") ?? "");
        }
        catch (Exception broken) when (broken is HttpRequestException or IOException or JsonException)
        {
            throw new FleetApiException($"the answer of {_endpoint} cannot be read: {broken.Message}", broken);
        }
    }
}
