using System.Collections.Immutable;
using Coreutil.Etcd.Server.Wal;
using Coreutil.Raft;

namespace Coreutil.Etcd.Server.V2;

/// <summary>The store at one position of the log, with the newest events before it.</summary>
/// <param name="History">The events in the form of <see cref="EventCodec"/>.</param>
internal sealed record StoreSnapshot(LogPosition Position, StoreView View, ImmutableArray<ReadOnlyMemory<byte>> History) : ISnapshot
{
    /// <summary>The part of the history that a snapshot keeps. After a restart, the log entries behind the snapshot add their events.</summary>
    public static EventWindow HistoryWindow { get; } = new(EventWindow.UpstreamEvents, 16 << 20, SpareBytes: 1 << 20);

    public static StoreSnapshot Empty { get; } = new(default, StoreView.Empty, []);

    public ulong HistoryStartsAfter => History.IsEmpty ? View.Index : EventCodec.Decode(History[0]).Index - 1;

    /// <summary>Two stores with the same checksum contain the same keys, users and members, with the same indexes and times.</summary>
    public static string ChecksumOf(StoreView view) => SnapshotFile.ChecksumOf(new StoreSnapshot(default, view, []));

    public void WriteContent(Action<ReadOnlySpan<byte>> writePart) => SnapshotCodec.Write(this, writePart);
}
