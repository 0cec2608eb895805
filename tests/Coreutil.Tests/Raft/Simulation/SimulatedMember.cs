using Coreutil.Raft;

namespace Coreutil.Tests.Raft.Simulation;

/// <summary>
/// One member: a RaftNode with the loop that README.md of Coreutil.Raft requires, and the planted mistakes. The disk writes while messages are processed.
/// </summary>
internal sealed class SimulatedMember
{
    private readonly World _world;
    private MistakenWire _wire;
    private SnapshotLine? _snapshots;
    private (RecordDisk Disk, TermHistory Terms)? _image;
    private TermHistory _savedTerms = TermHistory.Empty;
    private readonly Dictionary<ulong, Read> _reads = [];
    private readonly List<(ulong Index, Read Read)> _confirmedReads = [];
    private readonly Dictionary<long, (RegisterOperation Operation, ulong Term)> _proposals = [];
    private readonly Dictionary<ulong, RegisterSnapshot> _arrived = [];
    private RegisterMap _registers = new(RegisterSnapshot.Empty);
    private RegisterSnapshot? _beingSaved;
    private Ready? _underWay;
    private bool _isAdvancedEarly;
    private int _appliedMeanwhile;
    private byte[] _lastPayload = [];
    private RaftRole _seenRole;
    private ulong _seenTerm;
    private LogPosition _seenCommit;
    private LogPosition _applied;
    private ulong _appliedTerm;
    private ulong _durableTerm;

    public SimulatedMember(World world, NodeId id, IMemberDisk disk)
    {
        _world = world;
        Id = id;
        Disk = disk;
        _wire = new MistakenWire(this, world.Mistake, []);
    }

    public NodeId Id { get; }

    public IMemberDisk Disk { get; private set; }

    /// <summary>Null while the process is down.</summary>
    public RaftNode? Node { get; private set; }

    /// <summary>The number of starts. Events for an earlier process are ignored.</summary>
    public int Life { get; private set; }

    public int TickLength { get; set; } = World.Tick;

    public int SlowDisk { get; set; } = 1;

    public long PausedUntil { get; set; }

    public long HasNoRoomUntil { get; set; }

    public bool HasImage => _image is not null;

    /// <summary>The life that began with the restore of the image. Messages of earlier ones are lost.</summary>
    public int RestoredLife { get; private set; }

    /// <summary>It outlasts a crash.</summary>
    public bool HasDiverged { get; private set; }

    public LogPosition Committed => _seenCommit;

    /// <summary>The member stays down, because it was removed or keeps noticing that its disk has lost acknowledged data.</summary>
    public bool IsRetired { get; set; }

    public bool HasLied { get; set; }

    /// <summary>The record of a loss that the member has noticed. It outlasts a crash.</summary>
    public LogLoss? Loss { get; set; }

    public RegisterMap Registers => _registers;

    public void Start()
    {
        var content = Disk.Recover();
        _wire = new MistakenWire(this, _world.Mistake, content.Entries);
        _isAdvancedEarly = false;
        _appliedMeanwhile = 0;
        _registers = new RegisterMap(content.Snapshot);
        var loss = _world.Mistake == Mistake.ForgetTheLoss ? null : Loss;
        var start = content.Snapshot.Metadata;
        var terms = _world.Mistake == Mistake.ForgetTheTermsOfASnapshot ? TermHistory.Empty : _savedTerms;
        Node = new RaftNode(_world.ConfigOf(Id), _world.Random, content.State, start, content.Entries, loss, terms, HasDiverged);
        _snapshots = new(_world, this);
        (_seenRole, _seenTerm, _seenCommit, _applied) = (RaftRole.Follower, Node.Term, start.Position, start.Position);
        (_appliedTerm, _durableTerm) = (0, Node.Term);
        _world.Trace($"{Id} starts: term {Node.Term}, commit {Node.CommitIndex}, snapshot {content.Snapshot.Metadata.Index}, last {Node.LastEntry.Index}, members [{Node.Members}]");
        _world.At(TickLength, new Event.Tick(Id, Life));
        Turn();
    }

    /// <summary>Simulates a power failure.</summary>
    public void Crash()
    {
        _world.Trace($"{Id} crashes");
        End();
        Disk.Crash(_world.Random);
    }

