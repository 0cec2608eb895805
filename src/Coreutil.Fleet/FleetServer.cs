using System.Text.Json;
using Coreutil.Core.Files;
using Coreutil.Core.Tasks;
using Coreutil.Core.Tls;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Client.Failover;
using Coreutil.Fleet.Agent.Inspection;
using Coreutil.Fleet.Alerts;
using Coreutil.Fleet.Api.Server;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Copies;
using Coreutil.Fleet.Engine;
using Coreutil.Fleet.Fetching.Uploads;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Ingress.Certificates;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Metrics;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Previews.Expiry;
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
    private readonly FleetConfig _config;
    private readonly IUnitManager _manager;
    private readonly RosterWatch? _roster;
    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private readonly string _id;
    private readonly MachineFacts _facts;
    private readonly ClusterLinks _links;
    private readonly SecretKeys? _secretKeys;
    private readonly MachineContainers _containers;
    private readonly MachineFiles _files;
    private readonly FleetMember _member;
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
        (_config, _manager, _roster, _log, _time) = (config, manager, roster, log, time);
        _facts = new MachineFacts(config, roster, time);
        _stalls = new StallWatch(_watched, () => _member!.Watch.HasRecentBeat(config.AgentTtl), time, log);
        _id = ReadMachine().Id;
        if (roster is not null && roster.Own.Id != _id)
        {
            log.MachineIdChanged(roster.Own.Id, _id);
        }

        _links = new ClusterLinks(config, roster, onRequest, time, log);
        _containers = new MachineContainers(config.DockerEndpoint, time, log);
        _secretKeys = ReadSecretKeys();
        _files = new MachineFiles(config, roster, _links.Tls, _links.Keys, time, log, _stopLoops.Token);
        _member = CreateMember();

        // EngineLease.IsHeld does not fit here, because it is false during each renewal.
        var (registry, keys, paths) = (_member.Registry, _links.Keys, _links.Paths);
        _events = new EventRecorder(registry, keys, paths, IsLeader, _id, time, log);
        _hosts = new HostRecorder(registry, keys, paths, IsLeader, time);
        _changes = new ChangeRecorder(registry, keys, paths, time, log) { OnlyLogs = _facts.IsWorker };

        var secrets = new StoredSecrets(_secretKeys, registry);
        var alerts = new AlertGround(registry, keys, paths, secrets, new Webhook(time), Environment.MachineName, time);
        var dataFiles = new DataFilesHandler(registry, new DataMeter(_facts.Engine.Find), _links.Forwarder, _id, time);
        AddClusterLoops();
        AddMachineLoops();
        if (!config.DisableEngine)
        {
            AddLeaderLoops(alerts, dataFiles);
        }

        _api = CreateApi(alerts, dataFiles);
        _machineMetrics = CreateMetrics();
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
            var ofClient = server._links.Http.CertificateWarnings(now);
            foreach (string warning in ofClient.Concat(CertificateCheck.OfServer(config.TlsCertFile, [], now)))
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
        _links.Http.StopExtendingTimeout();
        await _member.LeaveAsync(mode);
        await _stopWatches.CancelAsync();
        await _watching.EndAsync();
        _containers.Dispose();
        _files.Dispose();
        _links.Dispose();
        _stopLoops.Dispose();
        _stopWatches.Dispose();
    }

    /// <inheritdoc cref="FleetDaemon.RegistryOfLeader"/>
    public RegistrySnapshot? RegistryOfLeader => IsLeader() && _member.Registry.IsLive ? _member.Registry.Snapshot : null;

    /// <summary>Returns the state of this machine's units as JSON, with upstream fleet's names. SIGUSR1 prints it.</summary>
    public string DumpState() => System.Text.Encoding.UTF8.GetString(JsonWriting.CollectObject(WriteState, new() { Indented = true }));

    private MachineState ReadMachine() => _facts.Read(_stalls);

    /// <summary>A machine with a roster also reads from the store the keys that have replaced its first one.</summary>
    private SecretKeys? ReadSecretKeys()
    {
        SharedKeys? shared = null;
        if (_roster is not null && _config.TlsKeyFile is { } keyFile)
        {
            shared = new SharedKeys(_links.Keys, _links.Paths, new MachineKey(File.ReadAllText(keyFile)), _time);
        }

        return _facts.SecretKey is { } key ? new SecretKeys(key, shared) : null;
    }

    private FleetMember CreateMember()
    {
        bool canReboot = _manager is SystemdUnitManager && !_config.SystemdUser;
        var ground = new MemberGround(_links.Keys, _manager, _containers, _time, _log)
        {
            HasProxies = true,
            Etcd = _links.Etcd,
            LacksQuorumAsync = cancel => _links.Witness.LacksQuorumAsync(_roster?.Current ?? Roster.Open, cancel),
            Reboot = canReboot ? SystemdUnitManager.RebootAsync : null,
            Roster = _roster,
            Engine = _facts.Engine,
            SecretKeys = _secretKeys,
            Space = _files.Space,
            Uploads = _files.Cluster,
            Members = _facts.IsWorker ? new MemberSecrets(_roster!, _links.Tls) : null,
        };
        return new FleetMember(_config, ReadMachine, ground);
    }

    /// <summary>Adds the loops that follow the cluster: its uploads, members, roster and certificates.</summary>
    private void AddClusterLoops()
    {
        _memberLoops.AddRange(_files.Loops);
        if (_files.Own is { } own)
        {
            var copies = new CopyLoop(own, new(own, _member.Images!, _member.Cache, _id), _links.Keys, _links.Paths, _id, _time, _log);
            _files.FollowUnitFiles(copies.OnUnitFile);
            AddLoop(copies.RunAsync, WatchedPart.Chore(copies.Progress, "copies images and downloads"));
        }

        if (!_facts.IsWorker)
        {
            // A resolver that is down makes this loop slow, but is no fault of this machine.
            var part = WatchedPart.Chore(_links.Hosts.Progress, "looks for its member of etcd");
            AddLoop(cancel => _links.Hosts.RunAsync(_member.Registered, ReadMachine, _time, cancel), part);
        }

        if (_roster is not null)
        {
            _memberLoops.Add(cancel => _roster.RunAsync(_links.Keys, _links.Http, _links.Paths, _time, cancel));
        }

        if (_config.Ingress.IsEnabled)
        {
            var store = new CertificateStore(_member.Registry, _links.Keys, _links.Paths, _secretKeys, _time);
            var certificates = new CertificateLoop(_config.Ingress, _id, _member.Registry, store, _time, _log);
            AddLoop(certificates.RunAsync, WatchedPart.Loop(certificates.Progress, "orders certificates"));
        }

        if (_config.EtcdPeers)
        {
            AddPeerLoop();
        }
    }

    /// <summary>Keeps a list of other members of etcd, for the time when the configured ones fail.</summary>
    private void AddPeerLoop()
    {
        var fallback = new PeerFallback(_links.Http, spares => _log.SparesChanged(spares.IsEmpty ? "none" : string.Join(", ", spares)))
        {
            ListKnownPeers = () => ListKnownPeers(_config, _roster),
        };
        var progress = new LoopProgress();
        var part = WatchedPart.Chore(progress, "looks for other members of etcd");
        AddLoop(cancel => fallback.RunAsync(_config.AgentTtl / 2, () => progress.BeginPass(), _time, cancel), part);
    }

    /// <summary>Adds the loops that watch this machine: its disks, its unit manager, and the progress of all other loops.</summary>
    private void AddMachineLoops()
    {
        var vitals = _facts.Vitals;
        var trials = new MachineTrials(Path.GetFullPath(_config.StateDirectory), _manager, _time)
        {
            IsEngineHungAsync = _containers.IsEngineHungAsync,
        };
        AddLoop(cancel => vitals.RunAsync(_member.Presence.OnChanged, cancel), WatchedPart.Loop(vitals.Progress, "measures the disks"));
        AddLoop(trials.RunAsync, trials.Parts);
        AddLoop(cancel => _stalls.RunAsync(_member.Presence.OnChanged, cancel), _member.ListParts());
        Watch(
            WatchedPart.Chore(_files.Progress, "copies and removes uploads"),
            WatchedPart.Chore(_files.Space.Progress, "makes room on the disk"),
            WatchedPart.Loop(_events.Progress, "records events"),
            WatchedPart.Loop(_hosts.Progress, "records the hosts"),
            WatchedPart.Loop(_changes.Progress, "records who changed what"));
    }

    /// <summary>Adds the loops that act for the cluster while this machine has the engine.</summary>
    private void AddLeaderLoops(AlertGround alerts, DataFilesHandler dataFiles)
    {
        var clocks = new ClockSurvey(_id, _links.Forwarder.ReadDateAsync, _time);
        var alertLoop = new AlertLoop(alerts, _links.Etcd, IsLeader, _config.AgentTtl, _log) { Clocks = clocks };
        AddLoop(alertLoop.RunAsync, WatchedPart.Loop(alertLoop.Progress, "sends alerts"));

        string notes = Path.Combine(_config.StateDirectory, "deadlines");
        var deadlines = new PreviewDeadlines(_member.Registry, _links.Keys, _links.Paths, notes, _time);
        var previews = new PreviewLoop(_member.Registry, deadlines, IsLeader, _changes.Add, _time)
        {
            HasWrongClock = () => clocks.IsOwnWrong,
            HasFilesAsync = dataFiles.HasFilesAsync,
        };
        AddLoop(previews.RunAsync, WatchedPart.Loop(previews.Progress, "ends previews"));
    }

    private FleetApi CreateApi(AlertGround alerts, DataFilesHandler dataFiles)
    {
        var (registry, forwarder) = (_member.Registry, _links.Forwarder);
        var commands = new UnitCommands(_member.Workloads, _manager, _containers, _time);
        var meter = new UsageMeter(_member.Workloads, _id, _time);
        var parts = new FleetApiParts
        {
            Registry = registry,
            Metrics = Metrics,
            Changes = _changes,
            Key = _secretKeys,
            Uploads = _files.Cluster,
            Alerts = new AlertSetup(alerts),
            LocalSurvey = new LocalSurvey(_id, _manager, _member.Units, _links.Etcd, _links.Keys, _links.Paths),
            Reads = new ReadHandlers(registry, _config.TokenLimit),
            Units = new UnitsHandler(registry, _config.TokenLimit, _log),
            Local = new LocalUnitHandler(
                registry, _manager, _member.Units, _member.Masks, _containers, forwarder, _id, _member.Agent.RestartAsync),
            Placement = new PlacementHandler(registry, _member.Agent.LastFailureOf, _id),
            Exec = new ExecHandler(registry, commands, _member.Ports, forwarder, _id, _time),
            Usage = new UsageHandler(registry, meter, forwarder, _id, _time)
            {
                ReadDisks = () => _facts.Vitals.Disks,
                Traffic = _member.Proxies!.Traffic,
            },
            DataFiles = dataFiles,
            Overview = new OverviewHandler(registry, _links.Etcd, IsServingAsync, _time),
            Given = new GivenSecretsHandler(registry, alerts.Secrets, _links.Keys, _links.Paths),
            Files = new FilesHandler(_files.Cluster, _files.Own, ReadCurrentAsync),
            Images = new ImagesHandler(() => registry.Snapshot, _member.Images!, forwarder, _id, IsMember),
        };
        return new FleetApi(parts, cancel => WaitUntilAvailableAsync(_config.EtcdRequestTimeout, cancel), _log)
        {
            FindObstacle = () => _member.Presence switch
            {
                { Obstacle: { } ofReleases } => ofReleases,
                { IsIdTaken: true } => "fleetd waits until an earlier registration of this machine has expired, as after a quick reboot. "
                    + "If this lasts, another machine has the same ID",
                { IsStoreFull: true } =>
                    $"{FleetApi.NoStore}: etcd is full (alarm NOSPACE), so compact and defragment it, and disarm the alarm",
                _ => null,
            },
            Engine = _member.Engine,
        };

        async Task<bool> IsServingAsync(CancellationToken cancel) =>
            !_isStopped && await IsAvailableAsync(_config.EtcdRequestTimeout, cancel);

        bool IsMember(string machineId) => _roster?.Current.Members.Any(member => member.Id == machineId) == true;
    }

    private MachineMetrics CreateMetrics()
    {
        var local = new LocalSources(_config, _links.Http)
        {
            ReadIngressAsync = _member.Proxies!.ReadMetricsAsync,
            ReadDisks = () => _facts.Vitals.Disks,
        };
        return new MachineMetrics(Metrics, ReadCurrentAsync, _links.Etcd, local, _time);
    }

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
