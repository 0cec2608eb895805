using System.Collections.Immutable;

namespace Coreutil.Raft;

/// <summary>A leader's knowledge about another member, for display.</summary>
public readonly record struct MemberProgress(NodeId Id, ulong Match, ulong Next, ReplicationMode Mode, bool IsActive);

// The work of a leader: heartbeats, the check of its quorum, proposals, transfer, membership.
public sealed partial class RaftNode
{
    private const int ElectionsUntilForwardsAreDropped = 4;
    private readonly List<Progress> _peers = [];
    private readonly List<Proposal> _forwards = [];
    private int _ticksOfForwards;
    private int _ticksSinceHeartbeat;
    private int _ticksSinceQuorumCheck;
    private int _ticksSinceTransfer;
    private long _uncommittedBytes;
    private long _forwardBytes;
    private ulong _pendingChangeIndex;
    private NodeId? _transferTarget;

    /// <summary>Empty if this member is not the leader.</summary>
    public ImmutableArray<MemberProgress> Peers => [.. _peers.Select(peer => new MemberProgress(peer.Id, peer.Match, peer.Next, peer.Mode, peer.IsActive))];

    /// <summary>
    /// Proposes a command. A follower forwards it to the leader. The command is appended in the current term or never. Therefore the shell may repeat it
    /// after it has applied an entry of a later term (README.md).
    /// </summary>
    public ProposalStatus Propose(ReadOnlyMemory<byte> payload) => Propose(new Proposal(EntryKind.Command, payload));

    /// <summary>Proposes a membership change. It is refused until the previous change is applied (thesis §4.1).</summary>
    public ProposalStatus ProposeMembership(MembershipChange change) => Propose(new Proposal(EntryKind.MembershipChange, change.Encode()));

    /// <summary>
    /// The shell calls this method when it applies a membership change of <see cref="Ready.Committed"/>. It may refuse the change and not call it, but then the
    /// shells of all members must refuse it.
    /// </summary>
    public MemberSet ApplyMembershipChange(MembershipChange change)
    {
        var before = Members;
        Members = Members.After(change);
        if (Role == RaftRole.Leader && Members != before)
        {
            OnMembershipChanged();
        }

        return Members;
    }

    /// <summary>
    /// Hands leadership to <paramref name="target"/> as soon as the target has the whole log (thesis §3.10). Proposals are refused until then. The transfer is
    /// given up after an election timeout. False if this member is not the leader, or if the target is no voter.
    /// </summary>
    public bool TransferLeadership(NodeId target)
    {
        if (Role != RaftRole.Leader || target == Id || !Members.IsVoter(target))
        {
            return false;
        }

        if (_transferTarget != target)
        {
            _transferTarget = target;
            _ticksSinceTransfer = 0;
            var peer = PeerOf(target)!;
            peer.IsAppendDue = true;
            FinishTransfer(peer);
        }

        return true;
    }

    /// <summary>The transport calls this method if it could not deliver a message. Other messages to the same member are probably lost too.</summary>
    public void ReportUnreachable(NodeId member) => PeerOf(member)?.OnUnreachable();

    /// <summary>The transport calls this method when the transfer of a <see cref="Message.InstallSnapshot"/> has ended.</summary>
    public void ReportSnapshot(NodeId member, bool isDelivered) => PeerOf(member)?.OnSnapshotReported(isDelivered, _config);

    private ProposalStatus Propose(Proposal proposal)
    {
        if (Role == RaftRole.Leader)
        {
            return Append(proposal);
        }

        if (Leader is null)
        {
            return ProposalStatus.NoLeader;
        }

        if (_forwardBytes > 0 && _forwardBytes + proposal.Payload.Length > _config.MaximumUncommittedBytes)
        {
            return ProposalStatus.TooManyUncommitted;
        }

        Forward(proposal);
        return ProposalStatus.Forwarded;
    }

    private ProposalStatus Append(Proposal proposal)
    {
        if (_transferTarget is not null)
        {
            return ProposalStatus.LeadershipInTransfer;
        }

        if (_uncommittedBytes > 0 && _uncommittedBytes + proposal.Payload.Length > _config.MaximumUncommittedBytes)
        {
            return ProposalStatus.TooManyUncommitted;
        }

        if (proposal.Kind == EntryKind.MembershipChange)
        {
            if (AppliedIndex < _pendingChangeIndex)
            {
                return ProposalStatus.ChangePending;
            }

            _pendingChangeIndex = _log.Last.Index + 1;
        }

        AppendEntry(proposal.Kind, proposal.Payload);
        return ProposalStatus.Appended;
    }

    private void AppendEntry(EntryKind kind, ReadOnlyMemory<byte> payload)
    {
        _log.Append(new Entry(_log.Last.Index + 1, Term, kind, payload));
        _uncommittedBytes += _log[_log.Last.Index].Size;
    }

    /// <summary>Appends proposals of followers. Those of an earlier term are dropped, because the sender may have repeated them.</summary>
    private void OnPropose(Message.Propose propose)
    {
        if (Role != RaftRole.Leader || propose.Term != Term)
        {
            return;
        }

        foreach (var proposal in propose.Proposals)
        {
            AppendOrHold(proposal);
        }
    }