    /// <summary>Simulates the end of the process only.</summary>
    public void Kill()
    {
        _world.Trace($"{Id} is killed");
        End();
        Disk.Kill();
    }

    public void TakeImage() => _image = Disk is RecordDisk disk ? (disk.Copy(), _savedTerms) : null;

    public void RestoreImage()
    {
        _world.Trace($"{Id} goes back to its image");
        End();
        (Disk, _savedTerms) = _image!.Value;
        (HasLied, RestoredLife) = (true, Life);
    }

    public void OnTick()
    {
        Node!.Tick();
        _world.At(TickLength, new Event.Tick(Id, Life));
        Turn();
    }

    public void OnMessage(Message message, RegisterSnapshot? content)
    {
        if (content is not null)
        {
            _arrived[content.Metadata.Index] = content;
        }

        if (message is Message.InstallSnapshot install && _world.Mistake == Mistake.ForgetTheTermsOfASnapshot)
        {
            message = install with { Terms = TermHistory.Empty };
        }

        Node!.Step(_wire.Received(message));
        Turn();
    }

    public void OnSnapshotReported(NodeId to, bool isDelivered)
    {
        Node!.ReportSnapshot(to, isDelivered);
        Turn();
    }

    public void TransferLeadership(NodeId to)
    {
        Node!.TransferLeadership(to);
        Turn();
    }

    public void ProposeChange(MembershipChange change)
    {
        Node!.ProposeMembership(change);
        Turn();
    }

    public bool Request(RegisterOperation operation)
    {
        if (operation.Action == RegisterAction.Read)
        {
            if (_world.Mistake == Mistake.ReadWithoutQuorum && Node!.Role == RaftRole.Leader)
            {
                _world.Answer(operation with { Seen = _registers.Read(operation) });
                return true;
            }

            ulong request = _world.NextReadId();
            if (!Node!.ReadIndex(request))
            {
                return false;
            }

            _reads.Add(request, new(operation, _world.Timelines.Truth));
        }
        else
        {
            byte[] payload = operation.Encode();
            if (!Propose(operation, payload))
            {
                return false;
            }

            if (_world.Mistake == Mistake.ProposeTwice && _lastPayload.Length > 0)
            {
                Node!.Propose(_lastPayload);
            }

            _lastPayload = payload;
        }

        Turn();
        return true;
    }

    public void OnSynced()
    {
        Disk.Sync();
        var done = _underWay!;
        _underWay = null;
        _durableTerm = done.HardState?.Term ?? _durableTerm;
        Finish(done);
        Turn();
    }

    /// <summary>Called when a snapshot of the member's own state is on the disk.</summary>
    public void OnSaved()
    {
        var saved = _beingSaved!;
        _beingSaved = null;
        if (saved.Metadata.Index <= Disk.Snapshot.Metadata.Index)
        {
            return;
        }

        if (_world.Mistake == Mistake.ApplyDuringSnapshot)
        {
            saved = _registers.Snapshot(saved.Metadata);
        }

        Disk.Save(saved);
        Node!.Compact(saved.Metadata);
        Turn();
    }

    /// <summary>Does all due work, as long as the disk is idle.</summary>
    public void Turn()
    {
        Observe();
        while (_underWay is null && Node is not null)
        {
            var ready = Node.TakeReady();
            // A single voter leads before its term is on the disk. A crash undoes the term and its entries, but no other member has seen them.
            if (Node.Role != RaftRole.Leader || Node.Term == _durableTerm)
            {
                _world.Invariants.OnEntries(Node, ready.Entries);
            }

            Observe();
            if (ready.IsEmpty)
            {
                return;
            }

            Send(ready.MessagesBeforePersist);
            if (ready.MustPersist)
            {
                Persist(ready);
            }
            else
            {
                Finish(ready);
            }
        }
    }

    private bool Propose(RegisterOperation operation, byte[] payload)
    {
        if (Node!.Propose(payload) is not (ProposalStatus.Appended or ProposalStatus.Forwarded))
        {
            return false;
        }

        _proposals.Add(operation.Id, (operation, Node.Term));
        return true;
    }

