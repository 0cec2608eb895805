namespace Coreutil.Raft;

// Log replication: Raft §5.3 and §5.4.2, snapshots §7.
public sealed partial class RaftNode
{
    private void SendAppends()
    {
        foreach (var peer in _peers)
        {
            SendAppends(peer);
        }
    }

    /// <summary>
    /// Sends as many Appends as the window allows. Sends one without entries if the leader needs an answer, or if the commit index has changed.
    /// </summary>
    private void SendAppends(Progress peer)
    {
        bool isDue = peer.IsAppendDue || peer.SentCommit < CommitIndex;
        while (!peer.IsPaused(_config))
        {
            ulong previous = peer.Next - 1;
            if (_log.TermAt(previous) is not { } previousTerm)
            {
                SendSnapshot(peer);
                return;
            }

            var entries = _log.SliceOfBytes(previous, _config.MaximumMessageBytes);
            if (entries.IsEmpty && !isDue)
            {
                return;
            }

            SendEarly(new Message.Append(Id, peer.Id, Term, new LogPosition(previousTerm, previous), entries, CommitIndex));
            isDue = false;
            long bytes = 0;
            foreach (var entry in entries)
            {
                bytes += entry.Size;
            }

            peer.OnSent(previous + (ulong)entries.Length, bytes, !entries.IsEmpty, CommitIndex);
        }
    }

    /// <summary>The log does not continue the newest snapshot, so that one cannot bring a member up to date.</summary>
    private bool IsSnapshotOutdated => _snapshot.Index < _log.Start.Index;

    private bool WaitsForSnapshot(Progress peer) => peer.MayGetSnapshot && peer.Next <= _log.Start.Index;

    private void SendSnapshot(Progress peer)
    {
        if (peer.MayGetSnapshot && !IsSnapshotOutdated)
        {
            SendEarly(new Message.InstallSnapshot(Id, peer.Id, Term, _snapshot) { Terms = CommittedTerms });
            peer.OnSnapshotSent(_snapshot.Index, _config);
        }
    }

    /// <summary>
    /// All reachable members have the entries up to this index, or get them with a snapshot that is being sent. Unreachable members will need a snapshot
    /// anyway.
    /// </summary>
    private ulong NeededByPeers
    {
        get
        {
            ulong needed = ulong.MaxValue;
            foreach (var peer in _peers)
            {
                bool isReached = peer.IsActive || peer.Mode != ReplicationMode.Probe;
                needed = isReached ? Math.Min(needed, Math.Max(peer.Match, peer.PendingSnapshot)) : needed;
            }

            return needed;
        }
    }

    private void SendHeartbeats()
    {
        _ticksSinceHeartbeat = 0;
        foreach (var peer in _peers)
        {
            // The member may commit only entries that it has acknowledged. If the entry is compacted, its term is unknown, and the heartbeat names no entry.
            ulong commit = Math.Min(peer.Match, CommitIndex);
            var position = _log.TermAt(commit) is { } term ? new LogPosition(term, commit) : default;
            SendEarly(new Message.Heartbeat(Id, peer.Id, Term, position, _readRound, ShellTime));
        }
    }

    private void OnAppend(Message.Append append)
    {
        if (FindContradiction(append) is { } contradiction)
        {
            // A leader that has not committed that entry may still give way to one that has this member's entries.
            if (contradiction.Index <= append.Commit)
            {
                Diverge();
            }

            return;
        }

        ulong last = append.Previous.Index + (ulong)append.Entries.Length;
        if (append.Previous.Index < CommitIndex)
        {
            AcceptCommitted(append.From, last);
            return;
        }

        if (!_log.Has(append.Previous))
        {
            var hint = _log.LastPossibleMatch(append.Previous.Index, append.Previous.Term);
            Send(new Message.AnswerAppend(Id, append.From, Term, append.Previous.Index, IsRejected: true, hint));
            return;
        }

        foreach (var entry in append.Entries)
        {
            if (_log.Has(entry.Position))
            {
                continue;
            }

            if (entry.Index <= _log.Last.Index)
            {
                ReplaceFrom(entry.Index);
            }

            _log.Append(entry);
        }

        CommitIndex = Math.Max(CommitIndex, Math.Min(append.Commit, last));
        AcceptAppend(append.From, last);
    }

