using System.Collections.Immutable;
using Coreutil.Core.Tasks;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Auth;
using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.Heap;
using Coreutil.Etcd.Server.Http;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.Membership;
using Coreutil.Etcd.Server.Metrics;
using Coreutil.Etcd.Server.Migrations;
using Coreutil.Etcd.Server.Peers;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Etcd.Server.Sockets;
using Coreutil.Etcd.Server.Startup;
using Coreutil.Etcd.Server.V2;
using Coreutil.Etcd.Server.Wal;
using Coreutil.Raft;
using Microsoft.Extensions.Logging;

namespace Coreutil.Etcd.Server;

/// <summary>A running member. <see cref="StartAsync"/> starts it, and disposing it stops it. One process can run several.</summary>
public sealed partial class EtcdServer : IAsyncDisposable
{
    /// <summary>Upstream etcd's number. A member that lacks fewer entries than this needs no snapshot.</summary>
    private const ulong MaximumEntriesKept = 5000;
    private const long MaximumBytesKept = 16 << 20;

    private static readonly TimeSpan _longestSnapshotWait = TimeSpan.FromMinutes(1);

    /// <summary>How long a stopping member waits for requests that it may never answer, for example without a quorum.</summary>
    private static readonly TimeSpan _longestRequest = TimeSpan.FromSeconds(5);

    private readonly CancellationTokenSource _draining = new();
    private readonly CancellationTokenSource _stopping = new();
    private readonly TaskCompletionSource _completion = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _rulesHold = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TimeProvider _time;
    private readonly MemberLog _log;
    private readonly SocketLoops _clientLoops;
    private readonly BridgePorts _bridges;
    private readonly Listeners _clients;
    private readonly Listeners _peers;
    private EtcdConfig _config;
    private DataDirectory? _data;
    private WalDirectory? _walDirectory;
    private SnapshotKeeper? _snapshots;
    private LocalMember? _member;
    private MemberPorts? _ports;
    private volatile Liveness? _liveness;
    private Task _loop = Task.CompletedTask;
    private Task _announcing = Task.CompletedTask;
    private Task _keepingSize = Task.CompletedTask;
    private Task _watching = Task.CompletedTask;
    private Task _comparing = Task.CompletedTask;
    private Task _judging = Task.CompletedTask;
    private Task _probing = Task.CompletedTask;
    private Task _switching = Task.CompletedTask;

    private EtcdServer(EtcdConfig config, ILogger logger, TimeProvider time)
    {
        (_config, _time) = (config, time);
        _log = new MemberLog(logger);
        var limit = ConnectionLimit.OfProcess(_log);
        _bridges = new BridgePorts(config, limit, _log, time);
        _clientLoops = new SocketLoops(SocketLoops.OfMachine);
        _clients = new Listeners(_log, time, limit, PortKind.Client, _clientLoops)
        {
            MostStreams = config.MaximumStreams,
            Callers = CallerLookup.For(config),
        };
        _peers = new Listeners(_log, time, limit, PortKind.Peer) { ServesWorkers = config.PeerRules is not null };
    }

    /// <summary>Completes when the server has stopped. Fails if an error, such as one of the disk, ended the server.</summary>
    public Task Completion => _completion.Task;

    /// <summary>
    /// The peer URLs of the cluster, if the cluster removed this member because of the settings of etcd 0.4 (<c>activeSize</c>). The process then becomes a
    /// standby. Null otherwise.
    /// </summary>
    public ImmutableArray<string>? StandbyFor { get; private set; }

    /// <summary>The member's id as the API writes it.</summary>
    public string MemberId => _member!.Self.IdText;

    /// <summary>False if a thread of the member hangs. A member that stops counts as alive, because its threads end one by one.</summary>
    public bool IsAlive() => _liveness?.IsAlive() != false;

    /// <summary>Renames the data of a member that the cluster removed. The process can later join only as a new member.</summary>
    public static void PutAside(EtcdConfig config)
    {
        string member = Path.Combine(config.EffectiveDataDirectory, "member");
        foreach (string path in (string[])[member, config.WalDirectory])
        {
            if (path.Length > 0 && Directory.Exists(path))
            {
                string aside = path + ".lost-its-place";
                if (Directory.Exists(aside))
                {
                    Directory.Delete(aside, recursive: true);
                }

                Directory.Move(path, aside);
            }
        }
    }

    /// <summary>Whether a member has run in this data directory before. Its data then takes precedence over the flags.</summary>
    public static bool HasRunIn(EtcdConfig config) => DataDirectory.HasMember(config);

    /// <summary>Returns the damage that an earlier run has noticed, and that does not prevent a start, or null.</summary>
    public static string? FindKnownDamage(EtcdConfig config) => LossRecord.Exists(config) ? LossRecord.Explanation : null;

