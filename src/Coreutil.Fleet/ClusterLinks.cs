using Coreutil.Etcd.Client;
using Coreutil.Etcd.Client.Failover;
using Coreutil.Fleet.Api.Server;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Settings;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet;

/// <summary>The connections of this machine to the store, and to the fleetd of the other machines.</summary>
internal sealed class ClusterLinks : IDisposable
{
    private readonly Lazy<EtcdHttpClient> _members;

    /// <param name="onRequest">Called for every request to the store.</param>
    public ClusterLinks(FleetConfig config, RosterWatch? roster, Action<EtcdRequest, Uri>? onRequest, TimeProvider time, ILogger log)
    {
        Http = new EtcdHttpClient(StoreOf(config, log, roster) with { OnRequest = onRequest });
        Tls = new() { Endpoints = [], CaFile = config.TlsClientCaFile, CertFile = config.TlsCertFile, KeyFile = config.TlsKeyFile };
        Forwarder = new MachineForwarder(Tls with { Servers = roster?.Machines });
        _members = new(() => new(Tls with { Endpoints = [new(roster!.Own.PeerUrl)], Servers = roster.Members }));
        Paths = new RegistryKeys(config.EtcdKeyPrefix);
        var home = new RegistryHome(Http, Paths, config.EtcdApi, time);
        Keys = new GuardedKeys(home.Keys(isMember: true), Http.Choice, config.AgentTtl, time);
        Hosts = new MemberHosts(Http, Keys, Paths);
        Etcd = new EtcdSurvey(new(Http), Hosts, time);
    }

    public EtcdHttpClient Http { get; }

    /// <summary>The certificate with which this machine calls the fleetd of others.</summary>
    public EtcdClientOptions Tls { get; }

    /// <summary>Passes a request on to the machine that can answer it.</summary>
    public MachineForwarder Forwarder { get; }

    public RegistryKeys Paths { get; }

    public GuardedKeys Keys { get; }

    /// <summary>Knows the machine of each member of etcd.</summary>
    public MemberHosts Hosts { get; }

    /// <summary>Asks for the health of these members.</summary>
    public EtcdSurvey Etcd { get; }

    /// <summary>Asks the members of a roster.</summary>
    public QuorumWitness Witness => field ??= new((server, path, cancel) =>
        _members.Value.SendToAsync(server, new(HttpMethod.Get, path) { Patience = QuorumWitness.Patience }, cancel));

    public void Dispose()
    {
        if (_members.IsValueCreated)
        {
            _members.Value.Dispose();
        }

        Forwarder.Dispose();
        Http.Dispose();
    }

    private static EtcdClientOptions StoreOf(FleetConfig config, ILogger log, RosterWatch? roster) => new()
    {
        // An etcd with an authority of its own is not in the roster.
        Servers = config.EtcdCaFile == config.TlsClientCaFile ? roster?.Members : null,

        // Each machine starts with a random etcd member, as upstream fleet's client does.
        Endpoints = [.. config.EtcdServers.OrderBy(_ => Random.Shared.Next())],
        Resolve = new LocalEtcd(config.EtcdRootSocket).Resolve,
        EndpointTimeout = config.EtcdRequestTimeout,

        // A heartbeat has half of the TTL, which must be enough for two silent endpoints and a third one.
        LongestEndpointTimeout = config.AgentTtl / 5,

        // etcd 3 closes a connection that sends more than one ping in five seconds.
        Ping = (After: TimeSpan.FromSeconds(10), Timeout: TimeSpan.FromSeconds(10)),
        Username = config.EtcdUsername,
        Password = config.EtcdPassword,
        CaFile = config.EtcdCaFile,
        CertFile = config.EtcdCertFile,
        KeyFile = config.EtcdKeyFile,
        OnUnusableFiles = log.TlsFilesUnusable,
    };
}
