namespace Coreutil.Cluster.Join;

/// <summary>Where a command finds the cluster of this machine. It differs between <c>coreutil setup</c> and <c>coreutil node</c>.</summary>
/// <param name="Applet">The name of one of these two, for advice.</param>
public sealed record ClusterPlace(ClusterDirectory Files, Uri StoreSocket, Uri FleetSocket, string Applet)
{
    /// <summary>Reads what this machine's settings say now.</summary>
    public Func<CancellationToken, Task<Protection>> ReadProtectionAsync { get; init; } = _ => Task.FromResult(Files.Protection);
}
