using Coreutil.Etcd.Server.Wal;
using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Consensus;

/// <summary>An input of the consensus loop. It comes from a request, a peer or the clock.</summary>
internal abstract record Input
{
    private Input()
    {
    }

    /// <param name="Id">Identifies the waiting request when the outcome arrives.</param>
    public sealed record Propose(ulong Id, Proposal Proposal, TaskCompletionSource<ProposalResult> Waiting, long DeadlineTimestamp) : Input;

    /// <summary>A linearizable read. It completes when this member has applied everything that was committed before it.</summary>
    public sealed record Read(TaskCompletionSource<bool> Waiting, long DeadlineTimestamp) : Input;

    public sealed record Received(Message Message) : Input;

    /// <summary>A complete snapshot has arrived and is on the disk under its staged name.</summary>
    public sealed record SnapshotReceived(
        Message.InstallSnapshot Message, string StagedPath, ISnapshot? Content, TaskCompletionSource<bool> Waiting) : Input;

    /// <summary>Requests that could not be forwarded. No other member has seen them.</summary>
    public sealed record Unsent(Message.Propose Message) : Input;

    public sealed record Unreachable(NodeId Member) : Input;

    /// <summary>All addresses of the member refuse connections, so its process has ended.</summary>
    public sealed record Gone(NodeId Member) : Input;

    public sealed record SnapshotSent(NodeId Member, bool IsDelivered) : Input;

    /// <summary>Transfers leadership to the heir, or to the most complete member if it is null. The result is false if no other member can lead.</summary>
    public sealed record HandOver(TaskCompletionSource<bool> Begun, NodeId? Heir = null) : Input;

    /// <summary>Only wakes the loop. The loop itself finds out what is due.</summary>
    public sealed record Tick : Input
    {
        public static Tick Instance { get; } = new();
    }
}
