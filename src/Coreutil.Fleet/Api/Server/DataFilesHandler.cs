using System.Collections.Concurrent;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Agent.Inspection;
using Coreutil.Fleet.Data;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Fleet.Api.Server;

/// <summary>Tells what the copies of data contain. Each machine looks at its own on request, so an idle cluster does nothing.</summary>
internal sealed class DataFilesHandler(
    IRegistry registry, DataMeter meter, MachineForwarder forwarder, string machineId, TimeProvider time)
{
    private const int MostAsked = 256;
    private const int MostWalks = 2;

    // The clients wait for 20 seconds or more. A machine ends its walks in time to report the finished ones.
    private static readonly TimeSpan _walkTimeout = TimeSpan.FromSeconds(8);
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(12);
    private static readonly TimeSpan _presenceTimeout = TimeSpan.FromSeconds(5);
    private readonly RequestLimit _requests = new(most: 4, mostReadOnly: 2, "measurements of data");

    public Task AnswerSizesAsync(HttpContext http) => AnswerAsync(http, SendSizesAsync);

    public Task AnswerPresenceAsync(HttpContext http) => AnswerAsync(http, SendPresenceAsync);

    /// <summary>Returns null if the machine cannot tell, or does not answer.</summary>
    public async Task<bool?> HasFilesAsync(string id, DataPlace place, CancellationToken cancel)
    {
        using var deadline = new Deadline(_presenceTimeout, time, cancel);
        if (id == machineId)
        {
            return await meter.HasFilesAsync(place, deadline.Token);
        }

        string path = $"presence?data={Uri.EscapeDataString(place.Key)}";
        return (await ReadAsync(id, path, OperationsApiJson.Default.DataPresence, deadline.Token))?.HasFiles;
    }

    private Task AnswerAsync(HttpContext http, Func<HttpContext, Task> send) => http.Request.Method == "GET"
        ? _requests.AdmitAsync(http, () => send(http))
        : ApiReply.RefuseAsync(http, StatusCodes.Status405MethodNotAllowed, "only GET supported against this resource");

    /// <summary>Only a recorded place is looked at, so that no caller can probe other paths.</summary>
    private async Task SendPresenceAsync(HttpContext http)
    {
        var record = registry.Snapshot.Data.Records.FirstOrDefault(one => one.Place.Key == http.Request.Query["data"]);
        var presence = new DataPresence(record is null ? null : await HasFilesAsync(machineId, record.Place, http.RequestAborted));
        byte[] json = JsonSerializer.SerializeToUtf8Bytes(presence, OperationsApiJson.Default.DataPresence);
        await ApiReply.WriteJsonAsync(http, StatusCodes.Status200OK, json);
    }

    private async Task SendSizesAsync(HttpContext http)
    {
        using var deadline = new Deadline(_timeout, time, http.RequestAborted);
        var all = DataReports.ListCopies(registry.Snapshot);
        DataCopy[] copies = [.. all.Where(copy => copy.MachineId == machineId || !MachineForwarder.IsForwarded(http))];
        var sizes = new ConcurrentDictionary<(string Machine, string Data), Size>();
        await Waiting.EachAsync(
            copies.Select(copy => copy.MachineId).Distinct(),
            MostAsked,
            id => id == machineId ? MeasureAsync(sizes, deadline.Token) : AskAsync(id, sizes, deadline.Token));
        DataCopy[] measured = [.. copies.Select(copy => sizes.GetValueOrDefault((copy.MachineId, copy.Data))?.AddTo(copy) ?? copy)];
        byte[] json = JsonSerializer.SerializeToUtf8Bytes(measured, OperationsApiJson.Default.DataCopyArray);
        await ApiReply.WriteJsonAsync(http, StatusCodes.Status200OK, json);
    }

    private async Task MeasureAsync(ConcurrentDictionary<(string, string), Size> sizes, CancellationToken cancel)
    {
        using var deadline = new Deadline(_walkTimeout, time, cancel);
        var own = registry.Snapshot.Data.Records.Where(record => record.Uses.Any(use => use.Machine == machineId));
        await Waiting.EachAsync(own, MostWalks, async record =>
        {
            var aside = meter.MeasureAsideAsync(record.Place, deadline.Token);
            sizes[(machineId, record.Place.Key)] = new(await meter.MeasureAsync(record.Place, deadline.Token), await aside);
        });
    }

    private async Task AskAsync(string id, ConcurrentDictionary<(string, string), Size> sizes, CancellationToken cancel)
    {
        var answer = await ReadAsync(id, "sizes", OperationsApiJson.Default.DataCopyArray, cancel);
        foreach (var copy in (answer ?? []).Where(copy => copy?.MachineId == id))
        {
            sizes[(id, copy.Data)] = new(copy.Bytes, copy.SetAside);
        }
    }

    /// <summary>Returns null if the machine does not answer, or runs fleet 1.0.</summary>
    private async Task<T?> ReadAsync<T>(string id, string path, JsonTypeInfo<T> type, CancellationToken cancel) where T : class
    {
        try
        {
            byte[]? json = await forwarder.ReadAsync(registry.Snapshot.Machines.GetValueOrDefault(id), $"/fleet/v1/x-data/{path}", cancel);
            return json is null ? null : JsonSerializer.Deserialize(json, type);
        }
        catch (Exception failure) when (failure is HttpRequestException or IOException or JsonException or OperationCanceledException)
        {
            return null;
        }
    }

    private sealed record Size(long? Bytes, Dictionary<string, long?>? SetAside)
    {
        public DataCopy AddTo(DataCopy copy) => copy with { Bytes = Bytes, SetAside = SetAside };
    }
}
