using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Consensus;

/// <summary>
/// The linearizable reads in progress. They are collected, and the leader is asked about all of them under one id. It confirms them at a raft index, and they
/// complete when this member has applied that index. If the question is lost with a leader, it is repeated under a new id, because reading twice does no harm.
/// Only the loop uses it.
/// </summary>
internal sealed class PendingReads(ulong firstId)
{
    private readonly List<Input.Read> _new = [];
    private readonly Dictionary<ulong, (List<Input.Read> Reads, long AskedAt)> _asked = [];
    private readonly List<(ulong Index, List<Input.Read> Reads)> _confirmed = [];
    private ulong _nextId = firstId;

    /// <summary>The index that this member must apply for the read that the leader confirmed last. 0 if no confirmed read waits.</summary>
    public ulong AwaitedIndex => _confirmed.Count > 0 ? _confirmed[^1].Index : 0;

    public void Add(Input.Read read) => _new.Add(read);

    /// <summary>Asks the leader about all collected reads. They stay collected while no leader is known.</summary>
    public void Ask(RaftNode node, long timestamp)
    {
        if (_new.Count > 0 && node.ReadIndex(_nextId))
        {
            _asked.Add(_nextId++, ([.. _new], timestamp));
            _new.Clear();
        }
    }

    public void OnConfirmed(ReadState confirmed)
    {
        if (_asked.Remove(confirmed.RequestId, out var asked))
        {
            _confirmed.Add((confirmed.Index, asked.Reads));
        }
    }

    public void OnApplied(ulong index)
    {
        for (int i = _confirmed.Count - 1; i >= 0; i--)
        {
            if (_confirmed[i].Index <= index)
            {
                foreach (var read in _confirmed[i].Reads)
                {
                    read.Waiting.TrySetResult(true);
                }

                _confirmed.RemoveAt(i);
            }
        }
    }

    /// <summary>Collects the reads again that were asked before <paramref name="askedBefore"/> and not confirmed. Forgets reads that have timed out.</summary>
    public void Sweep(long askedBefore, long timestamp)
    {
        foreach (var (id, (reads, _)) in _asked.Where(entry => entry.Value.AskedAt < askedBefore).ToArray())
        {
            _asked.Remove(id);
            _new.AddRange(reads);
        }

        _new.RemoveAll(read => read.DeadlineTimestamp < timestamp);
    }

    public void FailAll(Exception cause)
    {
        foreach (var read in _new.Concat(_asked.Values.SelectMany(asked => asked.Reads)).Concat(_confirmed.SelectMany(confirmed => confirmed.Reads)))
        {
            read.Waiting.TrySetException(cause);
        }
    }
}
