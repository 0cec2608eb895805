using Coreutil.Raft;

namespace Coreutil.Tests.Raft.Simulation;

/// <summary>
/// The properties of Raft figure 3, and the rule that acknowledged entries are on the disks of a majority. They are checked at every step against all earlier
/// steps. After a restore of most disks only log matching remains, and <see cref="Timelines"/> takes over.
/// </summary>
internal sealed class Invariants(World world)
{
    private readonly Dictionary<ulong, NodeId> _leaders = [];
    private readonly Dictionary<(NodeId Voter, ulong Term), NodeId> _votes = [];
    private readonly Dictionary<LogPosition, (Entry Entry, ulong PreviousTerm)> _entries = [];
    private readonly List<(ulong Term, ulong CommittedInTerm)> _committed = [(0, 0)];
    private readonly List<(Entry? Entry, ulong Hash)> _applied = [(null, 0)];
    private readonly HashSet<long> _done = [];

    public ulong CommittedIndex => (ulong)_committed.Count - 1;

    /// <summary>Raft §5.2: a term has at most one leader. §5.4: this leader has all entries that were committed in earlier terms.</summary>
    public void OnLeader(RaftNode node)
    {
        if (world.Timelines.IsRestored)
        {
            return;
        }

        if (!_leaders.TryAdd(node.Term, node.Id) && _leaders[node.Term] != node.Id)
        {
            throw new SimulationFailure("election safety", $"{_leaders[node.Term]} and {node.Id} lead in term {node.Term}");
        }

        for (int index = _committed.Count - 1; index > 0 && (ulong)index > node.CompactedIndex; index--)
        {
            var (term, committedInTerm) = _committed[index];
            if (committedInTerm < node.Term && node.TermAt((ulong)index) != term)
            {
                throw new SimulationFailure(
                    "leader completeness",
                    $"{node.Id} leads in term {node.Term} without entry {index} of term {term}, which was committed in term {committedInTerm}; it has {node.TermAt((ulong)index)?.ToString() ?? "none"}");
            }
        }
    }

    /// <summary>Raft §5.2: a member votes for one candidate in a term.</summary>
    public void OnVote(Message.AnswerVote answer)
    {
        if (world.Timelines.IsRestored)
        {
            return;
        }

        if (answer is { IsGranted: true, IsPreVote: false } && !_votes.TryAdd((answer.From, answer.Term), answer.To) && _votes[(answer.From, answer.Term)] != answer.To)
        {
            throw new SimulationFailure("election safety", $"{answer.From} votes in term {answer.Term} for {_votes[(answer.From, answer.Term)]} and {answer.To}");
        }
    }

    /// <summary>
    /// Raft §5.3: entries with the same index and term are equal on all members, and so are the entries before them. The check uses induction.
    /// </summary>
    public void OnEntries(RaftNode node, IEnumerable<Entry> entries)
    {
        foreach (var entry in entries)
        {
            if (node.TermAt(entry.Index - 1) is not { } previousTerm || node.TermAt(entry.Index) != entry.Term)
            {
                continue;
            }

            if (!_entries.TryAdd(entry.Position, (entry, previousTerm)))
            {
                var (other, otherPreviousTerm) = _entries[entry.Position];
                if (otherPreviousTerm != previousTerm || !IsSame(entry, other))
                {
                    throw new SimulationFailure(
                        "log matching", $"{node.Id} has entry {entry.Index} of term {entry.Term} after one of term {previousTerm}, another after one of term {otherPreviousTerm}, or with another payload");
                }
            }
        }
    }

    /// <summary>
    /// Raft §5.3, §5.4.3: a committed entry never changes, and is on the disks of a majority. Only the first commit of an entry is checked. A later leader may
    /// belong to a smaller cluster, from which a disk that counted has been removed.
    /// </summary>
    public void OnCommit(RaftNode node, ulong before)
    {
        if (world.Timelines.IsRestored)
        {
            return;
        }

        bool isFirst = false;
        for (ulong index = before + 1; index <= node.CommitIndex; index++)
        {
            if (node.TermAt(index) is not { } term)
            {
                continue;
            }

            if (index == (ulong)_committed.Count)
            {
                _committed.Add((term, node.Term));
                isFirst = true;
            }
            else if (index < (ulong)_committed.Count && _committed[(int)index].Term != term)
            {
                throw new SimulationFailure("state machine safety", $"{node.Id} commits entry {index} of term {term}; it was committed in term {_committed[(int)index].Term} before");
            }
        }

        if (isFirst && node.Role == RaftRole.Leader && node.TermAt(node.CommitIndex) is { } commitTerm)
        {
            var position = new LogPosition(commitTerm, node.CommitIndex);
            int durable = node.Members.Voters.Count(voter => world.IsDurable(voter, position));
            if (durable < node.Members.Quorum)
            {
                throw new SimulationFailure(
                    "acknowledged means durable", $"leader {node.Id} commits entry {position.Index} of term {commitTerm}, which is on {durable} of the {node.Members.Voters.Length} disks of [{node.Members}]");
            }
        }
    }

    /// <summary>Raft §5.4.3: all members apply the same entry at an index, and reach the same state by it.</summary>
    public void OnApply(NodeId member, Entry entry, ulong hash)
    {
        if (world.Timelines.IsRestored)
        {
            return;
        }

        if (entry.Index == (ulong)_applied.Count)
        {
            _applied.Add((entry, hash));
            if (entry.Kind == EntryKind.Command && !_done.Add(RegisterOperation.Decode(entry.Payload.Span).Id))
            {
                throw new SimulationFailure("at most once", $"{member} applies an operation again, as entry {entry.Index}");
            }
        }
        else if (entry.Index > (ulong)_applied.Count)
        {
            throw new SimulationFailure("state machine safety", $"{member} applies entry {entry.Index} before anybody applied {_applied.Count}");
        }
        else if (_applied[(int)entry.Index].Entry is { } first && !IsSame(first, entry))
        {
            throw new SimulationFailure("state machine safety", $"{member} applies entry {entry.Index} of term {entry.Term}, another applied one of term {first.Term}");
        }

        OnState(member, entry.Index, hash);
    }

    /// <summary>Compares the state of a member after it has applied an entry or installed a snapshot.</summary>
    public void OnState(NodeId member, ulong index, ulong hash)
    {
        if (!world.Timelines.IsRestored && (index >= (ulong)_applied.Count || _applied[(int)index].Hash != hash))
        {
            throw new SimulationFailure("state machine safety", $"{member} has another state at index {index} than the others");
        }
    }

    private static bool IsSame(Entry one, Entry other) =>
        ReferenceEquals(one, other) || (one.Position == other.Position && one.Kind == other.Kind && one.Payload.Span.SequenceEqual(other.Payload.Span));
}
