using System.Runtime.CompilerServices;

namespace Coreutil.Etcd.Client.Failover;

/// <summary>
/// Keys whose watches do not stay at a member that is frozen, is cut off from the others, or has a full disk. Such a member keeps a watch
/// open and sends nothing, so the watch looks like that of a quiet key. README.md explains how the two are told apart. A watch that must
/// change its member ends with <see cref="WatchMovedException"/>.
/// </summary>
public sealed class GuardedKeys : ForwardingKeys
{
    /// <summary>With this limit a program has seen a change and acted on it within half a minute.</summary>
    public static readonly TimeSpan UsualLimit = TimeSpan.FromSeconds(25);

    private readonly EndpointChoice _endpoints;
    private readonly EndpointCheck _check;

    /// <param name="inner">Keys whose requests begin at the current one of the endpoints.</param>
    /// <param name="endpoints">The client's choice among its endpoints.</param>
    /// <param name="limit">A watch leaves a stuck member within this time.</param>
    /// <param name="time">The clock.</param>
    /// <param name="onSilence">Called once for each watch and outage, if no endpoint passes the check. The watch then waits.</param>
    public GuardedKeys(IKeysApi inner, EndpointChoice endpoints, TimeSpan limit, TimeProvider time, Action<string>? onSilence = null)
        : base(inner)
    {
        _endpoints = endpoints;
        _check = new(inner, endpoints, limit, time, onSilence);
    }

    /// <summary>A member answers a write only after it has applied it and everything before it, so a write replaces a check.</summary>
    public override async Task<KeyResponse> SetAsync(string key, string? value, SetOptions options, CancellationToken cancel)
    {
        var endpoint = _endpoints.Current;
        var response = await Inner.SetAsync(key, value, options, cancel);
        _check.OnConfirmed(endpoint);
        return response;
    }

    public override async IAsyncEnumerable<KeyEvents> WatchAsync(
        string key, bool isRecursive, ulong firstIndex, [EnumeratorCancellation] CancellationToken cancel)
    {
        await using var watch = new GuardedWatch(Inner, _endpoints, _check, new(key, isRecursive), firstIndex, cancel);
        for (; ; )
        {
            yield return await watch.NextAsync();
        }
    }
}
