using System.Collections.Immutable;
using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.Membership;
using Coreutil.Etcd.Server.Wal;
using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Startup;

/// <summary>What the files of a member contain, and whether that is all the member has acknowledged. Reading changes nothing.</summary>
/// <param name="Snapshot">The newest intact snapshot.</param>
/// <param name="DamagedSnapshots">The paths of the newer ones.</param>
/// <param name="IsSnapshotOfFormat2">The last command that the snapshot covers has format 2.</param>
internal sealed record StoredData(
    StoreSnapshot Snapshot, ImmutableArray<string> DamagedSnapshots, string LogPath, LogReader Log, bool IsSnapshotOfFormat2)
{
    /// <inheritdoc cref="LogPlace.Find"/>
    private string? LastLogPlace { get; init; }

    /// <summary>Why a start from these files could lose acknowledged writes or a vote. Null if they are complete.</summary>
    public string? Fault =>
        FindLogFault() is { } fault ? string.Join(", and ", [fault, .. DamagedSnapshots.Select(DescribeSnapshot)]) : null;

    /// <summary>The warnings for a start that goes on.</summary>
    public ImmutableArray<string> Remarks =>
    [
        .. DamagedSnapshots.Select(path => $"{DescribeSnapshot(path)}. It is kept as {Path.GetFileName(path)}.broken"),
        .. Fault is null ? Log.Remarks.Select(remark => Path.Join(LogPath, remark)) : [],
    ];

    /// <exception cref="WalException">A file belongs to another program, another member or a newer release.</exception>
    public static StoredData Read(string snapshotDirectory, WalDirectory logDirectory)
    {
        var (newest, damaged) = SnapshotFile.ReadNewest(snapshotDirectory, SnapshotCodec.Read);
        var snapshot = newest ?? StoreSnapshot.Empty;
        bool isSnapshotOfFormat2 = false;
        var log = LogReader.Read(logDirectory, snapshot.Position, CheckEntry);
        return new(snapshot, damaged, logDirectory.Location, log, isSnapshotOfFormat2) { LastLogPlace = LogPlace.Find(snapshotDirectory) };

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

    private static string DescribeSnapshot(string path) =>
        new FileInfo(path) is { Exists: true, Length: 0 } ? $"{path} is empty" : $"{path} is damaged or no snapshot of coreutil's etcd";

    private string? FindLogFault()
    {
        if (Log.Segments.Count == 0 && LastLogPlace is { } place)
        {
            return place == Path.GetFullPath(LogPath)
                ? $"{LogPath} holds no log, although the member has written one there"
                : $"{LogPath} holds no log, because the member has written it to {place}: correct --wal-dir, or move the files of the log";
        }

        if (Log.Segments.Count == 0)
        {
            bool isNew = Snapshot.Position.Index == 0 && DamagedSnapshots.IsEmpty;
            return isNew ? null : $"{LogPath} holds no log, although the member has snapshots (check --wal-dir)";
        }

        if (Log.Fault is { } fault)
        {
            return $"in {LogPath}, {fault}";
        }

        if (Log.Writer.Length == 0)
        {
            return $"{Path.Combine(LogPath, Log.Segments[^1].Name)} is empty or no log of coreutil's etcd";
        }

        if (Log.State.Commit > Log.Last.Index)
        {
            return $"the log in {LogPath} ends with entry {Log.Last.Index}, but entry {Log.State.Commit} was committed";
        }

        // The backups of earlier releases may have a snapshot that was written after their log was copied.
        bool isBehind = Log.State.Term < Log.Last.Term && !Log.Writer.EndsWith(MemberIdentity.OfBackup, StringComparison.Ordinal);
        return isBehind ? $"the log in {LogPath} ends in term {Log.State.Term}, before the snapshot of term {Log.Last.Term}" : null;
    }
}
