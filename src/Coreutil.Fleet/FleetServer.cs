using System.Text.Json;
using Coreutil.Core.Files;
using Coreutil.Core.Tasks;
using Coreutil.Core.Tls;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Client.Failover;
using Coreutil.Fleet.Alerts;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Api.Server;
using Coreutil.Fleet.Backups.Work;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Engine;
using Coreutil.Fleet.Engine.Previews;
using Coreutil.Fleet.Fetching.Uploads;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Ingress.Certificates;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Metrics;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Secrets;
using Coreutil.Fleet.Settings;
using Coreutil.Fleet.Stalls;
using Coreutil.Fleet.Supplies;
using Coreutil.Units;
using Coreutil.Units.Systemd;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet;

/// <summary>One machine of the fleet, with its connection to the store and its API handlers. It has no sockets of its own.</summary>
public sealed class FleetServer : IAsyncDisposable
{
    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private readonly string _id;
    private readonly EtcdHttpClient _http;
    private readonly MachineContainers _containers;
    private readonly FleetMember _member;
    private readonly MachineForwarder _forwarder;
    private readonly MachineFiles _files;
    private readonly FleetApi _api;
    private readonly MachineMetrics _machineMetrics;
    private readonly EventRecorder _events;
    private readonly HostRecorder _hosts;
    private readonly ChangeRecorder _changes;

    // The loops that follow the members of etcd, the roster, the uploads and the alerts.
    private readonly List<Func<CancellationToken, Task>> _memberLoops = [];

    private readonly List<WatchedPart> _watched = [];
    private readonly StallWatch _stalls;

    private readonly CancellationTokenSource _stopWatches = new();
    private readonly CancellationTokenSource _stopLoops = new();
    private Task _watching = Task.CompletedTask;
    private bool _isStopped;

