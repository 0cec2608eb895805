using Coreutil.Core.Tasks;

namespace Coreutil.Etcd.Client.Failover;

/// <summary>
/// Checks with a quorum read that the current endpoint is up to date, and leaves the endpoint if it does not answer. A member answers such
/// a read only when it has applied everything that the cluster has acknowledged. All watches of a client share one check.
/// </summary>
internal sealed class EndpointCheck(IKeysApi keys, EndpointChoice endpoints, TimeSpan limit, TimeProvider time, Action<string>? onSilence)
{
    // A client that writes twice within the limit needs no check. After the interval there is time to pass two stuck members.
    private const double IntervalShare = 0.6;
    private const double PatienceShare = 0.15;
    private static readonly TimeSpan _shortestPatience = TimeSpan.FromSeconds(1);

    /// <summary>Limits how often a watch changes its member, for example if every member refuses it.</summary>
    private static readonly TimeSpan _pauseAfterFailure = TimeSpan.FromMilliseconds(100);

    private readonly TimeSpan _interval = limit * IntervalShare;
    private readonly TimeSpan _patience = limit * PatienceShare > _shortestPatience ? limit * PatienceShare : _shortestPatience;
    private readonly Turns _turns = new();
    private volatile Confirmation _last = new(endpoints.Current, time.GetTimestamp());

    /// <summary>Notes the answer to a request that began at this endpoint.</summary>
    public void OnConfirmed(ChosenEndpoint endpoint)
    {
        if (endpoint == endpoints.Current)
        {
            _last = new(endpoint, time.GetTimestamp());
        }
    }

    /// <summary>Waits until the endpoint of a watch needs a check, and returns when this or another endpoint has passed it.</summary>
    public async Task<PassedCheck> RunWhenDueAsync(ChosenEndpoint endpoint, WatchedKey key, CancellationToken cancel)
    {
        for (; ; )
        {
            await Waiting.AnyAsync(time, TimeUntilDue(endpoint), cancel, endpoint.Left);
            if (endpoint.Left.IsCompleted)
            {
                await Task.Delay(_pauseAfterFailure, time, cancel);
                return await RunAsync(key, cancel);
            }

            using var turn = await _turns.TakeAsync(cancel);
            if (TimeUntilDue(endpoint) == TimeSpan.Zero)
            {
                return await RunAsync(key, cancel);
            }
        }
    }

    private TimeSpan TimeUntilDue(ChosenEndpoint endpoint)
    {
        var last = _last;
        var left = _interval - time.GetElapsedTime(last.Stamp);
        return last.Endpoint == endpoint && left > TimeSpan.Zero ? left : TimeSpan.Zero;
    }

    private async Task<PassedCheck> RunAsync(WatchedKey key, CancellationToken cancel)
    {
        for (bool isOutage = false; ; isOutage = true)
        {
            try
            {
                return new(await AskEachAsync(key, cancel), isOutage);
            }
            catch (EtcdUnavailableException unanswered)
            {
                if (!isOutage)
                {
                    string causes = string.Join("; ", unanswered.Errors.Distinct());
                    onSilence?.Invoke($"the watch of {key.Name} is waiting for an etcd member that is up to date: {causes}");
                }
            }

            await Task.Delay(_patience, time, cancel);
        }
    }

    /// <summary>The check has its own time limit, because that of the client may be too short for a busy member, or endless.</summary>
    private async Task<ulong> AskEachAsync(WatchedKey key, CancellationToken cancel)
    {
        for (int attempt = 0; attempt < endpoints.Count; attempt++)
        {
            var endpoint = endpoints.Current;
            using var deadline = new Deadline(_patience, time, cancel);
            try
            {
                ulong index = await key.ReadIndexAsync(keys, new(IsQuorum: true, Patience: _patience * 2), deadline.Token);
                OnConfirmed(endpoint);
                return index;
            }
            catch (OperationCanceledException) when (!cancel.IsCancellationRequested)
            {
                endpoints.Leave(endpoint.Number);
            }
        }

        throw new EtcdUnavailableException([FormattableString.Invariant($"no endpoint answers within {_patience.TotalSeconds:0.#} s")]);
    }

    private sealed record Confirmation(ChosenEndpoint Endpoint, long Stamp);
}

/// <param name="Index">The index of the store. 0 if the member did not tell it.</param>
/// <param name="FollowsOutage">No endpoint passed the check at first.</param>
internal readonly record struct PassedCheck(ulong Index, bool FollowsOutage);
