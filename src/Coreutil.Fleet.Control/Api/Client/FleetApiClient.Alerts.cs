using Coreutil.Fleet.Alerts;
using Coreutil.Fleet.Overview;

namespace Coreutil.Fleet.Api.Client;

public sealed partial class FleetApiClient : IAlertsApi
{
    public Task<AlertReceipt> EnableAlertsAsync(AlertRequest request, CancellationToken cancel) =>
        CallAsync<AlertReceipt>(HttpMethod.Put, "x-alerts", request, cancel);

    public Task<AlertReceipt> DisableAlertsAsync(CancellationToken cancel) =>
        CallAsync<AlertReceipt>(HttpMethod.Delete, "x-alerts", null, cancel);

    public async Task<LocalView?> ReadLocalAsync(CancellationToken cancel)
    {
        try
        {
            return await TryCallAsync<LocalView>(HttpMethod.Get, "x-local", null, cancel);
        }
        catch (FleetApiException)
        {
            // The caller reports the failure that has led here.
            return null;
        }
    }
}
