using Coreutil.Fleet.Api;
using Coreutil.Fleet.Api.Client;

namespace Coreutil.Tests.Applets.Fleetd;

internal static class ServingFleet
{
    /// <summary>Returns when the API answers and lists a machine that satisfies the condition.</summary>
    public static Task UntilServingAsync(this FleetApiClient client, Func<MachineEntry, bool>? isExpected = null)
    {
        return AskAsync().Soon();

        async Task AskAsync()
        {
            while (!await IsServingAsync(client, isExpected ?? (_ => true)))
            {
                await Task.Delay(TimeSpan.FromMilliseconds(10), TestContext.Current.CancellationToken);
            }
        }
    }

    private static async Task<bool> IsServingAsync(FleetApiClient client, Func<MachineEntry, bool> isExpected)
    {
        try
        {
            return (await client.ListMachinesAsync(TestContext.Current.CancellationToken)).Any(isExpected);
        }
        catch (FleetApiException)
        {
            return false;
        }
    }
}
