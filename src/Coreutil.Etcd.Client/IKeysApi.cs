using System.Collections.Immutable;
using Coreutil.Etcd.Api;

namespace Coreutil.Etcd.Client;

/// <summary>
/// The keys of a cluster, with the rules and errors of the v2 API. Throws <see cref="EtcdException"/> if the server refuses, and
/// <see cref="EtcdUnavailableException"/> if none answers.
/// </summary>
public interface IKeysApi
{
    /// <summary>False: the events of the server do not tell whether a key was deleted or has expired. Every removal is then a <c>delete</c>.</summary>
    bool ReportsExpiry { get; }

    /// <summary>
    /// Cancelled when an answer shows that the store was restored or replaced. The property then has a new token for the new store.
    /// </summary>
    CancellationToken Replaced => CancellationToken.None;

    Task<KeyResponse> GetAsync(string key, GetOptions options, CancellationToken cancel);

    Task<KeyResponse> SetAsync(string key, string? value, SetOptions options, CancellationToken cancel);

    /// <summary>Creates a key in a directory, with the next index as its name (POST).</summary>
    Task<KeyResponse> CreateInOrderAsync(string directory, string value, TimeSpan? ttl, CancellationToken cancel);

    Task<KeyResponse> DeleteAsync(string key, DeleteOptions options, CancellationToken cancel);

    /// <summary>Renews keys together and without an event. Returns those that are gone, were replaced, or may not be renewed.</summary>
    /// <param name="values">All keys with <see cref="SetOptions.IsRenewed"/> that shall live on. The others end within the TTL.</param>
    Task<string[]> RenewAsync(KeyValuePair<string, string>[] values, TimeSpan ttl, CancellationToken cancel) =>
        KeyRefresh.EachAsync(this, values, ttl, cancel);

    /// <summary>
    /// Returns the events at or after <paramref name="firstIndex"/>. 0 means from now on. The watch ends only with an exception, for example when the
    /// connection breaks.
    /// </summary>
    IAsyncEnumerable<KeyEvents> WatchAsync(string key, bool isRecursive, ulong firstIndex, CancellationToken cancel);
}

/// <summary>Events that happened together, and the store's index when the watch began or continued.</summary>
public sealed record KeyEvents(ImmutableArray<KeyEvent> Events, ulong EtcdIndex)
{
    /// <summary>The index of the events.</summary>
    public ulong Index => Events[^1].Node.ModifiedIndex;
}

/// <param name="IsRecursive">Includes everything below the key.</param>
/// <param name="IsSorted">Sorts the keys by name.</param>
/// <param name="IsQuorum">The answer contains everything that was acknowledged before the request.</param>
/// <param name="Patience">How long to wait for an endpoint, if that is longer than the client's limit.</param>
/// <param name="NeedsTtl">The answer must contain the TTLs. etcd 3 needs further requests for them, and leaves them out otherwise.</param>
public sealed record GetOptions(
    bool IsRecursive = false, bool IsSorted = false, bool IsQuorum = false, TimeSpan Patience = default, bool NeedsTtl = false)
{
    /// <inheritdoc cref="EtcdRequest.IsProbe"/>
    public bool IsProbe { get; init; }
}

/// <summary>The options of a PUT. Null values are not sent. <see cref="IsRefresh"/> needs a TTL and no value.</summary>
public sealed record SetOptions(
    TimeSpan? Ttl = null,
    bool? PrevExist = null,
    string? PrevValue = null,
    ulong PrevIndex = 0,
    bool IsDirectory = false,
    bool IsRefresh = false)
{
    /// <summary>The client keeps the key alive with <see cref="IKeysApi.RenewAsync"/>. On etcd 3 such keys share one lease.</summary>
    public bool IsRenewed { get; init; }

    /// <summary>Refuses a creation if this other key exists. Upstream's v2 API ignores it.</summary>
    public string? UnlessExists { get; init; }
}

public sealed record DeleteOptions(bool IsDirectory = false, bool IsRecursive = false, string? PrevValue = null, ulong PrevIndex = 0)
{
    /// <summary>Refuses the removal if a key was written there after this index. Upstream's v2 API ignores it.</summary>
    public ulong? UnchangedSince { get; init; }
}

/// <summary>An event, and the store's index from the header of the answer.</summary>
public sealed record KeyResponse(KeyEvent Event, ulong EtcdIndex)
{
    public KeyNode Node => Event.Node;
}
