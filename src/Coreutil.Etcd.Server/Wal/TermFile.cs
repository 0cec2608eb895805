using Coreutil.Core.Files;
using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Wal;

/// <summary>Keeps the <see cref="TermHistory"/> beside the snapshots. Without it a member only knows less about their entries.</summary>
internal static class TermFile
{
    public static TermHistory Read(string snapshotDirectory) =>
        File.Exists(PathIn(snapshotDirectory)) ? TermHistory.Parse(File.ReadAllText(PathIn(snapshotDirectory))) : TermHistory.Empty;

    public static void Write(string snapshotDirectory, TermHistory terms)
    {
        try
        {
            if (!Read(snapshotDirectory).Starts.SequenceEqual(terms.Starts))
            {
                AtomicFile.WriteAllText(PathIn(snapshotDirectory), $"{terms}\n");
            }
        }
        catch (IOException failure) when (Shortage.IsAny(failure))
        {
            // The snapshot matters more. The next one tries again.
        }
    }

    private static string PathIn(string snapshotDirectory) => Path.Combine(snapshotDirectory, "terms");
}
