using System.Collections.Immutable;

namespace Coreutil.Raft;

/// <summary>A message to or from another member. Messages about reads are valid in any term.</summary>
public abstract record Message(NodeId From, NodeId To, ulong Term)
{
    /// <summary>RequestVote (Raft §5.2). A pre-vote (thesis §9.6) asks for the term after the sender's without entering it.</summary>
    /// <param name="IsTransfer">The leader asked for this election. Members then vote although they still hear the leader (thesis §3.10, §4.2.3).</param>
    public sealed record RequestVote(NodeId From, NodeId To, ulong Term, LogPosition LastEntry, bool IsPreVote, bool IsTransfer) : Message(From, To, Term);

    /// <param name="Commit">
    /// The last entry that the sender knows to be committed. If the candidate has the same entry, it knows now that the entry is committed. The entry may
    /// remove a member whose vote the candidate would otherwise wait for in vain.
    /// </param>
    public sealed record AnswerVote(NodeId From, NodeId To, ulong Term, bool IsPreVote, bool IsGranted, LogPosition Commit) : Message(From, To, Term);

    /// <summary>AppendEntries (Raft §5.3).</summary>
    public sealed record Append(NodeId From, NodeId To, ulong Term, LogPosition Previous, ImmutableArray<Entry> Entries, ulong Commit) : Message(From, To, Term);

    /// <summary>The answer to an Append. Without a rejection, the sender has the leader's log up to <paramref name="Index"/> on its disk.</summary>
    /// <param name="Index">In a rejection, the index of the previous entry that did not match.</param>
    /// <param name="Hint">In a rejection, the last position where the sender's log may agree (Raft §5.3, the last paragraph but one).</param>
    public sealed record AnswerAppend(NodeId From, NodeId To, ulong Term, ulong Index, bool IsRejected, LogPosition Hint) : Message(From, To, Term);

    /// <param name="Commit">The last entry that the receiver may commit. The receiver has acknowledged it, and checks by its term that it still has it.</param>
    /// <param name="ReadRound">Counts the rounds of <see cref="RaftNode.ReadIndex"/> in this term.</param>
    /// <param name="LeaderTime">The last <see cref="RaftNode.ShellTime"/> of the leader.</param>
    public sealed record Heartbeat(NodeId From, NodeId To, ulong Term, LogPosition Commit, ulong ReadRound, ulong LeaderTime = 0) : Message(From, To, Term);

    public sealed record AnswerHeartbeat(NodeId From, NodeId To, ulong Term, ulong ReadRound) : Message(From, To, Term);

    /// <summary>InstallSnapshot (Raft §7). The shell transfers the content. The receiver steps this message when the content is complete.</summary>
    public sealed record InstallSnapshot(NodeId From, NodeId To, ulong Term, SnapshotMetadata Snapshot) : Message(From, To, Term)
    {
        /// <summary>The terms of the entries that the snapshot covers. The shell transfers them beside the content.</summary>
        public TermHistory Terms { get; init; } = TermHistory.Empty;
    }

    /// <summary>The leader asks a caught-up member to stand for election at once (thesis §3.10).</summary>
    public sealed record TimeoutNow(NodeId From, NodeId To, ulong Term) : Message(From, To, Term);

    /// <summary>
    /// Forwards proposals to the leader of the term. The transport must deliver it at most once, because the core cannot detect a repetition.
    /// </summary>
    public sealed record Propose(NodeId From, NodeId To, ulong Term, ImmutableArray<Proposal> Proposals) : Message(From, To, Term);

    /// <summary>Forwards reads to the leader. The sender's shell has chosen their ids.</summary>
    public sealed record RequestReadIndex(NodeId From, NodeId To, ImmutableArray<ulong> Requests) : Message(From, To, 0);

    /// <param name="Term">The term of the leader, and so that of the entry at <paramref name="Index"/>.</param>
    public sealed record AnswerReadIndex(NodeId From, NodeId To, ulong Index, ImmutableArray<ulong> Requests, ulong Term = 0)
        : Message(From, To, Term);
}
