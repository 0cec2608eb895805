using System.Net;
using Coreutil.Fleet.Settings;
using Coreutil.Http;

namespace Coreutil.Fleet.Metrics;

/// <summary>Keeps the listener for metrics at the wanted address, which may be unusable for a while. Not thread-safe.</summary>
internal sealed class MetricsPort(IPEndPoint? wanted, MetricsReader read)
{
    private HttpServer? _listener;

    public IPEndPoint? Wanted { get; private set; } = wanted;

    /// <summary>Returns why the port stays closed, or null.</summary>
    public async Task<string?> TryOpenAsync()
    {
        try
        {
            _listener ??= Wanted is null ? null : await MetricsListener.StartAsync(Wanted, read, CancellationToken.None);
            return null;
        }
        catch (FleetStartException refused)
        {
            return refused.Message;
        }
    }

    /// <summary>Returns why the new address cannot be used, or null. The old one then stays the wanted one.</summary>
    public async Task<string?> TryMoveAsync(IPEndPoint? address)
    {
        var before = Wanted;
        if (Equals(before, address))
        {
            return null;
        }

        await CloseAsync();
        Wanted = address;
        string? refusal = await TryOpenAsync();
        Wanted = refusal is null ? address : before;
        return refusal;
    }

    public async Task CloseAsync()
    {
        await (_listener?.DisposeAsync() ?? ValueTask.CompletedTask);
        _listener = null;
    }
}
