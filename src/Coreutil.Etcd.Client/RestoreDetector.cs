namespace Coreutil.Etcd.Client;

/// <summary>
/// Notices from the answers of a store that it was restored or replaced: the cluster has another ID, or its index has gone back. An index
/// from before that means nothing in the new store, so a watch would wait in silence or skip changes.
/// </summary>
internal sealed class RestoreDetector
{
    private readonly Lock _lock = new();
    private Known _known = new(new(), ClusterId: "", Index: 0);

    /// <inheritdoc cref="IKeysApi.Replaced"/>
    public CancellationToken Replaced => Now.Replaced.Token;

    /// <summary>What is known when a request begins.</summary>
    public Known Now => Volatile.Read(ref _known);

    /// <param name="before">The value of <see cref="Now"/> before the request.</param>
    /// <param name="clusterId">Empty if the answer does not tell it.</param>
    /// <param name="index">0 if the answer does not tell it.</param>
    /// <param name="isLinearizable">
    /// The answer includes all that was acknowledged before the request. Any other answer may come from a member that is only behind.
    /// </param>
    public void OnAnswer(Known before, string clusterId, ulong index, bool isLinearizable)
    {
        lock (_lock)
        {
            var known = _known;
            if (before.Replaced != known.Replaced)
            {
                // The answer may still be from the old store.
                return;
            }

            bool isOtherCluster = clusterId.Length > 0 && known.ClusterId.Length > 0 && clusterId != known.ClusterId;
            bool hasGoneBack = isLinearizable && index > 0 && index < before.Index;
            if (isOtherCluster || hasGoneBack)
            {
                _known = new(new(), clusterId, index);

                // The token changes at once, and its callbacks run outside the lock.
                _ = known.Replaced.CancelAsync();
                return;
            }

            _known = new(known.Replaced, clusterId.Length > 0 ? clusterId : known.ClusterId, Math.Max(index, known.Index));
        }
    }

    /// <param name="Index">The highest index that an answer of this store has shown.</param>
    internal sealed record Known(CancellationTokenSource Replaced, string ClusterId, ulong Index);
}