    /// <summary>A log entry of a later term has arrived. Proposals of earlier terms that are not in the log can no longer get into it.</summary>
    private void RepeatProposalsBefore(ulong term)
    {
        foreach (var (operation, _) in _proposals.Values.Where(open => open.Term < term).ToArray())
        {
            _proposals.Remove(operation.Id);
            Propose(operation, operation.Encode());
        }
    }

    private void End()
    {
        Node = null;
        Life++;
        _underWay = null;
        _beingSaved = null;
        _reads.Clear();
        _confirmedReads.Clear();
        _proposals.Clear();
        _arrived.Clear();
    }

    private void Persist(Ready ready)
    {
        _savedTerms = ready.Snapshot is null ? _savedTerms : Node!.CommittedTerms;
        Disk.Write(new DiskBatch(ready.Snapshot is { } installed ? _arrived[installed.Index] : null, ready.HardState, ready.Entries));
        if (_world.Mistake == Mistake.AnswerBeforePersist)
        {
            Send(ready.MessagesAfterPersist);
        }

        if (_world.Mistake == Mistake.None)
        {
            Apply(ready.Committed.Take(ready.CommittedOnDisk));
            AnswerReads(ready);
            _appliedMeanwhile = ready.CommittedOnDisk;
        }

        int delay = 1 + _world.Random.Next(1 + (_world.Plan.SyncDelay * SlowDisk));
        _world.At(delay, new Event.Synced(Id, Life));
        if (ready.Snapshot is not null)
        {
            _world.OnInstall(this, delay);
        }

        _underWay = ready;
        if (_world.Mistake == Mistake.CountOwnDiskBeforeSync && Node!.Role == RaftRole.Leader)
        {
            Apply(_wire.ToApply(ready));
            Node.Advance(ready);
            _isAdvancedEarly = true;
            Observe();
        }
    }

    private void Finish(Ready ready)
    {
        if (_world.Mistake != Mistake.AnswerBeforePersist || !ready.MustPersist)
        {
            Send(ready.MessagesAfterPersist);
        }

        if (ready.Snapshot is { } installed)
        {
            _registers = new RegisterMap(_arrived[installed.Index]);
            _applied = installed.Position;
            if (_world.Mistake != Mistake.RepeatWhatASnapshotMayHold)
            {
                _proposals.Clear();
            }

            foreach (ulong index in _arrived.Keys.Where(index => index <= installed.Index).ToArray())
            {
                _arrived.Remove(index);
            }

            _world.Invariants.OnState(Id, installed.Index, _registers.Hash);
            _world.Trace($"{Id} installs the snapshot at {installed.Index}, members [{installed.Members}]");
        }

        // Entries committed until now were counted by the previous members.
        Observe();
        if (!_isAdvancedEarly)
        {
            Apply(_wire.ToApply(ready).Skip(_appliedMeanwhile));
            Node!.Advance(ready);
            bool mayHaveRegained = _world.Mistake != Mistake.ForgetTheLoss || Node.CommitIndex >= Loss?.Index;
            Loss = Node.Loss is null && mayHaveRegained ? null : Loss;
        }

        _isAdvancedEarly = false;
        _appliedMeanwhile = 0;

        AnswerReads(ready);
        Observe();
        TakeSnapshot();
    }

    private void Apply(IEnumerable<Entry> entries)
    {
        foreach (var entry in entries)
        {
            if (entry.Term > _appliedTerm)
            {
                _appliedTerm = entry.Term;
                RepeatProposalsBefore(entry.Term);
            }

            var operation = _registers.Apply(entry);
            _applied = entry.Position;
            _world.Invariants.OnApply(Id, entry, _registers.Hash);
            if (operation is not null && _proposals.Remove(operation.Id))
            {
                _world.Answer(operation);
            }

            if (entry.Kind == EntryKind.MembershipChange)
            {
                var change = MembershipChange.Decode(entry.Payload);
                var members = Node!.ApplyMembershipChange(change);
                _world.Trace($"{Id} applies {change.Kind} {change.Member} (entry {entry.Index}): [{members}]");
            }
        }
    }

