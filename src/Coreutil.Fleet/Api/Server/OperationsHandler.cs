using System.Globalization;
using System.Text.Json;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Fleet.Api.Server;

/// <summary>Serves <see cref="IOperationsApi"/> below <c>/x-deployments</c>, <c>/x-moves</c> and <c>/x-drained</c>. A refusal has the status 409.</summary>
internal sealed class OperationsHandler(IOperationsApi operations)
{
    public async Task AnswerAsync(HttpContext http, string[] path)
    {
        var cancel = http.RequestAborted;
        var query = http.Request.Query;
        try
        {
            object answer = (http.Request.Method, path) switch
            {
                ("GET", ["x-deployments"]) => await operations.ListDeploymentsAsync(cancel),
                ("POST", ["x-deployments"]) => await DeployAsync(http),
                ("GET", ["x-deployments", var number]) => await operations.ReadDeploymentAsync(Number(number), cancel),
                ("POST", ["x-deployments", var number, "abort"]) => await operations.AbortDeploymentAsync(Number(number), cancel),
                ("GET", ["x-moves"]) => await operations.PlanMovesAsync([.. query["machineID"].OfType<string>()], Number(query["max"]), cancel),
                ("POST", ["x-moves"]) => await operations.RebalanceAsync(cancel),
                ("PUT" or "DELETE", ["x-drained", var id]) => await operations.SetDrainedAsync(id, http.Request.Method == "PUT", cancel),
                _ => new Refusal(StatusCodes.Status405MethodNotAllowed, "this resource has no such method: see docs/fleet-api.md"),
            };
            await (answer is Refusal refusal
                ? ApiReply.RefuseAsync(http, refusal.Status, refusal.Message)
                : ApiReply.WriteJsonAsync(http, StatusCodes.Status200OK, JsonSerializer.SerializeToUtf8Bytes(answer, answer.GetType(), OperationsApiJson.Default)));
        }
        catch (FleetApiException refused)
        {
            await ApiReply.RefuseAsync(http, StatusCodes.Status409Conflict, refused.Message);
        }
    }

    private async Task<object> DeployAsync(HttpContext http)
    {
        var (request, refusal) = await RequestJson.ReadAsync(http, body => body.Deserialize(OperationsApiJson.Default.DeployRequest) ?? throw new JsonException("it is null"));
        return request is null ? refusal! : await operations.DeployAsync(request, http.RequestAborted);
    }

    private static int Number(string? text) => int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out int number) ? number : 0;
}
