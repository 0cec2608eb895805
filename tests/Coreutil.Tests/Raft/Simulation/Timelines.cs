using Coreutil.Raft;

namespace Coreutil.Tests.Raft.Simulation;

/// <summary>
/// The checks that still hold after most disks have gone back in time. The log is then a tree: each term branches off an earlier entry.
/// Clients may lose writes with the disks, but they must never get two answers, and no member may drop what it has committed.
/// </summary>
internal sealed class Timelines
{
    private readonly Dictionary<ulong, LogPosition> _roots = new() { [1] = default };
    private readonly HashSet<ulong> _termsSinceRestore = [];

    public bool IsRestored { get; set; }

    /// <summary>The last entry that a leader has committed who was elected after the restore.</summary>
    public LogPosition Truth { get; private set; }

    /// <summary>The log of a new leader ends with the first entry of its term.</summary>
    public void OnLeader(RaftNode node)
    {
        ulong before = node.LastEntry.Index - 1;
        if (IsRestored && _roots.ContainsKey(node.Term))
        {
            throw new SimulationFailure("one truth", $"{node.Id} leads in the forgotten term {node.Term}");
        }

        _roots[node.Term] = new(node.TermAt(before) ?? 0, before);
        if (IsRestored)
        {
            _termsSinceRestore.Add(node.Term);
        }
    }

    public void OnCommit(RaftNode node, LogPosition before, LogPosition now)
    {
        if (!IsRestored)
        {
            return;
        }

        if (!Leads(before, to: now))
        {
            throw new SimulationFailure("one truth", $"{node.Id} has dropped its committed entry {Show(before)} for {Show(now)}");
        }

        if (node.Role == RaftRole.Leader && now.Term == node.Term && _termsSinceRestore.Contains(node.Term) && Leads(Truth, to: now))
        {
            Truth = now;
        }
    }

    /// <param name="truth">The value of <see cref="Truth"/> when the client asked.</param>
    public void OnRead(NodeId member, LogPosition truth, LogPosition applied)
    {
        if (!Leads(truth, to: applied))
        {
            throw new SimulationFailure("one truth", $"{member} answers a read from {Show(applied)}, although {Show(truth)} is committed");
        }
    }

    /// <summary>True if a log that has the second entry has the first one too.</summary>
    public bool Leads(LogPosition from, LogPosition to)
    {
        while (to.Term > from.Term)
        {
            to = _roots[to.Term];
        }

        return to.Term == from.Term && to.Index >= from.Index;
    }

    private static string Show(LogPosition position) => $"{position.Index}/{position.Term}";
}