    /// <summary>True if the member has committed entries that the leader lacks. Its data may be the only copy of those.</summary>
    public static bool HasDiverged(EtcdConfig config) => DivergenceRecord.Exists(config);

    /// <summary>Returns when the member serves client requests.</summary>
    public static async Task<EtcdServer> StartAsync(EtcdConfig config, ILogger logger, TimeProvider time, CancellationToken cancel)
    {
        var server = new EtcdServer(config, logger, time);
        try
        {
            var plan = HasRunIn(config) ? null : await ClusterBootstrap.PlanAsync(config, cancel);
            var (member, ports) = await server.OpenAsync(plan, cancel);
            server._loop = server.RunLoopAsync(member.Loop);
            await member.Loop.Recovered.WaitAsync(cancel);
            server._judging = config.PeerRules?.RunAsync(new MemberStore(member), server._stopping.Token) ?? Task.CompletedTask;
            server._rulesHold.SetResult();
            await PeerAddress.CheckAsync(member, config, server._log, cancel);
            server._watching = server.WatchForRemovalAsync(member);
            var announcing = new MemberAnnouncer(member, server._log).RunAsync(server._stopping.Token);
            server._announcing = announcing;
            server._switching = server._config.EnablesV3 ? ports.V3.RunAsync(announcing, server._stopping.Token) : Task.CompletedTask;
            server._keepingSize = new ActiveSize(member, server._log).RunAsync(server._stopping.Token);
            server._comparing = ports.Corruption.RunAsync(server._stopping.Token);
            server._probing = RoundTrips.MeasureAsync(member, server._stopping.Token);
            if (ports.Peers is { } peers)
            {
                await server._peers.ListenAsync(config.ListenPeerUrls, config.InheritedPeerSockets, config.PeerTls, "peers", peers, cancel);
            }

            if (member.All.Length == 1)
            {
                // A lone member needs no other member for this. Wait, so that the first client already finds the announced member.
                await announcing.WaitAsync(cancel);
                await Waiting.AnyAsync(time, _longestRequest, cancel, server._switching);
            }

            await server._clients.ListenAsync(
                config.ListenClientUrls, config.InheritedClientSockets, config.ClientTls, "client requests", ports.Clients, cancel);
            await MetricsPorts.OpenAsync(server._clients, config, ports.Clients, cancel);
            if (!config.IsDiscoveryService && Exposure.Of(config, ports.IsAuthenticationEnabled) is { } warning)
            {
                LogExposed(server._log, warning);
            }

            await server._bridges.StartAsync(ports.Clients);
            server._liveness = new(member.Loop, server._clientLoops.PingAsync);
            return server;
        }
        catch (Exception failure)
        {
            await server.DisposeAsync();
            // If the consensus loop ended, Completion has the cause. The failure caught here says only that the loop stopped.
            var cause = server._completion.Task.Exception?.InnerException ?? failure;
            if (cause is IOException or UnauthorizedAccessException or RaftException)
            {
                string? damage = cause is RaftException { Loss: not null } ? LossRecord.Explanation : (cause as WalException)?.Damage;
                throw new EtcdStartException(cause.Message, cause) { Damage = damage };
            }

            throw;
        }
    }

    /// <summary>Opens ports for other members after the start. A lone member needs none until then.</summary>
    /// <exception cref="EtcdStartException">A port cannot be opened.</exception>
    public Task ListenForPeersAsync(ImmutableArray<Uri> urls, CancellationToken cancel) =>
        _peers.ListenAsync(urls, [], _config.PeerTls, "peers", _ports!.Peers!, cancel);

    public async ValueTask DisposeAsync()
    {
        _liveness = null;

        // First hand leadership over, so that the cluster needs no election. For two more heartbeats, each answer tells its client that the connection closes.
        // Then finish the open requests while the peers are still connected, because writes need a quorum.
        await _draining.CancelAsync();
        if (_member is { } member)
        {
            await member.Loop.HandOverAsync();
            await Task.Delay(2 * _config.HeartbeatInterval);
        }

        await _bridges.DisposeAsync();
        using (var patience = new CancellationTokenSource(_longestRequest))
        {
            await _clients.StopAsync(patience.Token);
        }

        await _clients.DisposeAsync();
        await _clientLoops.DisposeAsync();
        await _stopping.CancelAsync();
        await _peers.DisposeAsync();
        await _loop;
        await _announcing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _keepingSize.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _comparing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _judging.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _switching.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _probing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _watching;
        await (_member?.Transport.DisposeAsync() ?? ValueTask.CompletedTask);
        await (_snapshots?.StopAsync() ?? Task.CompletedTask);
        _walDirectory?.Dispose();
        _data?.Dispose();
        if (_completion.TrySetResult())
        {
            LogStopped(_log);
        }
    }

