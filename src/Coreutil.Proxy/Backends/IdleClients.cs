namespace Coreutil.Proxy.Backends;

/// <summary>Keeps the idle clients of one instance until they expire. The latest one is used first.</summary>
internal sealed class IdleClients(TimeProvider time)
{
    private readonly Lock _lock = new();
    private readonly List<BackendClient> _idle = [];
    private bool _isSweeping;

    /// <summary>Returns null if the request needs a new connection.</summary>
    /// <param name="isRepeatable">The request can be sent again if the connection turns out to be closed.</param>
    public BackendClient? TryTake(bool isRepeatable)
    {
        var client = TakeLatest();
        if (client is null || client.IsExpired)
        {
            client?.Dispose();
            return null;
        }

        // After a stall Node.js runs its timers before it reads, so it closes even a connection that was hardly idle.
        if (client.HasServerTimeout && !isRepeatable)
        {
            client.Reset();
            return null;
        }

        return client;
    }

    public void Return(BackendClient client)
    {
        lock (_lock)
        {
            _idle.Add(client);
            if (!_isSweeping)
            {
                _isSweeping = true;
                _ = SweepAsync();
            }
        }
    }

    private BackendClient? TakeLatest()
    {
        lock (_lock)
        {
            if (_idle is not [.., var latest])
            {
                return null;
            }

            _idle.RemoveAt(_idle.Count - 1);
            return latest;
        }
    }

    private async Task SweepAsync()
    {
        for (bool hasClients = true; hasClients;)
        {
            await Task.Delay(BackendClient.IdleTimeout, time);
            HashSet<BackendClient> expired;
            lock (_lock)
            {
                expired = [.. _idle.Where(client => client.IsExpired)];
                _idle.RemoveAll(expired.Contains);
                hasClients = _isSweeping = _idle.Count > 0;
            }

            foreach (var client in expired)
            {
                client.Dispose();
            }
        }
    }
}
