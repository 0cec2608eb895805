using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Dashboard;

/// <summary>
/// The routes of the API that the dashboard uses. None of them submits a unit or enters one, because another program may have left a
/// script in the browser for the same local port.
/// </summary>
public static class PageRoutes
{
    public const string Rights = "the dashboard can only start, stop and restart units, and drain machines";

    /// <param name="resource">The words of the path after <c>/fleet/v1</c>.</param>
    public static bool Has(string method, string[] resource) => (method, resource) switch
    {
        ("GET", ["x-overview", "stream"] or ["units", _] or ["x-units", _, "why" or "journal"] or ["x-data", "backups"]) => true,
        ("GET", ["x-usage" or "x-moves" or "x-runs" or "x-failover" or "x-deployments"] or ["x-deployments" or "x-operations", _]) => true,
        ("POST", ["x-units", _, "start" or "stop"] or ["x-operations"]) => true,
        ("DELETE", ["x-drained", _]) => true,
        _ => false,
    };

    /// <summary>A scale could bring a unit file.</summary>
    public static bool MayBegin(OperationKind kind) => kind is OperationKind.Restart or OperationKind.Drain;
}
