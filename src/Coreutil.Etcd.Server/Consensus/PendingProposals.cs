namespace Coreutil.Etcd.Server.Consensus;

/// <summary>
/// The requests that wait until their entry is applied, with the term in which they were proposed. The key is the id inside the entry. Only the loop uses it.
/// </summary>
internal sealed class PendingProposals
{
    /// <summary>Replaces the term when this member cannot know whether the entry was applied.</summary>
    private const ulong Unknown = ulong.MaxValue;

    private readonly Dictionary<ulong, (Input.Propose Proposal, ulong Term)> _waiting = [];

    public int Count => _waiting.Count;

    public void Add(Input.Propose proposal, ulong term) => _waiting.Add(proposal.Id, (proposal, term));

    /// <summary>Gives the result to the waiting request. No request waits for entries from before a restart.</summary>
    public void Complete(ulong id, ProposalResult result)
    {
        if (_waiting.Remove(id, out var waiting))
        {
            waiting.Proposal.Waiting.TrySetResult(result);
        }
    }

    /// <summary>Takes back a request that could not be sent in this term. Null if it has been proposed again in a later term.</summary>
    public Input.Propose? Take(ulong id, ulong term) =>
        _waiting.TryGetValue(id, out var waiting) && waiting.Term == term && _waiting.Remove(id) ? waiting.Proposal : null;

    /// <summary>
    /// Takes back the requests that were proposed before <paramref name="term"/>. The caller is about to apply the first entry of this term. The requests are
    /// then in no log: a request is appended in its own term or never, and the terms in a log never fall.
    /// </summary>
    public Input.Propose[] TakeBefore(ulong term)
    {
        Input.Propose[] lost = [.. _waiting.Values.Where(waiting => waiting.Term < term).Select(waiting => waiting.Proposal)];
        foreach (var proposal in lost)
        {
            _waiting.Remove(proposal.Id);
        }

        return lost;
    }

    /// <summary>Called after a snapshot has replaced entries. It may contain the effect of any waiting request.</summary>
    public void OnEntriesSkipped()
    {
        foreach (ulong id in _waiting.Keys.ToArray())
        {
            _waiting[id] = (_waiting[id].Proposal, Unknown);
        }
    }

    /// <summary>Forgets requests that have timed out, because their entry may never be applied.</summary>
    public void DropExpired(long timestamp)
    {
        foreach (var (id, _) in _waiting.Where(entry => entry.Value.Proposal.DeadlineTimestamp < timestamp).ToArray())
        {
            _waiting.Remove(id);
        }
    }

    public void FailAll(Exception cause)
    {
        foreach (var (proposal, _) in _waiting.Values)
        {
            proposal.Waiting.TrySetException(cause);
        }

        _waiting.Clear();
    }
}
