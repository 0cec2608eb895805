using System.Collections.Immutable;
using Coreutil.Etcd.Server.V2;
using Coreutil.Etcd.Server.V3;
using Coreutil.Etcd.Server.Wal;
using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Keyspace;

/// <summary>The store at one position of the log, with the newest events before it.</summary>
/// <param name="History">The events in the form of <see cref="EventCodec"/>.</param>
internal sealed record StoreSnapshot(LogPosition Position, StoreView View, ImmutableArray<ReadOnlyMemory<byte>> History) : ISnapshot
{
    private const int FormatWithV3 = 3;

    /// <summary>The part of the history that a snapshot keeps. After a restart, the log entries behind the snapshot add their events.</summary>
    public static EventWindow HistoryWindow { get; } = new(EventWindow.UpstreamEvents, 16 << 20, SpareBytes: 1 << 20);

    public static StoreSnapshot Empty { get; } = new(default, StoreView.Empty, []);

    public int Format => View.V3 is null ? SnapshotFile.Formats.Oldest : FormatWithV3;

    public ulong HistoryStartsAfter => History.IsEmpty ? View.Index : EventCodec.Decode(History[0]).Index - 1;

    /// <summary>A backup has no history, because the clients of the new cluster begin with a read.</summary>
    public static StoreSnapshot ForBackup(LogPosition position, StoreView view) =>
        new(position, view with { V3 = view.V3 is { } v3 ? v3 with { History = RevisionLog.From(v3.Revision + 1) } : null }, []);

    /// <summary>Two stores with the same checksum contain the same keys, users and members, with the same indexes and times.</summary>
    public static string ChecksumOf(StoreView view) => SnapshotFile.ChecksumOf(new StoreSnapshot(default, view, []));

    public void WriteContent(Action<ReadOnlySpan<byte>> writePart) => SnapshotCodec.Write(this, writePart);
}
