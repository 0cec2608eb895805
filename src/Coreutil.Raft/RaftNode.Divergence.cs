namespace Coreutil.Raft;

// Notices that the leader lacks entries that are committed here. That happens only if most disks have gone back in time (README.md).
public sealed partial class RaftNode
{
    /// <summary>
    /// The leader lacks entries that this member has committed. The member then ignores all messages, because its log may be the only
    /// copy of those entries. The shell must persist this, pass it to each later <see cref="RaftNode"/>, and stop answering clients.
    /// </summary>
    public bool HasDiverged { get; private set; }

    /// <summary>The terms of the committed entries. The shell persists them before each snapshot, for its next start.</summary>
    public TermHistory CommittedTerms => _log.Terms.Through(Committed);

    private LogPosition Committed => new(_log.TermAt(CommitIndex) ?? 0, CommitIndex);

    /// <summary>Returns the first entry that the leader's message shows, and that cannot be in one log with the committed ones.</summary>
    private LogPosition? FindContradiction(Message.Append append)
    {
        // Then the last committed entry comes from this very leader.
        if (HasCommittedInTerm)
        {
            return null;
        }

        var shown = append.Entries.Select(entry => entry.Position).Prepend(append.Previous);
        return shown.Where(ExcludesCommitted).Cast<LogPosition?>().FirstOrDefault();
    }

    private bool Contradicts(Message.InstallSnapshot install) =>
        ExcludesCommitted(install.Snapshot.Position) || (CommitIndex <= install.Snapshot.Index && install.Terms.Contradicts(Committed));

    /// <summary>A leader of 0.7.0 sends no term.</summary>
    private bool Contradicts(Message.AnswerReadIndex answer) => answer.Term > 0 && ExcludesCommitted(new(answer.Term, answer.Index));

    private void Diverge()
    {
        HasDiverged = true;
        BecomeFollower(Term, leader: null);
        DropForwards();
    }

    /// <summary>True if no log can have both this entry and all that are committed here.</summary>
    private bool ExcludesCommitted(LogPosition entry) =>
        entry.Index <= CommitIndex ? _log.Terms.Contradicts(entry) : entry.Term < Committed.Term;

    private bool ProvablyLacks(LogPosition entry) => entry.Index > _log.Last.Index || _log.Terms.Contradicts(entry);
}