    private FleetServer(
        FleetConfig config, IUnitManager manager, ILogger log, TimeProvider time, Action<EtcdRequest, Uri>? onRequest, RosterWatch? roster)
    {
        (_log, _time) = (log, time);
        string instance = LocalInstance.Read(config.StateDirectory);
        string? disk = LocalDisk.Read(config.StateDirectory);
        var worker = roster?.Own is { IsWorker: true } own ? own : null;
        if (worker is not null && config.Ingress.IsEnabled)
        {
            throw new FleetStartException(IngressConfig.NotOnWorker);
        }

        var key = worker is null ? ReadSecretKey(config) : null;
        var engine = new MachineEngine(config);
        var disks = new MountedDisks(Path.GetFullPath(config.StateDirectory), Path.GetFullPath(config.FetchDirectory));
        var vitals = new VitalsLoop(config, disks.Measure, isMember: roster is not null && worker is null, time)
        {
            ListLinks = NetworkLinks.List,
            ListRestarts = () => WatchdogRestarts.Read(),
        };
        var trials = new MachineTrials(Path.GetFullPath(config.StateDirectory), manager, time);
        _stalls = new(_watched, () => _member!.Watch.HasRecentBeat(config.AgentTtl), time, log);
        _id = ReadMachine().Id;
        if (roster is not null && roster.Own.Id != _id)
        {
            log.MachineIdChanged(roster.Own.Id, _id);
        }

        _http = new(StoreOf(config, log, roster) with { OnRequest = onRequest });
        var tls = TlsOf(config);
        _forwarder = new(tls with { Servers = roster?.Machines });
        _containers = new(config.DockerEndpoint, time, log);
        var paths = new RegistryKeys(config.EtcdKeyPrefix);
        var home = new RegistryHome(_http, paths, config.EtcdApi, time);
        var keys = new GuardedKeys(home.Keys(isMember: true), _http.Choice, config.AgentTtl, time);
        var ownKey = roster is not null && config.TlsKeyFile is { } keyFile ? new MachineKey(File.ReadAllText(keyFile)) : null;
        var shared = ownKey is null ? null : new SharedKeys(keys, paths, ownKey, time);
        var secretKeys = key is null ? null : new SecretKeys(key, shared);
        _files = new(config, roster, tls, keys, time, log, _stopLoops.Token);
        _memberLoops.AddRange(_files.Loops);
        var hosts = new MemberHosts(_http, keys, paths);
        var etcd = new EtcdSurvey(new(_http), hosts, time);
        _member = new(config, ReadMachine, new(keys, manager, _containers, time, log)
        {
            HasProxies = true,
            Etcd = etcd,
            Reboot = manager is SystemdUnitManager && !config.SystemdUser ? SystemdUnitManager.RebootAsync : null,
            Roster = roster,
            Engine = engine,
            SecretKeys = secretKeys,
            Space = _files.Space,
            Uploads = _files.Cluster,
            Members = worker is null ? null : new MemberSecrets(roster!, tls),
        });
        var registry = _member.Registry;

        // EngineLease.IsHeld does not fit here, because it is false during each renewal.
        _events = new(registry, keys, paths, IsLeader, _id, time, log);
        _hosts = new(registry, keys, paths, IsLeader, time);
        _changes = new(registry, keys, paths, time, log) { OnlyLogs = worker is not null };
        if (worker is null)
        {
            // A resolver that is down makes this loop slow, but is no fault of this machine.
            var part = WatchedPart.Chore(hosts.Progress, "looks for its member of etcd");
            AddLoop(cancel => hosts.RunAsync(_member.Registered, ReadMachine, time, cancel), part);
        }

        if (roster is not null)
        {
            _memberLoops.Add(cancel => roster.RunAsync(keys, _http, paths, time, cancel));
        }

        if (config.Ingress.IsEnabled)
        {
            var store = new CertificateStore(registry, keys, paths, secretKeys, time);
            var certificates = new CertificateLoop(config.Ingress, _id, registry, store, time, log);
            AddLoop(certificates.RunAsync, WatchedPart.Loop(certificates.Progress, "orders certificates"));
        }

        if (config.EtcdPeers)
        {
            var fallback = new PeerFallback(_http, spares => log.SparesChanged(spares.IsEmpty ? "none" : string.Join(", ", spares)))
            {
                ListKnownPeers = () => ListKnownPeers(config, roster),
            };
            var progress = new LoopProgress();
            var part = WatchedPart.Chore(progress, "looks for other members of etcd");
            AddLoop(cancel => fallback.RunAsync(config.AgentTtl / 2, () => progress.BeginPass(), time, cancel), part);
        }

        var secrets = new StoredSecrets(secretKeys, registry);
        var alerts = new AlertGround(registry, keys, paths, secrets, new(time), Environment.MachineName, time);
        AddLoop(cancel => vitals.RunAsync(_member.Presence.OnChanged, cancel), WatchedPart.Loop(vitals.Progress, "measures the disks"));
        AddLoop(trials.RunAsync, trials.Parts);
        AddLoop(cancel => _stalls.RunAsync(_member.Presence.OnChanged, cancel), _member.ListParts());
        Watch(
            WatchedPart.Chore(_files.Progress, "copies and removes uploads"),
            WatchedPart.Chore(_files.Space.Progress, "makes room on the disk"),
            WatchedPart.Loop(_events.Progress, "records events"),
            WatchedPart.Loop(_hosts.Progress, "records the hosts"),
            WatchedPart.Loop(_changes.Progress, "records who changed what"));
        var dataFiles = new DataFilesHandler(registry, new(engine.Find), _forwarder, _id, time);
        if (!config.DisableEngine)
        {
            var clocks = new ClockSurvey(_id, _forwarder.ReadDateAsync, time);
            var alertLoop = new AlertLoop(alerts, etcd, IsLeader, config.AgentTtl, log) { Clocks = clocks };
            AddLoop(alertLoop.RunAsync, WatchedPart.Loop(alertLoop.Progress, "sends alerts"));
            var deadlines = new PreviewDeadlines(registry, keys, paths, Path.Combine(config.StateDirectory, "deadlines"), time);
            var previews = new PreviewLoop(registry, deadlines, IsLeader, _changes.Add, time)
            {
                HasWrongClock = () => clocks.IsOwnWrong,
                HasFilesAsync = dataFiles.HasFilesAsync,
            };
            AddLoop(previews.RunAsync, WatchedPart.Loop(previews.Progress, "ends previews"));
        }

        var parts = new FleetApiParts(
            registry,
            new(registry, config.TokenLimit),
            new(registry, config.TokenLimit, log),
            new(registry, manager, _member.Units, _containers, _forwarder, _id, _member.Agent.RestartAsync),
            new(registry, _member.Agent.LastFailureOf, _id),
            new(registry, new(_member.Workloads, manager, _containers, time), _member.Ports, _forwarder, _id, time),
            new(registry, new(_member.Workloads, _id, time), _forwarder, _id, time)
            {
                ReadDisks = () => vitals.Disks,
                Traffic = _member.Proxies!.Traffic,
            },
            dataFiles,
            new(registry, etcd, async cancel => !_isStopped && await IsAvailableAsync(config.EtcdRequestTimeout, cancel), time),
            Metrics,
            _changes,
            secretKeys,
            new(registry, secrets, keys, paths),
            _files.Cluster,
            new(_files.Cluster, _files.Own, ReadCurrentAsync),
            new(
                () => registry.Snapshot, _member.Images!, _forwarder, _id,
                id => roster?.Current.Members.Any(member => member.Id == id) == true),
            new(alerts),
            new(_id, manager, _member.Units, etcd, keys, paths));
        _api = new(parts, cancel => WaitUntilAvailableAsync(config.EtcdRequestTimeout, cancel), log)
        {
            IsStoreFull = () => _member.Presence.IsStoreFull,
            Engine = _member.Engine,
        };
        var local = new LocalSources(config, _http) { ReadIngressAsync = _member.Proxies.ReadMetricsAsync, ReadDisks = () => vitals.Disks };
        _machineMetrics = new(Metrics, ReadCurrentAsync, etcd, local, time);

        MachineState ReadMachine()
        {
            var machine = LocalMachine.Read(config, instance) with { Disk = disk, Vitals = _stalls.Complete(vitals.Current) };
            string? keyId = key?.Id ?? worker?.SecretKeyId;
            return machine with
            {
                ApiAddress = AdvertisedAddress.Of(config, machine.PublicIp),
                SecretKeyId = keyId,
                HasLostAddress = roster is not null && machine.PublicIp == roster.Own.Address && roster.File.HasLostAddress(),
                ContainerEngine = engine.Find()?.Engine,
                Architecture = MachineEngine.Processor,
                HasRestic = Restic.IsInstalled,
                HasFence = config.Fence,
            };
        }
    }

