namespace Coreutil.Raft;

// Elections: Raft §5.2 and §5.4.1; thesis §3.10 (transfer), §4.2.3 and §6.2 (members that hear a leader do not replace it, and a leader
// without a quorum steps down), §9.6 (pre-vote).
public sealed partial class RaftNode
{
    /// <summary>
    /// How many ticks all members need to notice the end of a leader. Each voter also gets this long for its election before the next one stands.
    /// </summary>
    private const int TicksUntilAllKnow = 2;

    private readonly Dictionary<NodeId, bool> _votes = [];
    private int _ticksSinceLeader;
    private int _electionTimeout;
    private ulong? _termToReplace;

    /// <summary>
    /// Starts an election, unless <see cref="CanCampaign"/> is false. The shell of a lone voter calls it without waiting for the timeout.
    /// </summary>
    public void Campaign()
    {
        if (Role != RaftRole.Leader && CanCampaign)
        {
            BecomePreCandidate();
        }
    }

    /// <summary>
    /// Called when all addresses of a member refuse connections, because its process has ended. If that member was the leader, the voters need not wait for the
    /// election timeout. They all notice it at the same time, so they stand for election one after the other, in the order of their ids. The election timeout
    /// still applies if that fails. A wrong report is harmless, because members that hear the leader refuse the pre-vote (thesis §9.6).
    /// </summary>
    public void ReportGone(NodeId member)
    {
        if (Role == RaftRole.Follower && Leader == member)
        {
            Leader = null;
            int turn = Members.Voters.Remove(member).IndexOf(Id);
            _ticksSinceLeader = Math.Max(_ticksSinceLeader, _electionTimeout - (TicksUntilAllKnow * (turn + 1)));
        }
    }

    /// <summary>
    /// Whether this member may stand for election. It must be a voter and must have applied all membership changes that it knows to be committed. Otherwise it
    /// could count the votes of a membership that is two changes old (README.md).
    /// </summary>
    private bool CanCampaign =>
        Members.IsVoter(Id) && Loss is null && !HasDiverged && _unpersistedSnapshot is null && !HasUnappliedChange();

    private bool HearsLeader => Leader is not null && (Role == RaftRole.Leader || _ticksSinceLeader < _config.ElectionTicks);

    private bool HasUnappliedChange()
    {
        for (ulong index = AppliedIndex + 1; index <= CommitIndex; index++)
        {
            if (_log[index].Kind == EntryKind.MembershipChange)
            {
                return true;
            }
        }

        return false;
    }

    private void BecomeFollower(ulong term, NodeId? leader)
    {
        if (term != Term)
        {
            EnterTerm(term);
        }

        Role = RaftRole.Follower;
        Leader = leader;
        _ticksSinceLeader = 0;
        _electionTimeout = NextElectionTimeout();
        StopLeading();
    }

    private void EnterTerm(ulong term)
    {
        Term = term;
        _votedFor = null;
        DropForwards();
    }

    private void BecomePreCandidate()
    {
        Role = RaftRole.PreCandidate;
        StandForElection(Term + 1, isPreVote: true, isTransfer: false);
    }

    private void BecomeCandidate(bool isTransfer)
    {
        Role = RaftRole.Candidate;

        // A lone voter has nobody to disagree with.
        EnterTerm(Members.Voters.Length > 1 ? Math.Max(Term + 1, _config.LowestTerm()) : Term + 1);
        _votedFor = Id;
        StandForElection(Term, isPreVote: false, isTransfer);
    }

    private void StandForElection(ulong term, bool isPreVote, bool isTransfer)
    {
        Leader = null;
        _ticksSinceLeader = 0;
        _electionTimeout = NextElectionTimeout();
        StopLeading();
        _votes.Clear();
        foreach (var voter in Members.Voters)
        {
            if (voter != Id)
            {
                Send(new Message.RequestVote(Id, voter, term, _log.Last, isPreVote, isTransfer));
            }
        }

        CountVote(Id, isGranted: true);
    }

    /// <summary>RequestVote, receiver side. The answer leaves after the vote is on the disk.</summary>
    private void OnRequestVote(Message.RequestVote request)
    {
        bool isFree = _votedFor == request.From || (_votedFor is null && Leader is null) || (request.IsPreVote && request.Term > Term);
        bool coversLoss = Loss?.IsHeldBy(request.From, request.LastEntry) != false;
        bool isGranted = isFree && coversLoss && request.LastEntry.IsAtLeast(_log.Last);
        if (isGranted && !request.IsPreVote)
        {
            _votedFor = request.From;
            _ticksSinceLeader = 0;
        }

        // The answer to a granted pre-vote has the requested term. The answer to a refused one has this member's term.
        AnswerVote(request, isGranted);
    }

    private void AnswerVote(Message.RequestVote request, bool isGranted) =>
        Send(new Message.AnswerVote(Id, request.From, isGranted ? request.Term : Term, request.IsPreVote, isGranted, Committed));

    /// <summary>Takes over the commit index of another member if this log has the same entry there. The logs then agree up to that entry (Raft §5.3).</summary>
    private void LearnCommit(LogPosition commit)
    {
        if (Role != RaftRole.Leader && commit.Index > CommitIndex && _log.Has(commit))
        {
            CommitIndex = commit.Index;
        }
    }

    private void OnAnswerVote(Message.AnswerVote answer)
    {
        bool isExpected = answer.IsPreVote
            ? Role == RaftRole.PreCandidate && (!answer.IsGranted || answer.Term == Term + 1)
            : Role == RaftRole.Candidate;
        if (isExpected)
        {
            // As the leader, this member would stop a voter whose committed entries it lacks.
            CountVote(answer.From, answer.IsGranted && !ProvablyLacks(answer.Commit));
        }
    }

    private void CountVote(NodeId from, bool isGranted)
    {
        _votes.TryAdd(from, isGranted);
        int granted = 0;
        int refused = 0;
        foreach (var voter in Members.Voters)
        {
            if (_votes.TryGetValue(voter, out bool vote))
            {
                (granted, refused) = vote ? (granted + 1, refused) : (granted, refused + 1);
            }
        }

        if (granted >= Members.Quorum)
        {
            if (Role == RaftRole.PreCandidate)
            {
                BecomeCandidate(isTransfer: false);
            }
            else
            {
                BecomeLeader();
            }
        }
        else if (refused > Members.Voters.Length - Members.Quorum)
        {
            BecomeFollower(Term, leader: null);
        }
    }

    private void OnTimeoutNow()
    {
        _termToReplace = Term;
        StandAsAsked();
    }

    /// <summary>
    /// Stands for election because the leader asked for it. A pre-vote is not necessary. If committed membership changes are not applied yet, the next
    /// <see cref="Advance"/> tries again.
    /// </summary>
    private void StandAsAsked()
    {
        if (_termToReplace == Term && Role != RaftRole.Leader && CanCampaign)
        {
            BecomeCandidate(isTransfer: true);
        }
    }

    /// <summary>Follows the sender of a message that only the leader of the term sends.</summary>
    private void FollowLeader(Message message)
    {
        if (Role == RaftRole.Leader)
        {
            throw new RaftException($"two leaders in term {Term}: {Id} and {message.From}");
        }

        if (Role != RaftRole.Follower || Leader != message.From)
        {
            BecomeFollower(Term, message.From);
        }

        _ticksSinceLeader = 0;
    }

    private int NextElectionTimeout() => _config.ElectionTicks + _random.Next(_config.ElectionTicks);
}