    private void AnswerReads(Ready ready)
    {
        foreach (var read in ready.Reads)
        {
            if (_reads.Remove(read.RequestId, out var waiting))
            {
                _confirmedReads.Add((_world.Mistake == Mistake.ReadBeforeApplied ? 0 : read.Index, waiting));
            }
        }

        for (int at = _confirmedReads.Count - 1; at >= 0; at--)
        {
            var (index, (operation, truth)) = _confirmedReads[at];
            if (index <= _registers.AppliedIndex)
            {
                _confirmedReads.RemoveAt(at);
                _world.Timelines.OnRead(Id, truth, _applied);
                _world.Answer(operation with { Seen = _registers.Read(operation) });
            }
        }
    }

    private void TakeSnapshot()
    {
        int every = _world.Plan.SnapshotEvery;
        if (_world.Trims && _beingSaved is null)
        {
            Node!.Trim();
        }

        bool isDue = Node!.NeedsSnapshot || (every > 0 && _registers.AppliedIndex >= Disk.Snapshot.Metadata.Index + (ulong)every);
        if (isDue && _beingSaved is null && Node.AppliedIndex == _registers.AppliedIndex)
        {
            var applied = Node.Applied;
            if (_world.Mistake == Mistake.SnapshotForgetsTheMembers)
            {
                applied = applied with { Members = _world.FirstMembers };
            }

            _savedTerms = Node.CommittedTerms;
            _beingSaved = _registers.Snapshot(applied);
            _world.At(_world.Random.Next(2 * World.Tick), new Event.Saved(Id, Life));
        }
    }

    private void Send(IEnumerable<Message> messages)
    {
        foreach (var message in messages)
        {
            var sent = _wire.Sent(message);
            if (sent is Message.InstallSnapshot install)
            {
                _snapshots!.Send(install);
                continue;
            }

            if (sent is Message.RequestVote or Message.AnswerVote { IsGranted: true })
            {
                CheckCandidate(sent is Message.RequestVote ? this : _world.Member(sent.To));
            }

            if (sent is Message.AnswerVote vote)
            {
                _world.Invariants.OnVote(vote);
            }

            _world.Send(sent, content: null);
        }
    }

    /// <summary>This member supports the candidate, which must then have what this one has lost.</summary>
    private void CheckCandidate(SimulatedMember candidate)
    {
        if (!_world.Timelines.IsRestored && candidate.Node?.LastEntry.Index < Loss?.Index)
        {
            throw new SimulationFailure("lost entries", $"{Id} supports {candidate.Id}, which lacks the lost entry {Loss.Index}");
        }
    }

    private void Observe()
    {
        var node = Node!;
        if (node.Role != _seenRole || node.Term != _seenTerm)
        {
            _world.Trace($"{Id} is {node.Role} in term {node.Term}{(node.Role == RaftRole.Leader ? $" with last entry {node.LastEntry.Index}" : "")}");
            (_seenRole, _seenTerm) = (node.Role, node.Term);
            if (node.Role == RaftRole.Leader)
            {
                _world.Timelines.OnLeader(node);
                _world.Invariants.OnLeader(node);
                _world.OnLeader(this);
            }
        }

        if (node.HasDiverged && !HasDiverged)
        {
            _world.Trace($"{Id} has diverged");
            HasDiverged = _world.Timelines.IsRestored ? true : throw new SimulationFailure("one truth", $"{Id} stops without a cause");
        }

        if (node.CommitIndex < _seenCommit.Index)
        {
            throw new SimulationFailure("commit", $"{Id} went back from {_seenCommit.Index} to {node.CommitIndex}");
        }

        if (node.CommitIndex > _seenCommit.Index)
        {
            _world.Trace($"{Id} commits {node.CommitIndex}");
            var committed = new LogPosition(node.TermAt(node.CommitIndex) ?? 0, node.CommitIndex);
            _world.Invariants.OnCommit(node, _seenCommit.Index);
            _world.Timelines.OnCommit(node, _seenCommit, committed);
            _seenCommit = committed;
        }
    }

    /// <param name="Truth">The value of <see cref="Timelines.Truth"/> when the client asked.</param>
    private sealed record Read(RegisterOperation Operation, LogPosition Truth);
}
