using System.Collections.Immutable;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.Wal;

namespace Coreutil.Etcd.Server.Startup;

/// <summary>The newest undamaged snapshot of a member, and its log.</summary>
/// <param name="IsSnapshotOfFormat2">The last command that the snapshot covers has format 2.</param>
internal sealed record MemberFiles(StoreSnapshot Snapshot, WriteAheadLog Log, WalContent Content, bool IsSnapshotOfFormat2)
{
    /// <inheritdoc cref="StoredData.Remarks"/>
    public ImmutableArray<string> Remarks { get; private init; } = [];

    /// <summary>
    /// Reads the files, and then repairs what a crash has left. No repair begins before all formats are known, because the files of a newer
    /// release must stay as they are.
    /// </summary>
    /// <param name="writer">The member and cluster ID for a new log.</param>
    /// <exception cref="WalException">The files are damaged, or have a format that this release does not read.</exception>
    public static MemberFiles Open(string snapshotDirectory, WalDirectory logDirectory, string writer)
    {
        var stored = StoredData.Read(snapshotDirectory, logDirectory);
        if (stored.Fault is not null)
        {
            throw DataLoss.Refusal(stored);
        }

        var remarks = stored.Remarks;
        var (log, content) = WriteAheadLog.Resume(logDirectory, writer, stored.Log);
        SnapshotFile.CleanUp(snapshotDirectory, stored.DamagedSnapshots);
        return new MemberFiles(stored.Snapshot, log, content, stored.IsSnapshotOfFormat2) { Remarks = remarks };
    }
}
