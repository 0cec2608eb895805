using System.Net;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Api.Client;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Migrations.History;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Secrets;
using Coreutil.Fleet.Uploads;

namespace Coreutil.Cluster.Join;

/// <summary>The store of a prepared machine, as root uses it. It is the built-in etcd, or an external one.</summary>
public sealed class ClusterStore : IDisposable
{
    private const string Removed = "this machine was removed from the cluster: invite it again, and add --force to the printed command";

    /// <summary>No other endpoint could answer sooner, and the member itself gives up on a request before this time.</summary>
    internal static readonly TimeSpan LocalTimeout = TimeSpan.FromSeconds(10);

    private readonly ClusterDirectory _cluster;
    private readonly EtcdClientOptions _options;
    private readonly ApiVersion _api;
    private readonly TimeProvider _time;

    /// <exception cref="JoinException">The machine is not prepared.</exception>
    public ClusterStore(ClusterDirectory cluster, Uri rootSocket, TimeProvider time, TimeSpan? timeout = null)
    {
        var file = cluster.Roster ?? throw new JoinException("this machine has not registered its key yet: run 'coreutil setup' first");
        var external = cluster.Etcd;
        (_cluster, _time, Own, Paths) = (cluster, time, file.Own, new(file.Prefix));
        var options = external?.OptionsIn(cluster.EtcdDirectory) ?? new() { Endpoints = [rootSocket], EndpointTimeout = LocalTimeout };
        _options = options with { EndpointTimeout = timeout ?? options.EndpointTimeout };
        _api = external is null ? ApiVersion.Auto : ApiVersion.V3;
        Http = new(_options);
        Keys = new RegistryHome(Http, Paths, _api, time).Keys(isMember: false);
        Members = external is null ? new(Http) : null;
    }

    /// <summary>This machine, without the ID of its member.</summary>
    public Host Own { get; }

    public EtcdHttpClient Http { get; }

    public IKeysApi Keys { get; }

    public RegistryKeys Paths { get; }

    /// <summary>Null with an external etcd, whose members are not ours to change.</summary>
    public MembersApi? Members { get; }

    public RosterStore Roster => new(Keys, Paths);

    public RegisteredReleases Releases => new(Keys, Paths);

    public SharedKeys SharedKeys => new(Keys, Paths, _cluster.Key, _time);

    public SecretKey FirstSecretKey => SecretKey.Read(_cluster.SecretKeyFile);

    public KeyReplacement Secrets => new(Keys, Paths, FirstSecretKey, SharedKeys);

    public static bool IsFailure(Exception failure) =>
        failure is EtcdException or EtcdUnavailableException or EtcdApiException or EtcdProtocolException or RegistryConflictException;

    public RegistryApi OpenRegistry() => new(_options, _api, Paths.Root);

    /// <summary>Returns the checksums of the uploads that the units need now.</summary>
    public async Task<string[]> ListUploadsAsync(CancellationToken cancel) => [.. (await FileUses.ReadAsync(Keys, Paths, cancel)).Current];

    /// <summary>
    /// Writes the key of this member into the roster. Its daemons must follow the roster by then, because it may close now.
    /// </summary>
    /// <exception cref="JoinException">This machine was removed.</exception>
    public async Task RegisterAsync(CancellationToken cancel)
    {
        var own = Own with { MemberId = Members is null ? null : await Members.IdentifyAsync(cancel) };
        var roster = await Roster.ReadAsync(cancel);
        var known = roster.Hosts.GetValueOrDefault(own.Id);
        if (known is { State: not HostState.Present } && (known.Key, known.MemberId) == (own.Key, own.MemberId))
        {
            throw new JoinException(Removed);
        }

        if (known != own)
        {
            // The first unit of a new cluster must not count as one of an earlier release.
            await RecordKeyAccessAsync(cancel);
            await Roster.WriteAsync(own, cancel);
        }

        if (_cluster.Stage == Stage.Admitted)
        {
            _cluster.Stage = Stage.Settled;
        }

        await CloseRosterIfCompleteAsync(cancel);
    }

    /// <summary>Carries out <see cref="FormerKeyAccess"/>. An external etcd confines no unit, so it needs no record.</summary>
    public Task RecordKeyAccessAsync(CancellationToken cancel) =>
        Members is null ? Task.CompletedTask : FormerKeyAccess.RecordAsync(Keys, Paths, cancel);

    /// <exception cref="JoinException">The store says that this machine was removed.</exception>
    public async Task RefuseIfRemovedAsync(CancellationToken cancel)
    {
        var probe = await Http.SendAsync(new(HttpMethod.Get, "/version"), cancel);
        bool isShutOut = probe.Status == (int)HttpStatusCode.Gone;
        var entry = isShutOut || !Own.IsWorker ? null : (await Roster.ReadAsync(cancel)).Hosts.GetValueOrDefault(Own.Id);
        if (isShutOut || entry is { State: not HostState.Present })
        {
            throw new JoinException(Removed);
        }
    }

    /// <summary>Updates a member's peer URL in the cluster, because the other members connect to it.</summary>
    public async Task PublishAddressAsync(string memberId, Host host, CancellationToken cancel)
    {
        var known = await Members!.ListAsync(cancel);
        if (known.Any(other => other.IdText == memberId && !other.PeerUrls.SequenceEqual([host.PeerUrl])))
        {
            await Members.UpdateAsync(memberId, [host.PeerUrl], cancel);
        }
    }

    /// <summary>Closes the roster if all members are in it. Returns the addresses of those that are not.</summary>
    public async Task<string[]> CloseRosterIfCompleteAsync(CancellationToken cancel)
    {
        var roster = await Roster.ReadAsync(cancel);
        if (roster.IsClosed)
        {
            return [];
        }

        var members = Members is null ? [] : await Members.ListAsync(cancel);
        var registered = roster.Members.Select(host => host.MemberId).ToHashSet();
        string[] missing = [.. members.Where(member => !registered.Contains(member.IdText)).Select(member => member.PeerHost)];
        if (missing.Length == 0)
        {
            await Roster.CloseAsync(cancel);
        }

        return missing;
    }

    public void Dispose() => Http.Dispose();
}
