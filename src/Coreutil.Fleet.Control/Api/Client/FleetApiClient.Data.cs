using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Api.Client;

public sealed partial class FleetApiClient : IDataApi
{
    public IDataApi Data => this;

    public async Task<DataCopy[]> ListDataAsync(bool withSizes, CancellationToken cancel) =>
        await TryCallAsync<DataCopy[]>(HttpMethod.Get, withSizes ? "x-data/sizes" : "x-data", null, cancel) ?? [];

    public async Task<DataNotice[]> ListDataNoticesAsync(CancellationToken cancel) =>
        await TryCallAsync<DataNotice[]>(HttpMethod.Get, "x-data/notices", null, cancel) ?? [];

    public Task<DataChoiceResult> UseDataAsync(DataChoice choice, CancellationToken cancel) =>
        CallAsync<DataChoiceResult>(HttpMethod.Post, "x-data/use", choice, cancel);

    public Task<DataCopy[]> ForgetDataAsync(DataSelection selection, CancellationToken cancel) =>
        CallAsync<DataCopy[]>(HttpMethod.Post, "x-data/forget", selection, cancel);

    public async Task<BackupReport[]> ListBackupsAsync(string? unit, CancellationToken cancel)
    {
        string query = unit is null ? "" : $"?unitName={Uri.EscapeDataString(unit)}";
        return await TryCallAsync<BackupReport[]>(HttpMethod.Get, $"x-data/backups{query}", null, cancel) ?? [];
    }

    public Task<DataRun> BeginDataRunAsync(DataRequest request, CancellationToken cancel) =>
        CallAsync<DataRun>(HttpMethod.Post, "x-data/runs", request, cancel);

    public Task<DataRun> AbortDataRunAsync(string unit, CancellationToken cancel) =>
        CallAsync<DataRun>(HttpMethod.Post, $"x-data/runs/{Uri.EscapeDataString(unit)}/abort", null, cancel);
}
