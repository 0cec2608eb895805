namespace Coreutil.Raft;

/// <summary>A leader has shown a member that its disk has lost committed entries, which the member had acknowledged.</summary>
/// <param name="Term">The term of that leader.</param>
/// <param name="Index">The last of those entries.</param>
public sealed record LogLoss(ulong Term, NodeId Leader, ulong Index);
