using Coreutil.Raft;

namespace Coreutil.Tests.Raft.Simulation;

/// <summary>Something that happens at a given time.</summary>
internal abstract record Event
{
    private Event()
    {
    }

    public sealed record Tick(NodeId Member, int Life) : Event;

    public sealed record Deliver(Message Message, RegisterSnapshot? Content, int SenderLife) : Event;

    public sealed record Synced(NodeId Member, int Life) : Event;

    public sealed record Saved(NodeId Member, int Life) : Event;

    /// <summary>Work of another thread of the member.</summary>
    public sealed record Continue(NodeId Member, int Life, Action Action) : Event;

    public sealed record Restart(NodeId Member, int Life) : Event;

    public sealed record Strike(Fault Fault) : Event;

    public sealed record ClientTurn(int Client) : Event;

    public sealed record ClientTimeout(int Client, long Operation) : Event;
}
