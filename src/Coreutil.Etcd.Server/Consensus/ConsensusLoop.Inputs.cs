using Coreutil.Etcd.Server.Wal;
using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Consensus;

// Passes the inputs of the loop to the core: proposals, reads, messages of peers, time.
internal sealed partial class ConsensusLoop
{
    private void TakeInputs()
    {
        _batchBytes = 0;
        for (int taken = 0; taken < MaximumBatch && _inputs.Reader.TryRead(out var input); taken++)
        {
            Take(input);
        }

        if (Interlocked.Exchange(ref _isTickDue, 0) == 1)
        {
            OnTick();
        }

        _reads.Ask(node, time.GetTimestamp());
    }

    private void Take(Input input)
    {
        switch (input)
        {
            case Input.Propose proposal:
                Propose(proposal);
                break;
            case Input.Read read:
                _reads.Add(read);
                break;
            case Input.Received(Message.Propose forwarded):
                TakeForwarded(forwarded);
                break;
            case Input.Received(var message):
                ThrowIfUnreadable(message);
                node.Step(message);
                if (message is Message.Heartbeat heartbeat && heartbeat.From == node.Leader && heartbeat.Term == node.Term)
                {
                    time.FollowLeader(heartbeat.LeaderTime);
                }

                break;
            case Input.SnapshotReceived snapshot:
                TakeSnapshot(snapshot);
                break;
            case Input.Unsent(var message):
                HoldAgain(message);
                break;
            case Input.Unreachable(var member):
                node.ReportUnreachable(member);
                break;
            case Input.Gone(var member):
                node.ReportGone(member);
                break;
            case Input.SnapshotSent(var member, var isDelivered):
                node.ReportSnapshot(member, isDelivered);
                break;
            case Input.HandOver(var begun, var heir):
                begun.TrySetResult(HandOver(heir is null ? "this member stops" : "an administrator asked for it", heir));
                break;
            case Input.Tick:
                break;
            default:
                throw new InvalidOperationException($"unknown input {input.GetType().Name}");
        }
    }

    private void OnTick()
    {
        node.ShellTime = time.UnmovedTicks;
        node.Tick();
        long now = time.GetTimestamp();
        if (node.Role == RaftRole.Leader && machine.TakeDueCommand(node.Term) is { } due && IsReadableByAll(due.Format))
        {
            byte[] command = CommandEnvelope.Encode(new RequestOrigin(node.Id.Value, 0), time.Now, due);
            int bytes = WalRecord.HeaderSize + command.Length;
            // Do not expire keys while the disk is full. The log would wait for room, and every request would wait with it.
            if (storage.TryReserve(_batchBytes + bytes))
            {
                _batchBytes += bytes;
                node.Propose(command);
            }
        }

        if (now >= _watchesEndAt)
        {
            LogWatchesEnded(logger, machine.EndWatches());
            _watchesEndAt = now + Ticks(ElectionsUntilWatchesEnd * times.Election);
        }

        if (now >= _nextSweep)
        {
            _nextSweep = now + Ticks(_sweepInterval);
            _pending.DropExpired(now);
            _reads.Sweep(now - Ticks(times.Election), now);
            Progress = node.Peers;
            PromoteLearner();
            storage.RetryRefused();
        }

        RetryHeld(now);
    }

    /// <summary>
    /// Makes a learner a voter when it has all entries that were committed at the previous sweep. A new member thus never costs the cluster its quorum: it gets
    /// a vote only when it answers and is nearly complete.
    /// </summary>
    private void PromoteLearner()
    {
        CaughtUp = [.. Progress.Where(peer => peer.Match >= _committedAtSweep).Select(peer => peer.Id)];
        foreach (var peer in Progress)
        {
            bool wantsVote = node.Members.Learners.Contains(peer.Id) && !machine.IsKeptLearner(peer.Id.Value);
            if (wantsVote && peer.IsActive && CaughtUp.Contains(peer.Id))
            {
                node.ProposeMembership(new MembershipRecord(default, MembershipChangeKind.AddVoter, peer.Id.Value, []).ToChange());
                break;
            }
        }

        _committedAtSweep = node.CommitIndex;
    }

    /// <summary>Queues this member's own requests again, until their deadline.</summary>
    private void HoldAgain(Message.Propose unsent)
    {
        foreach (var proposal in unsent.Proposals)
        {
            var origin = proposal.Kind == EntryKind.Command
                ? CommandEnvelope.OriginOf(proposal.Payload)
                : MembershipRecord.Of(MembershipChange.Decode(proposal.Payload)).Origin;
            if (origin.Member == node.Id.Value && _pending.Take(origin.Id, unsent.Term) is { } own)
            {
                _held.Enqueue(own);
            }
        }
    }