    /// <summary>Completes when the server is stopped. Fails if a part of it failed unexpectedly.</summary>
    public Task Completion { get; private set; } = Task.CompletedTask;

    /// <inheritdoc cref="StallWatch.IsHung"/>
    public bool IsHung => _stalls.IsHung;

    public EngineMetrics Metrics => _member.Metrics;

    /// <summary>Reads all files that the server needs, but does not start it. An unusable configuration therefore disturbs nothing.</summary>
    /// <param name="config">The configuration.</param>
    /// <param name="manager">The unit manager of this machine.</param>
    /// <param name="log">The log.</param>
    /// <param name="time">The clock.</param>
    /// <param name="onRequest">Called for every request to the store.</param>
    /// <param name="roster">Null if the configuration has no <c>roster_file</c>.</param>
    /// <exception cref="FleetStartException">The configuration cannot be used.</exception>
    public static FleetServer Prepare(
        FleetConfig config, IUnitManager manager, ILogger log, TimeProvider time, Action<EtcdRequest, Uri>? onRequest = null,
        RosterWatch? roster = null)
    {
        try
        {
            Directory.CreateDirectory(config.StateDirectory);
            var server = new FleetServer(config, manager, log, time, onRequest, roster);
            var now = time.GetUtcNow();
            foreach (string warning in server._http.CertificateWarnings(now).Concat(CertificateCheck.OfServer(config.TlsCertFile, [], now)))
            {
                log.CertificateIsFaulty(warning);
            }

            return server;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new FleetStartException($"cannot use state_dir {config.StateDirectory}: {failure.Reason()}", failure);
        }
        catch (TlsFilesException failure)
        {
            throw new FleetStartException($"{failure.Message} (TLS files for etcd or the API)", failure);
        }
    }

