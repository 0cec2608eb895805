using Coreutil.Etcd.Server.Api;
using Coreutil.Etcd.Server.Api.Admin;
using Coreutil.Etcd.Server.Api.Peers;
using Coreutil.Etcd.Server.Api.V2;
using Coreutil.Etcd.Server.Api.V3;
using Coreutil.Etcd.Server.Auth;
using Coreutil.Etcd.Server.Http;
using Coreutil.Etcd.Server.Membership;
using Coreutil.Etcd.Server.Metrics;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Etcd.Server.Startup;
using Coreutil.Etcd.Server.V2;
using Coreutil.Http;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Etcd.Server;

/// <summary>Builds the request handlers of a member. Each handler receives only the parts that it uses.</summary>
internal sealed class MemberPorts
{
    private readonly AccessCheck _access;

    /// <param name="draining">Cancelled when the member begins to stop. Watches then end, and each connection closes after its next answer.</param>
    /// <param name="stopping">Cancelled when the member leaves the cluster's work. The streams to its peers then end.</param>
    public MemberPorts(
        EtcdConfig config, LocalMember member, WatcherHub watchers, StoreStatistics statistics, MemberMetrics metrics, string logDirectory, string snapshotDirectory,
        MemberLog log, CancellationToken draining, CancellationToken stopping)
    {
        var auth = new AuthStore(member.Store, config.PasswordCost, log);
        var unitKeys = config.UnitKeyRules is { } ofUnits ? new UnitKeys(ofUnits) : null;
        _access = new(auth, new Passwords(), !config.ProtectedKeys.IsEmpty, unitKeys);
        Corruption = new(member, config.CorruptionCheckInterval, log);
        V3 = new(member, log);
        var guard = new BrowserGuard(config);
        var protectedKeys = new ProtectedKeys(config.ProtectedKeys, _access);
        var watches = new WatchHandler(config.MaximumWatches, member.Store, watchers, metrics, draining);
        var keys = new KeysHandler(config, member, _access, protectedKeys, watches, statistics, metrics);
        var v3 = new V3Member(config, member, new(member.Store, auth, config.ProtectedKeys, config.TokenLifetime, unitKeys));
        var calls = new V3Handler(v3, () => V3Methods.Of(v3, auth, _access, Corruption), draining);
        var ofEtcd3 = new Etcd3Metrics(member, metrics, calls.ListCounts);
        var measured = new MetricsHandler(member, watchers, statistics, metrics, ofEtcd3, Corruption, logDirectory, snapshotDirectory);
        if (config.IsDiscoveryService)
        {
            Clients = new DiscoveryServiceHandler(Discovery(prefix: ""), measured).HandleAsync;
            return;
        }

        var members = new MembersHandler(member, _access, config.IsReconfigurationStrict, log);
        var health = new HealthCheck(member, Corruption, config.ElectionTimeout, DivergenceRecord.Explain(config, member.Self.IdText));
        var status = new StatusHandlers(member, watchers, statistics, health, log);
        var streams = new PeerStreamHandler(member, Corruption, health, config.ProtectedKeys, snapshotDirectory, log, stopping);
        Clients = new ClientHandler(
            guard, new(member, auth, _access), new(member.Store, _access), Discovery(ClientHandler.DiscoveryPrefix), keys, members,
            measured, status, new FormatsHandler(member.Store), calls, new(V3, _access), new(member, health, Corruption),
            new(member.Store, _access), member, health, config.ServesV2Keys, draining).HandleAsync;
        bool servesPeersAsRoot = config is { HasRootForPeers: true, PeerTls.RequiresClientCertificate: true };
        var peers = new PeerHandler(member, guard, _access, members, status, streams, servesPeersAsRoot ? Clients : null);
        Peers = config.PeerRules is { } rules ? new PeerGate(rules, peers.HandleAsync, Clients).HandleAsync : peers.HandleAsync;

        DiscoveryHandler Discovery(string prefix) => new(member.Store, _access, protectedKeys, keys, config.DiscoveryBaseUrl, prefix);
    }

    public RequestDelegate Clients { get; }

    /// <summary>Null for a process that is only a discovery service.</summary>
    public RequestDelegate? Peers { get; }

    public CorruptionCheck Corruption { get; }

    public V3Switch V3 { get; }

    public bool IsAuthenticationEnabled => _access.IsEnabled;
}
