namespace Coreutil.Raft;

/// <summary>The id and the limits of this member. The shell defines the length of a tick, which should be equal on all members.</summary>
public sealed record RaftConfig(NodeId Id)
{
    /// <summary>
    /// The minimum number of ticks without a leader before a member campaigns. Each member waits a random time of one to two times this (Raft §5.2).
    /// </summary>
    public int ElectionTicks { get; init; } = 10;

    public int HeartbeatTicks { get; init; } = 1;

    /// <summary>The longest pause after a failed snapshot, and the time after which a leader asks again for one without a result.</summary>
    public int LongestSnapshotWaitTicks { get; init; } = 600;

    /// <summary>
    /// Returns the lowest term that this member may stand for. A shell that takes it from its clock keeps the terms rising although disks
    /// go back in time. They would otherwise repeat forgotten terms, in which other members have other entries.
    /// </summary>
    public Func<ulong> LowestTerm { get; init; } = () => 0;

    /// <summary>The maximum size of the entries in one Append. A single larger entry is still sent.</summary>
    public int MaximumMessageBytes { get; init; } = 1 << 20;

    /// <summary>The maximum number of unanswered Appends to one member.</summary>
    public int MaximumInflightMessages { get; init; } = 256;

    public long MaximumInflightBytes { get; init; } = 32 << 20;

    /// <summary>The maximum size of the uncommitted entries on a leader, and of the proposals that a follower forwards in one turn. More are refused.</summary>
    public long MaximumUncommittedBytes { get; init; } = 64 << 20;

    /// <summary>
    /// The number of entries that stay in memory although a snapshot covers them. A member that is only a little behind then needs no snapshot.
    /// </summary>
    public ulong EntriesKeptBehindSnapshot { get; init; } = 5000;

    /// <summary>The maximum size of these entries, and of those that <see cref="RaftNode.Trim"/> leaves.</summary>
    public long BytesKeptBehindSnapshot { get; init; } = 16 << 20;
}