    /// <summary>Takes the member's identity from the data directory. The plan is used only for a new member.</summary>
    private async Task<(LocalMember Member, MemberPorts Ports)> OpenAsync(BootstrapPlan? plan, CancellationToken cancel)
    {
        if (RemovalRecord.Exists(_config))
        {
            throw new EtcdStartException(RemovalRecord.Explanation);
        }

        _data = DataDirectory.Open(_config);
        if (_config.ForcesNewCluster && plan is null)
        {
            ForcedCluster.Make(_data, _config, _log);
            File.Delete(RemovalRecord.PathOf(_config));
            DivergenceRecord.Delete(_config);
            LossRecord.Delete(_config);
        }
        else if (_config.ForcesNewCluster)
        {
            LogNothingToForce(_log, _config.EffectiveDataDirectory);
        }

        _walDirectory = new WalDirectory(_data.WalPath);
        var files = MemberFiles.Open(_data.SnapshotPath, _walDirectory, plan?.Identity.ToString() ?? "");
        var (snapshot, log, content, _) = files;
        var identity = MemberIdentity.Parse(log.Writer);
        if (log.Writer.EndsWith(MemberIdentity.OfBackup, StringComparison.Ordinal))
        {
            throw new EtcdStartException(
                $"{_config.EffectiveDataDirectory} is a backup and belongs to no cluster: start it with --force-new-cluster to make a new cluster with its keys");
        }

        LogPlace.Note(_data.SnapshotPath, _data.WalPath);
        foreach (string remark in files.Remarks)
        {
            LogDamage(_log, remark);
        }

        if (content.TornFile is { } torn)
        {
            LogTorn(_log, Path.Combine(_data.WalPath, torn));
        }

        LogRecovered(_log, snapshot.View.Index, content.Entries.Count);
        if (content.Entries.Count == 0 && snapshot.Position.Index == 0)
        {
            // The member is new, or it stopped before it had written its first entry.
            plan ??= await ClusterBootstrap.PlanAsync(_config, cancel);
            content = Begin(plan, identity, log, content);
        }

        // A cluster without a command has never had a quorum, so its founding may take several starts.
        bool isFounding = snapshot.Position.Index == 0 && content.Entries.All(entry => entry.Kind != EntryKind.Command);
        if (isFounding && _config is { FoundsWithV3: true, JoinsExistingCluster: false })
        {
            _config = _config with { EnablesV3 = true };
        }

        (_member, _ports) = Compose(identity, files with { Content = content });
        foreach (var known in plan is { IsJoining: true } ? plan.Members : [])
        {
            _member.Transport.Meet(new(known.Id), known.PeerUrls);
        }

        return (_member, _ports);
    }

    private WalContent Begin(BootstrapPlan plan, MemberIdentity identity, WriteAheadLog log, WalContent content)
    {
        if (plan.Identity != identity)
        {
            throw new EtcdStartException(
                $"{_data!.WalPath} belongs to member {identity.Member:x} of cluster {identity.Cluster:x} and is empty, "
                + $"but the flags describe member {plan.Identity.Member:x} of cluster {plan.Identity.Cluster:x}: "
                + "correct the flags, or move the data directory aside and start again");
        }

        if (plan.IsJoining)
        {
            return content;
        }

        DefaultQuota.NoteFounding(_data!.SnapshotPath);
        var (state, entries) = plan.FirstLog;
        log.Append(state, entries);
        return content with { State = state, Entries = entries };
    }

