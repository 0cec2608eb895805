using System.Collections.Concurrent;
using System.Text.Json;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Agent.Inspection;
using Coreutil.Fleet.Registry;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Fleet.Api.Server;

/// <summary>Serves <c>/x-data/sizes</c>. Each machine measures its own copies on request, so an idle cluster does nothing.</summary>
internal sealed class DataSizesHandler(
    IRegistry registry, DataMeter meter, MachineForwarder forwarder, string machineId, TimeProvider time)
{
    private const int MostAsked = 256;
    private const int MostWalks = 2;

    // The clients wait for 20 seconds or more. A machine ends its walks in time to report the finished ones.
    private static readonly TimeSpan _walkTimeout = TimeSpan.FromSeconds(8);
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(12);
    private readonly RequestLimit _requests = new(most: 4, mostReadOnly: 2, "measurements of data");

    public Task AnswerAsync(HttpContext http) => http.Request.Method == "GET"
        ? _requests.AdmitAsync(http, () => SendAsync(http))
        : ApiReply.RefuseAsync(http, StatusCodes.Status405MethodNotAllowed, "only GET supported against this resource");

    private async Task SendAsync(HttpContext http)
    {
        using var late = new CancellationTokenSource(_timeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(late.Token, http.RequestAborted);
        var all = registry.Snapshot.Data.Records.SelectMany(DataReports.CopiesOf);
        DataCopy[] copies = [.. all.Where(copy => copy.MachineId == machineId || !MachineForwarder.IsForwarded(http))];
        var sizes = new ConcurrentDictionary<(string Machine, string Data), long?>();
        await Waiting.EachAsync(
            copies.Select(copy => copy.MachineId).Distinct(),
            MostAsked,
            id => id == machineId ? MeasureAsync(sizes, either.Token) : AskAsync(id, sizes, either.Token));
        DataCopy[] measured = [.. copies.Select(copy => copy with { Bytes = sizes.GetValueOrDefault((copy.MachineId, copy.Data)) })];
        byte[] json = JsonSerializer.SerializeToUtf8Bytes(measured, OperationsApiJson.Default.DataCopyArray);
        await ApiReply.WriteJsonAsync(http, StatusCodes.Status200OK, json);
    }

    private async Task MeasureAsync(ConcurrentDictionary<(string, string), long?> sizes, CancellationToken cancel)
    {
        using var late = new CancellationTokenSource(_walkTimeout, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(late.Token, cancel);
        var own = registry.Snapshot.Data.Records.Where(record => record.Uses.Any(use => use.Machine == machineId));
        await Waiting.EachAsync(
            own, MostWalks, async record => sizes[(machineId, record.Place.Key)] = await meter.MeasureAsync(record.Place, either.Token));
    }

    private async Task AskAsync(string id, ConcurrentDictionary<(string, string), long?> sizes, CancellationToken cancel)
    {
        try
        {
            byte[]? json = await forwarder.ReadAsync(registry.Snapshot.Machines.GetValueOrDefault(id), "/fleet/v1/x-data/sizes", cancel);
            var answer = json is null ? null : JsonSerializer.Deserialize(json, OperationsApiJson.Default.DataCopyArray);
            foreach (var copy in (answer ?? []).Where(copy => copy?.MachineId == id))
            {
                sizes[(id, copy.Data)] = copy.Bytes;
            }
        }
        catch (Exception failure) when (failure is HttpRequestException or IOException or JsonException or OperationCanceledException)
        {
            // The copies of a machine that does not answer are listed without their sizes.
        }
    }
}