    /// <inheritdoc cref="Prepare"/>
    public static FleetServer Start(
        FleetConfig config, IUnitManager manager, ILogger log, TimeProvider time, Action<EtcdRequest, Uri>? onRequest = null,
        RosterWatch? roster = null)
    {
        var server = Prepare(config, manager, log, time, onRequest, roster);
        server.Begin();
        return server;
    }

    /// <summary>Starts all parts. They wait for the store by themselves.</summary>
    public void Begin()
    {
        _watching = _member.WatchAsync(_stopWatches.Token);
        Completion = RunAsync(_stopLoops.Token);
    }

    public Task AnswerAsync(HttpContext http) => _api.AnswerAsync(http);

    /// <inheritdoc cref="MetricsReader"/>
    public Task<string> ReadMetricsAsync(TimeSpan patience, CancellationToken cancel) => _machineMetrics.ReadAsync(patience, cancel);

    /// <summary>
    /// Returns when the machine is registered and the store answers, so that the API refuses no request. Returns at the latest after <paramref name="atMost"/>.
    /// </summary>
    public async Task WaitUntilServingAsync(TimeSpan atMost, CancellationToken cancel)
    {
        var late = Task.Delay(atMost, _time, cancel);
        await Task.WhenAny(_member.Registered, late, Completion);
        while (!_member.Watch.IsLive && !late.IsCompleted && !Completion.IsCompleted)
        {
            var changed = _member.Watch.Changed;
            if (!_member.Watch.IsLive)
            {
                await Task.WhenAny(changed, late, Completion);
            }
        }
    }

    public ValueTask DisposeAsync() => new(StopAsync(LeaveMode.HandOver));

    /// <summary>Ends normally.</summary>
    public async Task StopAsync(LeaveMode mode)
    {
        if (_isStopped)
        {
            return;
        }

        _isStopped = true;
        await _stopLoops.CancelAsync();
        await Completion.EndAsync();
        _http.StopExtendingTimeout();
        await _member.LeaveAsync(mode);
        await _stopWatches.CancelAsync();
        await _watching.EndAsync();
        _containers.Dispose();
        _forwarder.Dispose();
        _files.Dispose();
        _http.Dispose();
        _stopLoops.Dispose();
        _stopWatches.Dispose();
    }

    /// <inheritdoc cref="FleetDaemon.RegistryOfLeader"/>
    public RegistrySnapshot? RegistryOfLeader => IsLeader() && _member.Registry.IsLive ? _member.Registry.Snapshot : null;

    /// <summary>Returns the state of this machine's units as JSON, with upstream fleet's names. SIGUSR1 prints it.</summary>
    public string DumpState() => System.Text.Encoding.UTF8.GetString(JsonWriting.CollectObject(WriteState, new() { Indented = true }));

    private void AddLoop(Func<CancellationToken, Task> run, params IEnumerable<WatchedPart?> parts)
    {
        _memberLoops.Add(run);
        Watch(parts);
    }

    private void Watch(params IEnumerable<WatchedPart?> parts) => _watched.AddRange(parts.OfType<WatchedPart>());