    /// <summary>The sender hears of no refusal, so its proposal waits for the end of a transfer, or for the previous change.</summary>
    private void AppendOrHold(Proposal proposal)
    {
        bool mustWait = Append(proposal) is ProposalStatus.LeadershipInTransfer or ProposalStatus.ChangePending;
        if (mustWait && _forwardBytes + proposal.Payload.Length <= _config.MaximumUncommittedBytes)
        {
            Forward(proposal);
        }
    }

    private void Forward(Proposal proposal)
    {
        _forwards.Add(proposal);
        _forwardBytes += proposal.Payload.Length;
    }

    /// <summary>Sends the waiting proposals to the leader. They wait while no leader is known and during a transfer. A new term drops them.</summary>
    private void SendForwards()
    {
        if (_forwards.Count == 0 || Leader is not { } leader || _transferTarget is not null)
        {
            return;
        }

        Proposal[] proposals = [.. _forwards];
        int waited = _ticksOfForwards;
        DropForwards();
        if (Role != RaftRole.Leader)
        {
            SendEarly(new Message.Propose(Id, leader, Term, [.. proposals]));
            return;
        }

        foreach (var proposal in proposals)
        {
            AppendOrHold(proposal);
        }

        _ticksOfForwards = _forwards.Count > 0 ? waited : 0;
    }

    /// <summary>Drops old proposals, because their requests have timed out.</summary>
    private void TickForwards()
    {
        _ticksOfForwards = _forwards.Count > 0 ? _ticksOfForwards + 1 : 0;
        if (_ticksOfForwards > ElectionsUntilForwardsAreDropped * _config.ElectionTicks)
        {
            DropForwards();
        }
    }

    private void DropForwards()
    {
        _forwards.Clear();
        _forwardBytes = 0;
        _ticksOfForwards = 0;
    }

    private void BecomeLeader()
    {
        Role = RaftRole.Leader;
        Leader = Id;
        _ticksSinceHeartbeat = 0;
        _ticksSinceQuorumCheck = 0;
        AddPeers(isActive: false);
        _uncommittedBytes = 0;
        for (ulong index = CommitIndex + 1; index <= _log.Last.Index; index++)
        {
            _uncommittedBytes += _log[index].Size;
        }

        AppendEntry(EntryKind.LeaderStart, ReadOnlyMemory<byte>.Empty);

        // Refuse membership changes until an entry of this term is committed. This is the correction to thesis §4.1 (raft-dev, 2015).
        _pendingChangeIndex = _log.Last.Index;
    }

    private void StopLeading()
    {
        _peers.Clear();
        _transferTarget = null;
        DropReads();
    }

    private void AddPeers(bool isActive)
    {
        foreach (var member in Members.Voters.Concat(Members.Learners))
        {
            if (member != Id && PeerOf(member) is null)
            {
                _peers.Add(new Progress(member, _log.Last.Index + 1) { IsActive = isActive });
            }
        }
    }

    private void TickLeader()
    {
        _peers.ForEach(peer => peer.Tick());
        if (_transferTarget is not null && ++_ticksSinceTransfer >= _config.ElectionTicks)
        {
            _transferTarget = null;
        }

        if (++_ticksSinceQuorumCheck >= _config.ElectionTicks)
        {
            _ticksSinceQuorumCheck = 0;
            if (!HasActiveQuorum())
            {
                BecomeFollower(Term, leader: null);
                return;
            }
        }

        if (++_ticksSinceHeartbeat >= _config.HeartbeatTicks)
        {
            SendHeartbeats();
        }
    }

    private bool HasActiveQuorum()
    {
        int active = Members.IsVoter(Id) ? 1 : 0;
        foreach (var peer in _peers)
        {
            active += peer.IsActive && Members.IsVoter(peer.Id) ? 1 : 0;
            peer.IsActive = false;
        }

        return active >= Members.Quorum;
    }

    private void FinishTransfer(Progress peer)
    {
        if (peer.Id == _transferTarget && peer.Match == _log.Last.Index)
        {
            Send(new Message.TimeoutNow(Id, peer.Id, Term));
        }
    }

    private void OnMembershipChanged()
    {
        foreach (var gone in _peers.Where(peer => !Members.Contains(peer.Id)).ToArray())
        {
            // Send a last Append, so that the removed member learns of its removal.
            gone.IsAppendDue = true;
            SendAppends(gone);
            _peers.Remove(gone);
        }

        // Treat a new member as active at first. Otherwise it could cost the quorum before it had time to answer.
        AddPeers(isActive: true);
        if (!Members.IsVoter(Id))
        {
            LeaveLeadership();
            return;
        }

        if (_transferTarget is { } target && !Members.IsVoter(target))
        {
            _transferTarget = null;
        }

        // The quorum may be smaller now.
        CommitByCounting();
        ConfirmReads();
    }

    /// <summary>
    /// Ends the leadership of a removed leader after its removal is committed (thesis §4.2.2). The most complete voter stands for election at once.
    /// </summary>
    private void LeaveLeadership()
    {
        foreach (var peer in _peers)
        {
            peer.IsAppendDue = true;
            SendAppends(peer);
        }

        var heir = _peers.Where(peer => Members.IsVoter(peer.Id)).MaxBy(peer => peer.Match);
        if (heir is not null)
        {
            Send(new Message.TimeoutNow(Id, heir.Id, Term));
        }

        BecomeFollower(Term, leader: null);
    }

    private Progress? PeerOf(NodeId member)
    {
        foreach (var peer in _peers)
        {
            if (peer.Id == member)
            {
                return peer;
            }
        }

        return null;
    }
}