    /// <summary>Proposes the held requests again. They wait for a leader or for the previous membership change, or were lost with a leader.</summary>
    private void RetryHeld(long now)
    {
        for (int left = _held.Count; left > 0; left--)
        {
            var held = _held.Dequeue();
            if (held.DeadlineTimestamp > now && !held.Waiting.Task.IsCompleted)
            {
                Propose(held);
            }
        }
    }

    private long Ticks(TimeSpan span) => (long)(span.TotalSeconds * time.TimestampFrequency);

    private void Propose(Input.Propose proposal)
    {
        if (!IsReadableByAll(proposal.Proposal))
        {
            metrics.CountFailedProposal();
            proposal.Waiting.TrySetResult(ProposalResult.Failed(RequestFailure.UnreadableFormat));
            return;
        }

        int bytes = WalRecord.HeaderSize + proposal.Proposal.Payload.Length;
        if (!storage.TryReserve(_batchBytes + bytes))
        {
            GiveWay();
            metrics.CountFailedProposal();
            var cause = storage.LacksDescriptor ? RequestFailure.NoDescriptor : RequestFailure.DiskIsFull;
            proposal.Waiting.TrySetResult(ProposalResult.Failed(cause));
            return;
        }

        var status = proposal.Proposal.Kind == EntryKind.MembershipChange
            ? node.ProposeMembership(MembershipChange.Decode(proposal.Proposal.Payload))
            : node.Propose(proposal.Proposal.Payload);
        switch (status)
        {
            case ProposalStatus.Appended or ProposalStatus.Forwarded:
                _batchBytes += bytes;
                _pending.Add(proposal, node.Term);
                break;
            case ProposalStatus.TooManyUncommitted:
                metrics.CountFailedProposal();
                proposal.Waiting.TrySetResult(ProposalResult.Failed(RequestFailure.TooManyUncommitted));
                break;
            default:
                // The request is in no log yet. It can wait for a leader without being executed twice.
                _held.Enqueue(proposal);
                break;
        }
    }

    /// <summary>Takes requests that a follower forwarded. The leader stamps its own time on them, and drops them if its disk is full.</summary>
    private void TakeForwarded(Message.Propose forwarded)
    {
        if (node.Role == RaftRole.Leader)
        {
            var now = time.Now;
            forwarded = forwarded with
            {
                Proposals = [.. forwarded.Proposals.Where(IsReadableByAll).Select(proposal =>
                    proposal.Kind == EntryKind.Command ? proposal with { Payload = CommandEnvelope.Stamp(proposal.Payload, now) } : proposal)],
            };
            if (forwarded.Proposals.IsEmpty)
            {
                return;
            }

            int bytes = forwarded.Proposals.Sum(proposal => WalRecord.HeaderSize + proposal.Payload.Length);
            if (!storage.TryReserve(_batchBytes + bytes))
            {
                GiveWay();
                return;
            }

            _batchBytes += bytes;
        }

        node.Step(forwarded);
    }

    /// <summary>Hands leadership over because this leader's log cannot grow. The other members can then accept writes.</summary>
    private void GiveWay() => HandOver(storage.Obstacle);

    /// <summary>Transfers leadership to the most complete connected voter, or only to <paramref name="wanted"/> if it is given.</summary>
    private bool HandOver(string reason, NodeId? wanted = null)
    {
        // MaxValue accepts every present connection. A connection's date comes from the machine's clock, which may be ahead of the cluster's.
        var heirs = node.Peers.Where(peer => (wanted ?? peer.Id) == peer.Id && node.Members.IsVoter(peer.Id) && peers.IsConnectedSince(peer.Id, DateTimeOffset.MaxValue))
            .OrderByDescending(peer => peer.Match);
        if (heirs.Select(peer => (NodeId?)peer.Id).FirstOrDefault() is not { } heir || !node.TransferLeadership(heir))
        {
            return false;
        }

        if (_handedOverIn != node.Term)
        {
            _handedOverIn = node.Term;
            LogHandingOver(logger, heir, reason);
        }

        return true;
    }

    private void TakeSnapshot(Input.SnapshotReceived snapshot)
    {
        _arrivedSnapshot = snapshot;
        node.Step(snapshot.Message);
        Turn();
        // If the core has not installed the snapshot by now, it does not need it.
        _arrivedSnapshot = null;
        snapshot.Waiting.TrySetResult(true);
    }
}
