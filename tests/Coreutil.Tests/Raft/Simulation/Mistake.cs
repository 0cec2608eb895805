namespace Coreutil.Tests.Raft.Simulation;

/// <summary>Known mistakes in consensus. The simulated shell, disk or network makes them. RaftNode itself contains no code for them.</summary>
internal enum Mistake
{
    None,

    /// <summary>Raft figure 2: «updated on stable storage before responding to RPCs».</summary>
    AnswerBeforePersist,

    /// <summary>The leader considers its own entry durable before the disk has finished.</summary>
    CountOwnDiskBeforeSync,

    /// <summary>Raft §5.2: a member votes once in a term, also across a restart.</summary>
    ForgetTheVote,

    /// <summary>A new term without other changes is not synced.</summary>
    ForgetTheTerm,

    /// <summary>Raft §5.4.1: the voter does not compare the candidate's log with its own.</summary>
    VoteForAnyLog,

    /// <summary>Raft §5.4.2, figure 8.</summary>
    CommitAnOldTermByCounting,

    /// <summary>Raft §5.3: an entry is applied when it is in the log, not when it is committed.</summary>
    ApplyBeforeCommit,

    /// <summary>Raft §5.3: a follower accepts every append, without the consistency check.</summary>
    AcknowledgeAnyAppend,

    /// <summary>The disk replaces an entry and keeps the later ones.</summary>
    KeepWhatFollowedAReplacedEntry,

    /// <summary>Raft §7: «discards its entire log».</summary>
    KeepEntriesUnderAnInstalledSnapshot,

    /// <summary>A snapshot is written while entries are applied, so it contains more than its index shows.</summary>
    ApplyDuringSnapshot,

    /// <summary>Thesis §5.1: a snapshot must contain the members as of its last entry.</summary>
    SnapshotForgetsTheMembers,

    /// <summary>Thesis §6.4: a leader answers reads without checking that it still leads.</summary>
    ReadWithoutQuorum,

    /// <summary>Thesis §6.4, step 4: a read must wait until the state machine has applied the index.</summary>
    ReadBeforeApplied,

    /// <summary>A client sends a request again after it got no answer.</summary>
    ProposeTwice,

    /// <summary>README.md of Coreutil.Raft: a member whose log was replaced by a snapshot cannot know whether its proposals were applied.</summary>
    RepeatWhatASnapshotMayHold,

    /// <summary>README.md of Coreutil.Raft: a leader appends only proposals of its own term, because older ones may have been repeated.</summary>
    TakeProposalsOfAnOldTerm,

    /// <summary>The leader commits by the sent entries instead of the acknowledged ones.</summary>
    AcknowledgeWhatWasNotReceived,

    /// <summary>After a restart the process considers everything durable that it reads from the page cache.</summary>
    TrustThePageCache,

    /// <summary>README.md of Coreutil.Raft: a member that has noticed the loss of entries must remember that after its restart.</summary>
    ForgetTheLoss,

    /// <summary>README.md of Coreutil.Raft: without the terms below a snapshot, it can replace committed entries.</summary>
    ForgetTheTermsOfASnapshot,
}
