using System.Net.Sockets;
using Coreutil.Core.Tasks;

namespace Coreutil.Fleet.Ingress.Proxies;

/// <summary>
/// Finds the instances that accept no connection from this machine. Only an instance's own machine checks its health, so nothing else
/// reveals a firewall on the way before a visitor does. Not thread-safe.
/// </summary>
/// <param name="patrol">The interval for an endpoint that nothing speaks against. Null: it is tried only once.</param>
internal sealed class EndpointProbes(TimeSpan? patrol, TimeProvider time)
{
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan _usualAnswer = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan _intervalAfterFailure = TimeSpan.FromSeconds(2);

    private Dictionary<string, Probe> _probes = [];

    public string[] Unreachable => Find(isReached: false);

    /// <summary>The endpoints without a first result.</summary>
    public string[] Pending => Find(isReached: null);

    /// <summary>Follows exactly these endpoints. It does not wait for a silent one.</summary>
    /// <param name="suspects">The endpoints that the proxy or another machine has failed to reach.</param>
    public async Task UpdateAsync(IEnumerable<string> endpoints, string[] suspects, CancellationToken cancel)
    {
        _probes = endpoints.Distinct().ToDictionary(endpoint => endpoint, endpoint => Continue(endpoint, suspects, cancel));
        var first = _probes.Values.Where(probe => probe.IsReached is null).Select(probe => probe.Attempt);
        await Waiting.AnyAsync(time, _usualAnswer, cancel, Task.WhenAll(first));
    }

    private string[] Find(bool? isReached) => [.. _probes.Where(one => one.Value.IsReached == isReached).Select(one => one.Key)];

    private Probe Continue(string endpoint, string[] suspects, CancellationToken cancel)
    {
        var last = _probes.GetValueOrDefault(endpoint);
        var interval = last?.IsReached == false || suspects.Contains(endpoint) ? _intervalAfterFailure : patrol ?? TimeSpan.MaxValue;
        if (last is not null && (!last.Attempt.IsCompleted || time.GetElapsedTime(last.Begun) < interval))
        {
            return last;
        }

        return new(ConnectAsync(new($"tcp://{endpoint}"), cancel), time.GetTimestamp(), last?.IsReached);
    }

    private async Task<bool> ConnectAsync(Uri address, CancellationToken cancel)
    {
        try
        {
            using var client = new TcpClient();
            await client.ConnectAsync(address.DnsSafeHost, address.Port, cancel).AsTask().WaitAsync(_timeout, time, cancel);
            return true;
        }
        catch (Exception failure) when (failure is SocketException or TimeoutException)
        {
            return false;
        }
    }

    private sealed record Probe(Task<bool> Attempt, long Begun, bool? WasReached)
    {
        public bool? IsReached => Attempt.IsCompletedSuccessfully ? Attempt.Result : WasReached;
    }
}