    private void WriteState(Utf8JsonWriter json)
    {
        json.WriteStartObject("Agent");
        json.WriteStartObject("Cache");
        foreach (var (name, unit) in _member.Units.Current)
        {
            json.WriteString(name, unit.IsLaunched ? "launched" : "loaded");
        }

        json.WriteEndObject();
        json.WriteEndObject();
        json.WriteStartObject("UnitStateGenerator");
        json.WriteStrings("Subscribed", _member.Units.Current.Keys);
        json.WriteEndObject();
        json.WriteString("MachineID", _id);
        json.WriteBoolean("Registered", _member.Presence.IsRegistered);
        json.WriteBoolean("EtcdAnswers", _member.Watch.IsLive);
        json.WriteString("Leader", _member.Lease.Holder?.MachineId);
        json.WriteString("Orders", _member.Watch.Orders.GetType().Name);
    }

    /// <summary>A watch returns a moment after its connection has closed. A command that is half done must not fail meanwhile.</summary>
    private async Task<bool> WaitUntilAvailableAsync(TimeSpan timeout, CancellationToken cancel)
    {
        if (_member.Presence.IsRegistered && !_member.Watch.IsLive)
        {
            await WaitUntilServingAsync(timeout, cancel);
        }

        return await IsAvailableAsync(timeout, cancel);
    }

    private async Task<bool> IsAvailableAsync(TimeSpan patience, CancellationToken cancel) =>
        _member.Presence.IsRegistered && _member.Watch.IsLive && await _member.Mirror.WaitUntilCurrentAsync(patience * 3, cancel);

    private async Task<RegistrySnapshot?> ReadCurrentAsync() =>
        !_isStopped && await IsAvailableAsync(MachineMetrics.Patience, CancellationToken.None) ? _member.Registry.Snapshot : null;

    private async Task RunAsync(CancellationToken stop)
    {
        using var together = CancellationTokenSource.CreateLinkedTokenSource(stop);
        List<Task> parts = [_watching, .. _member.Run(together.Token), _containers.RunAsync(together.Token), _events.RunAsync(together.Token)];
        parts.AddRange(_hosts.RunAsync(together.Token), _changes.RunAsync(together.Token));
        parts.AddRange(_memberLoops.Select(run => run(together.Token)));

        // No part ends by itself. The first one that ends has failed, or all parts were cancelled.
        var first = await Task.WhenAny(parts);
        await together.CancelAsync();
        await Task.WhenAll(parts.Skip(1)).EndAsync();
        if (first.IsFaulted)
        {
            if (first.Exception.GetBaseException() is RegistryConflictException conflict)
            {
                _log.RegistryConflict(conflict.Message);
            }
            else if (first.Exception.GetBaseException() is MachineRemovedException)
            {
                _log.MachineRemoved();
            }
            else
            {
                _log.PartFailed(first.Exception.GetBaseException());
            }

            await first;
        }
    }

    /// <summary>Returns the certificate with which this machine calls the fleetd of others.</summary>
    private static EtcdClientOptions TlsOf(FleetConfig config) =>
        new() { Endpoints = [], CaFile = config.TlsClientCaFile, CertFile = config.TlsCertFile, KeyFile = config.TlsKeyFile };

    private static SecretKey? ReadSecretKey(FleetConfig config)
    {
        string file = config.SecretKeyFile ?? FleetConfig.DefaultSecretKeyFile;
        try
        {
            return config.SecretKeyFile is null && !File.Exists(file) ? null : SecretKey.Read(file);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new FleetStartException($"cannot use secret_key_file {file}: {failure.Reason()}", failure);
        }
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

    private static IEnumerable<Uri> ListKnownPeers(FleetConfig config, RosterWatch? roster)
    {
        if (roster is null)
        {
            return [];
        }

        string folder = Path.GetDirectoryName(Path.GetFullPath(config.RosterFile!))!;
        return roster.File.ListOtherMembers(RosterFile.SeenPathOf(folder)).Select(member => new Uri(member.PeerUrl));
    }

    private bool IsLeader() => Metrics.Current.LeaderSince > 0;
}