    private (LocalMember Member, MemberPorts Ports) Compose(MemberIdentity identity, MemberFiles files)
    {
        var (snapshot, log, content, isSnapshotOfFormat2) = files;
        var self = new Member(
            identity.Member, _config.Name, [.. _config.InitialAdvertisePeerUrls.Select(Listeners.Text)], [.. _config.AdvertiseClientUrls.Select(Listeners.Text)]);
        LogIdentity(_log, _config.Name, _config.EffectiveDataDirectory, self.IdText, new NodeId(identity.Cluster).ToString());
        var id = new NodeId(identity.Member);
        var history = EventWindow.For(_config.EventWindow, GC.GetGCMemoryInfo().TotalAvailableMemoryBytes);
        var memory = new MemberMemory(_config.Heap, _time, _log);
        var machine = new StoreStateMachine(snapshot, history, _time, isSnapshotOfFormat2, _config.HistoryBytes, memory);
        var metrics = new MemberMetrics();
        var policy = new SnapshotPolicy(_config.SnapshotCount, _config.MaximumSnapshots, _config.MaximumWals)
        {
            FollowsStoreSize = _config.SnapshotsFollowStoreSize,
        };
        _snapshots = new SnapshotKeeper(_data!.SnapshotPath, policy, snapshot.Position.Index, memory.Gauge, metrics, _time, _log);

        // The snapshot may name a member that the log removes.
        var tls = _config.PeerRules is null ? _config.PeerTls : _config.PeerTls with { Ready = _rulesHold.Task };
        var transport = new PeerTransport(
            id, identity.Cluster, tls, _config.ElectionTimeout, _snapshots.PathOf, metrics, _time, _log, _config.ProtectedKeys);
        transport.Follow(machine.Members);
        var storage = new LogStorage(log, content.State, _log, _stopping.Token);
        var times = new LoopTimes(_config.HeartbeatInterval, _config.ElectionTimeout);
        var node = NodeOf(id, snapshot, content);
        var loop = new ConsensusLoop(node, storage, machine, _snapshots, transport, metrics, times, machine.Clock, _log)
        {
            OnLossMended = () => LossRecord.Delete(_config),
        };
        loop.Diverged.Register(() =>
        {
            DivergenceRecord.Write(_config, self.IdText, _log);

            // The open watches end, so that their clients go to another member.
            _ = _draining.CancelAsync();
        });
        transport.Connect(loop.TryPost);
        var store = new ReplicatedStore(loop, machine, _config.QuotaBytes ?? DefaultQuota.Of(_data.SnapshotPath));
        store.Quota.MaximumAfterImport = _config.QuotaBytes ?? DefaultQuota.Higher;
        var member = new LocalMember(self, identity.Cluster, store, transport);
        var ports = new MemberPorts(
            _config, member, machine.Watchers, machine.Statistics, metrics, _data.WalPath, _data.SnapshotPath, _log,
            _draining.Token, _stopping.Token);
        machine.OnMark = ports.Corruption.OnMark;
        return (member, ports);
    }

    private RaftNode NodeOf(NodeId id, StoreSnapshot snapshot, WalContent content)
    {
        var config = new RaftConfig(id)
        {
            ElectionTicks = Math.Max(1, (int)(_config.ElectionTimeout / _config.HeartbeatInterval)),
            LongestSnapshotWaitTicks = Math.Max(1, (int)(_longestSnapshotWait / _config.HeartbeatInterval)),
            LowestTerm = () => ClockTerms.At(_time.GetUtcNow()),
            EntriesKeptBehindSnapshot = Math.Min(MaximumEntriesKept, _config.SnapshotCount),
            BytesKeptBehindSnapshot = Math.Min(MaximumBytesKept, _config.Heap.Limit / 32),
        };
        var covered = new SnapshotMetadata(snapshot.Position, ClusterRecords.MemberSetOf(snapshot.View));
        var (loss, terms) = (LossRecord.Read(_config, _log), TermFile.Read(_data!.SnapshotPath));
        return new RaftNode(config, new Random(), content.State, covered, content.Entries, loss, terms, HasDiverged(_config));
    }

    private async Task WatchForRemovalAsync(LocalMember member)
    {
        try
        {
            await Task.WhenAny(member.Loop.Removed, member.Transport.Removed).WaitAsync(_stopping.Token);
            if (_config.PeerRules is not null)
            {
                RemovalRecord.Write(_config, _log);
            }

            // Keep running for a second, so that this member can pass the news on to the other members.
            await Task.Delay(TimeSpan.FromSeconds(1), _time, _stopping.Token);
            if (AdminConfig.IsSet(member.Store.View))
            {
                StandbyFor = [.. member.All.Where(known => known.Id != member.Self.Id).SelectMany(known => known.PeerUrls)];
            }
            else
            {
                LogRemoved(_log);
            }

            _completion.TrySetResult();
        }
        catch (OperationCanceledException) when (_stopping.IsCancellationRequested)
        {
            // The server stopped, and was not removed from its cluster.
        }
    }

    private async Task RunLoopAsync(ConsensusLoop loop)
    {
        try
        {
            await loop.RunAsync(_stopping.Token);
        }
        catch (OperationCanceledException) when (_stopping.IsCancellationRequested)
        {
            // The server is stopping.
        }
#pragma warning disable CA1031 // The loop's boundary: every error ends the server, and Completion reports it to the owner.
        catch (Exception failure)
#pragma warning restore CA1031
        {
            if (failure is RaftException { Loss: { } loss })
            {
                LossRecord.Write(_config, loss, _log);
            }

            LogFailed(_log, failure);
            _completion.TrySetException(failure);
        }
    }

    [LoggerMessage(
        EventId = 24, Level = LogLevel.Warning,
        Message = "etcdserver: --force-new-cluster finds no data in {Directory}, so the cluster is empty: check --data-dir")]
    private static partial void LogNothingToForce(ILogger logger, string directory);
}
