using Coreutil.Etcd.Client;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Secrets;
using Coreutil.Fleet.Supplies;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Fleet.Api.Server;

/// <summary>
/// Serves <c>/x-given/NAME/VERSION</c>, where a worker gets the plain value for one of its units. The answers are plain text, because only
/// <see cref="MemberSecrets"/> reads them.
/// </summary>
internal sealed class GivenSecretsHandler(IRegistry registry, ISecretSource secrets, IKeysApi keys, RegistryKeys paths)
{
    public async Task AnswerAsync(HttpContext http, SecretVersion version)
    {
        if (http.Features.Get<Host>() is not { IsWorker: true } worker || !IsNeeded(version, worker.Id, registry.Snapshot))
        {
            await RefuseAsync(http, StatusCodes.Status403Forbidden, "only a worker with a unit that uses this value gets it");
            return;
        }

        try
        {
            byte[] value = await secrets.ReadAsync(version, http.RequestAborted);

            // The record comes first, so that the removal of the worker names every secret that it has seen.
            await keys.SetAsync($"{paths.GivenSecrets(worker.Id)}/{version.Name}", version.Id, new(), http.RequestAborted);
            http.Response.ContentType = "application/octet-stream";
            await http.Response.Body.WriteAsync(value, http.RequestAborted);
        }
        catch (InvalidDataException closed)
        {
            await RefuseAsync(http, StatusCodes.Status409Conflict, closed.Message);
        }
    }

    internal static bool IsNeeded(SecretVersion version, string machineId, RegistrySnapshot snapshot)
    {
        bool isCurrent = snapshot.CurrentSecret(version.Name) == version;
        if (isCurrent && snapshot.Preparations.Any(order => order.Machine == machineId && order.Task?.Secret == version.Name))
        {
            return true;
        }

        return MachineNeeds.Of(machineId, snapshot)
            .Any(needs => needs.Secrets.Contains(version) || (isCurrent && needs.Logins.Contains(version.Name)));
    }

    private static Task RefuseAsync(HttpContext http, int status, string reason)
    {
        (http.Response.StatusCode, http.Response.ContentType) = (status, "text/plain; charset=utf-8");
        return http.Response.WriteAsync(reason, http.RequestAborted);
    }
}
