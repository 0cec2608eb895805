using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Scheduling;
using static Coreutil.Fleet.Api.FleetApiException;

namespace Coreutil.Fleet.Api;

/// <summary>Reads and changes the records of data. fleetd's API uses it, and so does fleetctl with --driver=etcd.</summary>
/// <param name="read">Returns the present registry.</param>
internal sealed class RegistryData(IRegistry registry, Func<CancellationToken, Task<RegistrySnapshot>> read, TimeProvider time) : IDataApi
{
    private const int MostAttempts = 10;
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(100);

    public async Task<DataCopy[]> ListDataAsync(bool withSizes, CancellationToken cancel) =>
        [.. (await read(cancel)).Data.Records.SelectMany(DataReports.CopiesOf)];

    public async Task<DataNotice[]> ListDataNoticesAsync(CancellationToken cancel) =>
        DataForecast.Of(ClusterState.Of(await read(cancel)));

    public async Task<DataCopy[]> UseDataAsync(DataChoice choice, CancellationToken cancel)
    {
        if (choice.IsEmpty != (choice.MachineId is null))
        {
            throw new FleetApiException("give either machineId or isEmpty");
        }

        var orders = await CarryOutAsync(one => one.Use(choice.Unit, choice.MachineId, choice.IsForced), cancel);
        var records = (await read(cancel)).Data;
        var own = orders.ViewsOf(choice.Unit).SelectMany(view => records.Overlapping(view.Place)).Distinct();
        return [.. own.SelectMany(DataReports.CopiesOf)];
    }

    public async Task<DataCopy[]> ForgetDataAsync(DataSelection selection, CancellationToken cancel)
    {
        var orders = await CarryOutAsync(one => one.Forget(selection.Name, selection.MachineId), cancel);
        return [.. orders.Changes.Select(FindDropped).SelectMany(DataReports.CopiesOf)];

        static DataRecord FindDropped(DataChange change) =>
            change.Present! with { Uses = change.Present.Uses.RemoveRange(change.Wanted?.Uses ?? []) };
    }

    /// <summary>The engine acts on the first changed record of a unit, and then writes its others too, so a swap can fail.</summary>
    private async Task<DataOrders> CarryOutAsync(Func<DataOrders, string?> order, CancellationToken cancel)
    {
        for (int attempt = 0; attempt < MostAttempts; attempt++)
        {
            var orders = new DataOrders(ClusterState.Of(await read(cancel)), time.GetUtcNow());
            ThrowIfRefused(order(orders));
            var writes = orders.Changes.Select(change => registry.ChangeDataAsync(change, cancel));
            if (!(await RegistryCall.RunAsync(Task.WhenAll(writes))).Contains(0UL))
            {
                return orders;
            }

            await Task.Delay(_pause, time, cancel);
        }

        throw new FleetApiException("the record keeps changing: see 'fleetctl data list', and run the command again");
    }
}
