using Coreutil.Fleet.Alerts;
using Coreutil.Fleet.Overview;

namespace Coreutil.Fleet.Api;

/// <summary>The requests about trouble that need a fleetd. The alerts themselves are a part of the overview.</summary>
public interface IAlertsApi
{
    /// <summary>Sends a test to the URLs in the secret, and makes them the receiver if they accept it.</summary>
    Task<AlertReceipt> EnableAlertsAsync(AlertRequest request, CancellationToken cancel);

    Task<AlertReceipt> DisableAlertsAsync(CancellationToken cancel);

    /// <summary>Returns what the machine knows without etcd, or null if its fleetd does not tell.</summary>
    Task<LocalView?> ReadLocalAsync(CancellationToken cancel);
}

public sealed record AlertRequest(string Secret);
