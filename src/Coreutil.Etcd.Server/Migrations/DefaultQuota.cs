using Coreutil.Core.Files;

namespace Coreutil.Etcd.Server.Migrations;

/// <summary>
/// The quota without <c>--quota-backend-bytes</c>. The founders of an empty cluster give the keys a third of the memory. Any other store
/// may have grown under an earlier release or elsewhere, so it gets half.
/// </summary>
internal static class DefaultQuota
{
    private const string FileName = "founded-empty";

    public static long Higher => Memory / 2;

    private static long Memory => GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;

    public static long Of(string snapshotDirectory) => File.Exists(Path.Combine(snapshotDirectory, FileName)) ? Memory / 3 : Higher;

    public static void NoteFounding(string snapshotDirectory) => AtomicFile.WriteAllText(Path.Combine(snapshotDirectory, FileName), "");

    /// <summary>Call it when the store is restored.</summary>
    public static void ForgetFounding(string snapshotDirectory) => File.Delete(Path.Combine(snapshotDirectory, FileName));
}