    private void AcceptAppend(NodeId leader, ulong index) => Send(new Message.AnswerAppend(Id, leader, Term, index, IsRejected: false, default));

    /// <summary>Acknowledges the committed entries, as far as they are known to be the leader's too.</summary>
    /// <param name="compared">The last entry that the leader's message has shown.</param>
    private void AcceptCommitted(NodeId leader, ulong compared) =>
        AcceptAppend(leader, HasCommittedInTerm ? CommitIndex : Math.Min(compared, CommitIndex));

    private void ReplaceFrom(ulong index)
    {
        _log.TruncateFrom(index);
        _persistedIndex = Math.Min(_persistedIndex, index - 1);
    }

    private void OnHeartbeat(Message.Heartbeat heartbeat)
    {
        var commit = heartbeat.Commit;
        if (commit.Index > CommitIndex)
        {
            // The leader names only entries that this member has acknowledged as being on its disk.
            if (!_log.Has(commit))
            {
                throw new RaftException(
                    $"entry {commit.Index} of term {commit.Term} was acknowledged by this member and is not in its log, "
                    + $"which ends at {_log.Last.Index}: its disk has lost the entry; "
                    + "check that disk, and start the member again, which then gets the entries from the others")
                {
                    Loss = new(Term, heartbeat.From, commit.Index),
                };
            }

            CommitIndex = commit.Index;
        }

        Send(new Message.AnswerHeartbeat(Id, heartbeat.From, Term, heartbeat.ReadRound));
    }

    private void OnInstallSnapshot(Message.InstallSnapshot install)
    {
        if (Contradicts(install))
        {
            Diverge();
            return;
        }

        var snapshot = install.Snapshot;
        if (snapshot.Index > CommitIndex)
        {
            CommitIndex = snapshot.Index;
            if (!_log.Has(snapshot.Position))
            {
                _log.Reset(snapshot.Position, install.Terms);
                _persistedIndex = snapshot.Index;
                _unpersistedSnapshot = snapshot;
            }
        }

        AcceptCommitted(install.From, snapshot.Index);
    }

    private void OnAnswerAppend(Message.AnswerAppend answer)
    {
        if (PeerOf(answer.From) is not { } peer || answer.Index > _log.Last.Index)
        {
            return;
        }

        peer.IsActive = true;
        if (answer.IsRejected)
        {
            peer.OnRejected(answer.Index, _log.LastPossibleMatch(answer.Hint.Index, answer.Hint.Term).Index);
        }
        else if (peer.OnAccepted(answer.Index, _log.Start.Index + 1))
        {
            CommitByCounting();
            FinishTransfer(peer);
        }
    }

    private void OnAnswerHeartbeat(Message.AnswerHeartbeat answer)
    {
        if (PeerOf(answer.From) is { } peer)
        {
            peer.IsActive = true;
            peer.OnHeartbeatAnswered(_log.Last.Index, _config);
            peer.ReadRound = Math.Max(peer.ReadRound, answer.ReadRound);
            ConfirmReads();
        }
    }

    /// <summary>
    /// Commits the entries that a quorum of voters has on disk. The leader's own disk counts like any other. Only an entry of the leader's own term is
    /// committed by counting. Earlier entries are committed together with it (Raft §5.4.2).
    /// </summary>
    private void CommitByCounting()
    {
        Span<ulong> matches = stackalloc ulong[Members.Voters.Length];
        int count = 0;
        foreach (var voter in Members.Voters)
        {
            matches[count++] = voter == Id ? _persistedIndex : PeerOf(voter)?.Match ?? 0;
        }

        matches.Sort();
        ulong index = matches[count - Members.Quorum];
        if (index > CommitIndex && _log.TermAt(index) == Term)
        {
            for (ulong committed = CommitIndex + 1; committed <= index; committed++)
            {
                _uncommittedBytes -= _log[committed].Size;
            }

            CommitIndex = index;
        }
    }
}
