namespace Coreutil.Core.Net;

/// <summary>Divides a limit of open files between the connections of a server and its own work, such as a log or a certificate.</summary>
public static class ConnectionBudget
{
    /// <summary>The number that upstream etcd reserves.</summary>
    private const int DescriptorsKept = 150;

    /// <summary>Returns the descriptors that no connection gets. They are at most half, so a small limit still allows some.</summary>
    public static int Kept(long descriptors) => (int)Math.Min(DescriptorsKept, descriptors - (descriptors / 2));

    /// <param name="descriptorsEach">A relay needs a second descriptor for each connection, to reach its server.</param>
    public static int MostConnections(long descriptors, int descriptorsEach = 1) =>
        (int)Math.Min((descriptors - Kept(descriptors)) / descriptorsEach, int.MaxValue);
}
