using Coreutil.Fleet.Api.Client;
using Coreutil.Tests.Etcd.Client;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Fleet.Api.Client;

// docs/reference/fleet-api.md: what fleetctl asks below x-data.
public sealed class DataRequestTests
{
    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Each_list_has_its_own_route_and_is_empty_on_an_older_fleetd()
    {
        var asked = new List<string>();
        await using var older = await LoopbackServer.StartAsync(http =>
        {
            asked.Add($"{http.Request.Path}{http.Request.QueryString}"["/fleet/v1/".Length..]);
            http.Response.StatusCode = StatusCodes.Status404NotFound;
            return http.Response.WriteAsync("""{"error":{"code":404,"message":""}}""", http.RequestAborted);
        });
        using var client = new FleetApiClient(older.Url);

        Assert.Empty(await client.ListDataAsync(withSizes: true, Cancel));
        Assert.Empty(await client.ListDataNoticesAsync(Cancel));
        Assert.Empty(await client.ListBackupsAsync("db@1.service", Cancel));
        Assert.Equal(["x-data/sizes", "x-data/notices", "x-data/backups?unitName=db%401.service"], asked);
    }
}
