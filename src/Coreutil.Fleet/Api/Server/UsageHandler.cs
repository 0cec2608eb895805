using System.Text.Json;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Agent.Inspection;
using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Inspection;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Fleet.Api.Server;

/// <summary>Serves <c>/x-usage</c>. It asks the machines themselves, so no figure passes through etcd.</summary>
internal sealed class UsageHandler(IRegistry registry, UsageMeter meter, MachineForwarder forwarder, string machineId, TimeProvider time)
{
    private const int MostAsked = 256;

    // The clients wait for 20 seconds or more.
    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(15);
    private readonly RequestLimit _requests = new(most: 32, mostReadOnly: 16, "measurements");

    public required Func<DiskUse[]> ReadDisks { get; init; }

    public required RouteTraffic Traffic { get; init; }

    public Task AnswerAsync(HttpContext http) => http.Request.Method == "GET"
        ? _requests.AdmitAsync(http, () => SendAsync(http))
        : ApiReply.RefuseAsync(http, StatusCodes.Status405MethodNotAllowed, "only GET supported against this resource");

    private async Task SendAsync(HttpContext http)
    {
        using var deadline = new Deadline(_patience, time, http.RequestAborted);
        string[] ids = [.. MachinesOf(http).Distinct().Order(StringComparer.Ordinal)];
        var usages = new MachineUsage[ids.Length];
        bool withTraffic = http.Request.Query["traffic"] == "true";
        await Waiting.EachAsync(
            ids.Index(), MostAsked, async id => usages[id.Index] = await MeasureAsync(id.Item, withTraffic, deadline.Token));
        byte[] json = JsonSerializer.SerializeToUtf8Bytes(usages, InspectionJson.Default.MachineUsageArray);
        await ApiReply.WriteJsonAsync(http, StatusCodes.Status200OK, json);
    }

    private IEnumerable<string> MachinesOf(HttpContext http)
    {
        if (MachineForwarder.IsForwarded(http))
        {
            return [machineId];
        }

        return http.Request.Query["machineID"] is { Count: > 0 } named ? named.OfType<string>() : registry.Snapshot.Machines.Keys;
    }

    private async Task<MachineUsage> MeasureAsync(string id, bool withTraffic, CancellationToken cancel)
    {
        try
        {
            return id == machineId ? await MeasureOwnAsync(withTraffic, cancel) : await AskAsync(id, withTraffic, cancel);
        }
        catch (OperationCanceledException)
        {
            return new(id, [], Error: "does not answer in time");
        }
        catch (Exception failure) when (failure is HttpRequestException or IOException or JsonException)
        {
            return new(id, [], Error: failure.Message);
        }
    }

    private async Task<MachineUsage> MeasureOwnAsync(bool withTraffic, CancellationToken cancel) =>
        await meter.MeasureAsync(cancel) with { Disks = ReadDisks(), Traffic = withTraffic ? Traffic.Read(time.GetUtcNow()) : null };

    private async Task<MachineUsage> AskAsync(string id, bool withTraffic, CancellationToken cancel)
    {
        string path = withTraffic ? "/fleet/v1/x-usage?traffic=true" : "/fleet/v1/x-usage";
        if (await forwarder.ReadAsync(registry.Snapshot.Machines.GetValueOrDefault(id), path, cancel) is not { } json)
        {
            return new(id, [], Error: "does not report its usage");
        }

        return JsonSerializer.Deserialize(json, InspectionJson.Default.MachineUsageArray) is [{ } usage] && usage.Id == id
            ? usage with { Units = [.. usage.Units.OfType<UnitUsage>()] }
            : new(id, [], Error: "publishes an address at which another machine answers");
    }
}
