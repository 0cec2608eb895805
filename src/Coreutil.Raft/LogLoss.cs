namespace Coreutil.Raft;

/// <summary>A leader has shown a member that its disk has lost committed entries, which the member had acknowledged.</summary>
/// <param name="Term">The term of that leader, or 0 if it is unknown.</param>
/// <param name="Index">The last of those entries.</param>
public sealed record LogLoss(ulong Term, NodeId Leader, ulong Index)
{
    /// <summary>True for a candidate that has the lost entries: their sender, or a member that has followed a later leader.</summary>
    internal bool IsHeldBy(NodeId candidate, LogPosition lastEntry) =>
        Term > 0 && (lastEntry.Term > Term || (candidate == Leader && lastEntry.Index >= Index));
}
