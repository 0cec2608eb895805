using System.Collections.Immutable;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Wal;
using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Consensus;

/// <summary>
/// The data that the log replicates. Every member applies the same entries in the same order, so the result of an entry must depend on
/// nothing but the entries before it. The consensus loop makes one call at a time.
/// </summary>
internal interface IStateMachine
{
    /// <summary>The approximate memory of the state. It decides when a snapshot is worth its cost.</summary>
    long Bytes { get; }

    /// <summary>Grows while a command is applied, with each key that it changes. Any thread may read it.</summary>
    long Steps { get; }

    ImmutableArray<Member> Members { get; }

    /// <summary>The command formats that every member and learner has announced to read.</summary>
    FormatRange CommonCommandFormats { get; }

    /// <summary>Applies a committed command. The loop passes the outcome to the waiting request, and does not look into it.</summary>
    object Apply(ulong raftIndex, CommandEnvelope command);

    /// <summary>Applies a committed membership change. Returns null, or the reason why every member refuses it.</summary>
    MembershipRefusal? Apply(MembershipRecord change);

    /// <summary>True if only a client may promote this learner.</summary>
    bool IsKeptLearner(ulong id);

    /// <summary>The command that the leader should propose now, such as the expiry of keys. Null if none is due.</summary>
    /// <param name="term">The term in which this member leads.</param>
    ICommand? TakeDueCommand(ulong term);

    /// <summary>Captures the present state. Later entries must not change the result, because another thread writes it.</summary>
    ISnapshot TakeSnapshot(LogPosition position);

    /// <summary>
    /// Parses what <see cref="ISnapshot.WriteContent"/> wrote. It does not use the present state, so any thread may call it.
    /// </summary>
    ISnapshot ReadSnapshot(LogPosition position, Stream content);

    /// <summary>Replaces the state with a result of <see cref="ReadSnapshot"/>.</summary>
    void Restore(ISnapshot snapshot);

    /// <summary>True if a snapshot of this size can be read while the present state is in memory. Any thread may call it.</summary>
    bool HasRoomBeside(long fileBytes);

    /// <summary>Like <see cref="Restore"/>, but frees the present state before it reads the snapshot.</summary>
    void Replace(Func<ISnapshot> read);

    /// <summary>Ends all watches, because no entries arrive without a leader. Returns their number.</summary>
    int EndWatches();
}
