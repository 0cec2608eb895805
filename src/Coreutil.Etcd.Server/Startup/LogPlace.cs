using Coreutil.Core.Files;
using Coreutil.Etcd.Server.Wal;

namespace Coreutil.Etcd.Server.Startup;

/// <summary>
/// Remembers beside the snapshots where the member's log is. Before its first snapshot, a member whose log is lost, or whose
/// <c>--wal-dir</c> has changed, would otherwise look like a new one, and start empty under its old ID.
/// </summary>
internal static class LogPlace
{
    private const string FileName = "log-place";

    /// <summary>Returns the directory in which the member has written a log, or null if it has never run.</summary>
    public static string? Find(string snapshotDirectory)
    {
        // Earlier releases left no note, so only a log in the usual place shows that they have run.
        string usual = Path.GetFullPath(Path.Combine(snapshotDirectory, "..", "wal"));
        return ReadNote(snapshotDirectory) ?? (DataDirectory.HasLog(usual) ? usual : null);
    }

    /// <summary>Call it when the log exists.</summary>
    public static void Note(string snapshotDirectory, string logDirectory)
    {
        string place = Path.GetFullPath(logDirectory);
        try
        {
            if (ReadNote(snapshotDirectory) != place)
            {
                AtomicFile.WriteAllText(Path.Combine(snapshotDirectory, FileName), place + "\n");
            }
        }
        catch (IOException failure) when (Shortage.IsAny(failure))
        {
            // A member with a full disk must still start. Its next start writes the note.
        }
    }

    private static string? ReadNote(string snapshotDirectory)
    {
        string path = Path.Combine(snapshotDirectory, FileName);
        return File.Exists(path) ? File.ReadAllText(path).TrimEnd('\n') : null;
    }
}
