using Coreutil.Core.Tasks;

namespace Coreutil.Etcd.Client.Failover;

/// <summary>A watch at one endpoint, with the checks of that endpoint beside it. A check never delays an event.</summary>
internal sealed class GuardedWatch : IAsyncDisposable
{
    private readonly EndpointChoice _endpoints;
    private readonly ChosenEndpoint _endpoint;
    private readonly EndpointCheck _check;
    private readonly WatchedKey _key;
    private readonly CancellationTokenSource _stop;
    private readonly IAsyncEnumerator<KeyEvents> _events;
    private Task _reading = Task.CompletedTask;
    private Task<PassedCheck> _checking;
    private ulong _quietThrough;

    public GuardedWatch(
        IKeysApi keys, EndpointChoice endpoints, EndpointCheck check, WatchedKey key, ulong firstIndex, CancellationToken cancel)
    {
        (_endpoints, _endpoint, _check, _key) = (endpoints, endpoints.Current, check, key);
        _stop = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        _events = keys.WatchAsync(key.Name, key.IsRecursive, firstIndex, _stop.Token).GetAsyncEnumerator(_stop.Token);
        _checking = check.RunWhenDueAsync(_endpoint, key, _stop.Token);
    }

    /// <exception cref="WatchMovedException">The client has left the endpoint, and a member that is up to date answers.</exception>
    /// <exception cref="EtcdUnavailableException">The watch broke.</exception>
    public async Task<KeyEvents> NextAsync()
    {
        // An event may still be on its way when a check reports its index. So the index counts as quiet only at the next check, and only
        // if this call has waited through both.
        bool isCheckOld = _checking.IsCompleted;
        ulong checkedIndex = 0;
        var reading = ReadAsync();
        _reading = reading;
        while (await Task.WhenAny(reading, _checking) != reading)
        {
            var passed = await _checking;
            if (_endpoint.Left.IsCompleted)
            {
                throw new WatchMovedException(passed.Index, passed.FollowsOutage, _quietThrough);
            }

            _quietThrough = Math.Max(_quietThrough, checkedIndex);
            checkedIndex = isCheckOld ? 0 : passed.Index;
            isCheckOld = false;
            _checking = _check.RunWhenDueAsync(_endpoint, _key, _stop.Token);
        }

        return await reading;
    }

    public async ValueTask DisposeAsync()
    {
        _stop.Cancel();
        await Task.WhenAll(_reading, _checking).EndAsync();
        await _events.DisposeAsync();
        _stop.Dispose();
    }

    private async Task<KeyEvents> ReadAsync()
    {
        try
        {
            return await _events.MoveNextAsync() ? _events.Current : throw new InvalidOperationException("a watch ended by itself");
        }
        catch (EtcdUnavailableException broken) when (!_stop.IsCancellationRequested)
        {
            // A member that is cut off ends its watches, but would accept the next one.
            if (!_endpoint.Left.IsCompleted)
            {
                _endpoints.Leave(_endpoint.Number);
            }

            throw new EtcdUnavailableException(broken.Errors, broken) { BegunIndex = broken.BegunIndex, QuietThrough = _quietThrough };
        }
    }
}
