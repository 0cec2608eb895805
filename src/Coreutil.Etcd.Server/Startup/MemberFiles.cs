using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.V2;
using Coreutil.Etcd.Server.Wal;
using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Startup;

/// <summary>The newest undamaged snapshot of a member, and its log.</summary>
/// <param name="IsSnapshotOfFormat2">The last command that the snapshot covers has format 2.</param>
internal sealed record MemberFiles(StoreSnapshot Snapshot, WriteAheadLog Log, WalContent Content, bool IsSnapshotOfFormat2)
{
    /// <summary>
    /// Reads the files, and then repairs what a crash has left. No repair begins before all formats are known, because the files of a newer
    /// release must stay as they are.
    /// </summary>
    /// <param name="writer">The member and cluster ID for a new log.</param>
    /// <exception cref="WalException">The files are damaged, or have a format that this release does not read.</exception>
    public static MemberFiles Open(string snapshotDirectory, WalDirectory logDirectory, string writer)
    {
        var (newest, damaged) = SnapshotFile.ReadNewest(snapshotDirectory, SnapshotCodec.Read);
        var snapshot = newest ?? StoreSnapshot.Empty;
        bool isSnapshotOfFormat2 = false;
        var (log, content) = WriteAheadLog.Open(logDirectory, writer, snapshot.Position, check: CheckEntry);
        SnapshotFile.CleanUp(snapshotDirectory, damaged);
        return new MemberFiles(snapshot, log, content, isSnapshotOfFormat2);

        void CheckEntry(string segment, Entry entry)
        {
            if (entry.Kind != EntryKind.Command)
            {
                return;
            }

            byte format = CommandEnvelope.FormatOf(entry.Payload);
            if (!CommandEnvelope.Formats.Contains(format))
            {
                throw CommandEnvelope.Formats.Refusal(segment, "command", format);
            }

            if (entry.Index <= snapshot.Position.Index)
            {
                isSnapshotOfFormat2 = format == CommandEnvelope.FormatWithoutShift;
            }
        }
    }
}
