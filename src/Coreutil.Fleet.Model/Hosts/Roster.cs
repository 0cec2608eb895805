using System.Collections.Immutable;
using System.Net;
using System.Text.Json;
using Coreutil.Core.Tls;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Hosts;

public enum Standing
{
    Stranger,
    Removed,
    Worker,
    Member,
}

/// <summary>
/// The machines of a cluster with their keys. Every member has the key of the cluster's authority and keeps it after its removal, so a
/// certificate of that authority proves nothing once the roster is closed.
/// </summary>
public sealed class Roster
{
    /// <summary>The subject of the authority that the first machine makes.</summary>
    public const string AuthorityName = "CN=coreutil node";

    private readonly ImmutableDictionary<string, Host> _byFingerprint;

    public Roster(IEnumerable<Host> hosts, bool isClosed)
    {
        // A machine that changes its role has two entries for a moment, and the removed one is the older.
        Host[] ordered = [.. hosts.OrderBy(host => !host.IsRemoved)];
        Hosts = ImmutableSortedDictionary.Create<string, Host>(StringComparer.Ordinal)
            .SetItems(ordered.Select(host => KeyValuePair.Create(host.Id, host)));
        _byFingerprint = ImmutableDictionary<string, Host>.Empty
            .SetItems(ordered.Select(host => KeyValuePair.Create(host.Fingerprint, host)));
        IsClosed = isClosed;
    }

    /// <summary>Stands in until the store has answered, because the members may have changed.</summary>
    public static Roster Open { get; } = new([], isClosed: false);

    public ImmutableSortedDictionary<string, Host> Hosts { get; }

    /// <summary>
    /// True as soon as all members have registered their keys, so from the beginning of a cluster. Until then the authority's certificates
    /// count, because the members of a cluster from 0.2.0 need each other for the quorum that stores their keys.
    /// </summary>
    public bool IsClosed { get; }

    /// <summary>The machines with all rights that are not removed.</summary>
    public IEnumerable<Host> Members => Hosts.Values.Where(host => host is { IsWorker: false, IsRemoved: false });

    /// <summary>Null if nobody has chosen yet.</summary>
    public PrivatePorts? PrivatePorts { get; init; }

    public PublicNetworks Networks { get; init; } = PublicNetworks.None;

    private WorkerToken[] Tokens { get; init; } = [];

    /// <param name="files">The keys below <see cref="RegistryKeys.Roster"/>, with their values.</param>
    public static Roster Read(IEnumerable<KeyValuePair<string, string>> files, RegistryKeys paths)
    {
        var values = files.ToDictionary(StringComparer.Ordinal);
        values.Remove(paths.PrivatePorts, out string? privatePorts);
        values.Remove(paths.PublicNetworks, out string? networks);
        var isToken = values.ToLookup(file => file.Key.StartsWith($"{paths.WorkerTokens}/", StringComparison.Ordinal), file => file.Value);
        return new(isToken[false].Select(ReadHost).OfType<Host>(), values.ContainsKey(paths.RosterClosed))
        {
            PrivatePorts = OperationJson.TryRead(privatePorts, HostsJson.Default.PrivatePorts),
            Networks = new(networks ?? ""),
            Tokens = [.. isToken[true].Select(json => OperationJson.TryRead(json, HostsJson.Default.WorkerToken)).OfType<WorkerToken>()],
        };
    }

    public WorkerToken[] TokensAt(DateTimeOffset now) => [.. Tokens.Where(token => now < token.Expires).OrderBy(token => token.Expires)];

    public static string WriteHost(Host host) => JsonSerializer.Serialize(host, HostsJson.Default.Host);

    public Host? Find(ShownKey key) => _byFingerprint.GetValueOrDefault(key.Fingerprint);

    public Standing StandingOf(ShownKey key)
    {
        if (Find(key) is { } host)
        {
            return host.IsRemoved ? Standing.Removed : host.IsWorker ? Standing.Worker : Standing.Member;
        }

        // An administrator may have added an authority of their own to the trusted ones.
        bool isOfOtherAuthority = key.Authority is not (null or AuthorityName);
        return key.Refusal is null && (!IsClosed || isOfOtherAuthority) ? Standing.Member : Standing.Stranger;
    }

    /// <summary>Returns why the key is not that of a present machine, or null. A worker may answer only at its own address.</summary>
    public string? RefuseMachine(ShownKey key) => StandingOf(key) switch
    {
        Standing.Stranger => key.Refusal ?? "its key belongs to no machine of the cluster: see 'coreutil setup list'",
        Standing.Removed => $"its key belongs to {Find(key)!.Address}, which was removed from the cluster",
        Standing.Worker when key.CalledHost is { } called && !IsSameAddress(called, Find(key)!.Address) =>
            $"its key belongs to the worker at {Find(key)!.Address}",
        _ => null,
    };

    public string? RefuseMember(ShownKey key) =>
        StandingOf(key) == Standing.Worker ? $"its key belongs to the worker at {Find(key)!.Address}" : RefuseMachine(key);

    private static Host? ReadHost(string json) =>
        OperationJson.TryRead(json, HostsJson.Default.Host) is { IsWellFormed: true } host ? host : null;

    private static bool IsSameAddress(string called, string address) =>
        IPAddress.TryParse(called, out var ip) && ip.Equals(IPAddress.Parse(address));
}
