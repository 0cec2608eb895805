using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Api.Client;

public sealed partial class FleetApiClient : IQueueApi
{
    public IQueueApi Queue => this;

    public Task AnnounceAsync(CommandTarget target, CancellationToken cancel) => SendToQueueAsync(HttpMethod.Put, target, cancel);

    public Task WithdrawAsync(CancellationToken cancel) => SendToQueueAsync(HttpMethod.Delete, target: null, cancel);

    public async Task<QueuedCommand[]> CancelAsync(Cancellation request, CancellationToken cancel) =>
        await TryCallAsync<QueuedCommand[]>(HttpMethod.Post, "x-queue/cancel", request, cancel) ?? [];

    private async Task SendToQueueAsync(HttpMethod method, CommandTarget? target, CancellationToken cancel)
    {
        using var body = target is null ? null : JsonBody(target);
        using var reply = await SendAsync(method, "x-queue/own", body, cancel);
        await IsOfferedAsync(reply, cancel);
    }
}
