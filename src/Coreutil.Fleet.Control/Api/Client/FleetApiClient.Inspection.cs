using System.Net;
using System.Text.Json;
using Coreutil.Fleet.Inspection;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Api.Client;

public sealed partial class FleetApiClient : IInspectionApi
{
    /// <summary>More IDs would not fit into the line of a request.</summary>
    private const int MostNamedMachines = 100;

    public async Task<FormerMachine[]> ListFormerMachinesAsync(CancellationToken cancel) =>
        await TryCallAsync<FormerMachine[]>(HttpMethod.Get, "x-former-machines", null, cancel) ?? [];

    public async Task<ForcedStop[]> ListForcedStopsAsync(CancellationToken cancel) =>
        await TryCallAsync<ForcedStop[]>(HttpMethod.Get, "x-forced-stops", null, cancel) ?? [];

    public async Task<MachineUsage[]> MeasureAsync(IReadOnlyCollection<string> machineIds, CancellationToken cancel)
    {
        var named = machineIds.Count <= MostNamedMachines ? machineIds : [];
        string query = string.Join('&', named.Select(id => $"machineID={Uri.EscapeDataString(id)}"));
        var measured = await CallAsync<MachineUsage[]>(HttpMethod.Get, $"x-usage?{query}", null, cancel);
        return [.. measured.Where(machine => machineIds.Count == 0 || machineIds.Contains(machine.Id))];
    }

    public Task<ExecChannel> OpenExecAsync(string name, string machineId, string? user, CancellationToken cancel)
    {
        string path = PathOnMachine(name, "exec", machineId) + (user is null ? "" : $"&user={Uri.EscapeDataString(user)}");
        return UpgradeAsync(path, ExecChannel.Protocol, cancel);
    }

    public Task<ExecChannel> OpenPortAsync(string name, string machineId, CancellationToken cancel) =>
        UpgradeAsync(PathOnMachine(name, "forward", machineId), ExecChannel.ForwardProtocol, cancel);

    private async Task<ExecChannel> UpgradeAsync(string path, string protocol, CancellationToken cancel)
    {
        // Nothing runs before the first message on the channel.
        var reply = await SendAsync(HttpMethod.Post, path, null, cancel, protocol, mayRepeat: true);
        if (reply.StatusCode == HttpStatusCode.SwitchingProtocols)
        {
            return new(await reply.Content.ReadAsStreamAsync(cancel));
        }

        using (reply)
        {
            throw ExplainRefusedExec(reply.StatusCode, await reply.Content.ReadAsStringAsync(cancel));
        }
    }

    private static FleetApiException ExplainRefusedExec(HttpStatusCode status, string body)
    {
        string? message;
        try
        {
            using var document = JsonDocument.Parse(body);
            message = FleetJson.Member(document.RootElement, "error") is { } error ? FleetJson.Text(error, "message") ?? "" : null;
        }
        catch (JsonException)
        {
            message = null;
        }

        return (status, message) switch
        {
            (_, null) or (not HttpStatusCode.NotFound, "") => new($"the answer has the HTTP status {(int)status}, and is not fleetd's"),
            (HttpStatusCode.NotFound, "") => new("this fleetd, or that of the unit's machine, is not coreutil's")
            {
                Advice = "Upgrade it, or use 'fleetctl ssh'.",
            },
            (HttpStatusCode.BadGateway, _) => new(message) { Advice = "If that machine is up, name its host with --tunnel." },
            _ => new(message),
        };
    }
}
