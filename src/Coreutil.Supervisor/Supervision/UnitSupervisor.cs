using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using System.Text;
using System.Threading.Channels;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Supervisor.Exec;
using Coreutil.Supervisor.Guard;
using Coreutil.Supervisor.Jobs;
using Coreutil.Supervisor.Journal;
using Coreutil.Supervisor.Loading;
using Coreutil.Supervisor.Machine;
using Coreutil.Supervisor.Mounts;
using Coreutil.Supervisor.Processes;
using Coreutil.Supervisor.State;
using Coreutil.Supervisor.Units;
using Coreutil.Units.Files;

namespace Coreutil.Supervisor.Supervision;

/// <summary>
/// Holds the units and the one loop on which all of them live. Requests, process exits, timers and probes are posted to the loop, so no unit needs a lock.
/// After each step jobs advance, dependent units react, and waiting clients are woken.
/// </summary>
public sealed partial class UnitSupervisor : IDisposable
{
    private static readonly TimeSpan _savingPause = TimeSpan.FromSeconds(1);

    private readonly StepLoop _loop = new();
    private readonly DependencyIndex _index = new();
    private readonly Queue<SupervisedUnit> _touched = [];
    private readonly HashSet<SupervisedUnit> _toCollect = [];
    private readonly ChangeFeed _feed;
    private readonly Reactions _reactions;
    private readonly UnitMemories _memories;
    private readonly OneShotTimer _saving;
    private readonly CycleBrake _brake;
    private readonly Action<string> _log;
    private readonly JobQueue _jobs;
    private readonly UnitdOptions _options;
    private readonly TimeProvider _time;
    private readonly UnitDefinitions _definitions;
    private readonly HostStandIns _standIns;
    private readonly HostWatch _watch;
    private readonly ServiceHost _host;
    private readonly TriggerHost _triggers;
    private readonly OutputPump _output = new();
    private readonly DescriptorWatch _descriptors = new();
    private readonly NotifySocket _notify;
    private readonly string? _controlGroupRoot;
    private readonly UnitJournals _journals;
    private readonly BootRecord _booting;
    private readonly GuardLink? _guard;

    /// <param name="options">The options of the supervisor.</param>
    /// <param name="guard">The connection to the guard process. Null if there is none.</param>
    /// <param name="watchChildren">Creates the object that starts processes. It receives a watch that reports events of the executors.</param>
    /// <param name="controlGroupRoot">A directory in which each unit gets a cgroup. It is removed at the end. Null if the host does not allow cgroups.</param>
    /// <param name="specifiers">The values of the specifiers in unit files.</param>
    /// <param name="baseEnvironment">The first variables of each command's environment.</param>
    /// <param name="time">The clock.</param>
    /// <param name="log">Receives messages for the operator.</param>
    public UnitSupervisor(
        UnitdOptions options,
        GuardLink? guard,
        Func<DescriptorWatch, IChildren> watchChildren,
        string? controlGroupRoot,
        SpecifierContext specifiers,
        ImmutableArray<KeyValuePair<string, string>> baseEnvironment,
        TimeProvider time,
        Action<string> log)
    {
        _log = log;
        _saving = new(time, Post, () => _memories!.NoteUnsaved());
        _brake = new(time, Post);
        _options = options;
        _time = time;

        // No earlier supervisor has reported this number. So a client that knows an older number reads the states again.
        _feed = new ChangeFeed(time.GetUtcNow().ToUnixTimeMilliseconds());
        _journals = new UnitJournals(Path.Combine(options.StateDirectory, "journal"), specifiers.BootId, time, options.JournalLimit);
        _jobs = new JobQueue(_index, unit => StartOutcomes(unit, unit.Definition.Dependencies.OnFailure, "OnFailure"), OnJobEnded, NoteJob, Report);
        Files = new UnitFiles(options);
        Installer = new UnitInstaller(options, Files);
        _definitions = new UnitDefinitions(Files, new UnitDefinitionLoader(specifiers, AutofsMount.WhyNot()));
        Units = new UnitTable(_index, _jobs, _definitions.Read, Create, OnTaken)
        {
            OnRefused = (name, reason) => _journals.Report(name, $"{name}: {reason}", Priorities.Warning),
        };
        _reactions = new Reactions(Units.Look, _index, unit => _jobs.JobOf(unit) is not null);
        _standIns = new HostStandIns(options.EtcdEndpoint);
        foreach (string directory in (string[])[options.LoadedUnits, RuntimeDirectory, Path.Combine(options.StateDirectory, "journal")])
        {
            Directory.CreateDirectory(directory);
        }

        _memories = new UnitMemories(RuntimeDirectory, options.Boot, MemoryOf, log);
        _booting = new BootRecord(Path.Combine(RuntimeDirectory, "booted"), options.Boot, log);
        _controlGroupRoot = controlGroupRoot;
        _watch = new HostWatch(Units, _standIns, _descriptors, time, Post) { ClockSet = OnClockSet, Looked = () => _guard?.TellAlive() };
        _guard = guard;
        _guard?.Watch(_descriptors, _loop.Merge(_watch.CheckAdopted));

        // Notifications that services send while no supervisor runs wait in the socket for the next one.
        _notify = new NotifySocket(
            options.Identity, _guard?.TryTakeSocket(GuardLink.NotifyKey), _loop.WaitForRoom,
            message => Post(() => OnNotified(message)));
        _guard?.KeepDescriptor(GuardLink.NotifyKey, _notify.Descriptor);
        _host = new ServiceHost
        {
            Children = watchChildren(_descriptors),
            Output = _output,
            Commands = new CommandSpecs(options.StateDirectory, baseEnvironment, options.OpenFiles),
            OomScoreOf = path => OomScore.OfUnit(isOfFleet: Path.GetDirectoryName(path) == options.LoadedUnits),
            Time = time,
            StateDirectory = options.StateDirectory,
            Journals = _journals,
            ControlGroupRoot = _controlGroupRoot,
            NotifyAddress = _notify.Address,
            Post = Post,
            Guard = _guard,
            EnqueueRestart = name => Units.Enqueue(name, JobKind.Restart).Refusal?.Reason,
            PropagateReload = Units.PropagateReload,
            Sockets = () => Units.Sockets,
            StartersOf = Units.StartersOf,
        };
        _triggers = new TriggerHost
        {
            Time = time,
            Startup = _booting.Read() ?? time.GetUtcNow(),
            StateDirectory = options.StateDirectory,
            Journals = _journals,
            Guard = _guard,
            Post = Post,
            Find = Units.Find,
            Start = name => Units.Enqueue(name, JobKind.Start).Refusal?.Reason,
            Stop = name => Units.Enqueue(name, JobKind.Stop).Refusal?.Reason,
            HasJob = name => _jobs.JobOf(name) is not null,
            InstancesOf = socket => Units.Of<SupervisedUnit>().Count(unit => (!unit.IsIdle || _jobs.JobOf(unit.Name) is not null) && socket.HasInstance(unit.Name)),
        };
    }

    public UnitTable Units { get; }

    public UnitFiles Files { get; }

    public UnitInstaller Installer { get; }

    public long Generation => _feed.Generation;

    /// <summary>Runs the loop until <paramref name="cancel"/>. Units keep running unless they were stopped before.</summary>
    public async Task RunAsync(CancellationToken cancel)
    {
        try
        {
            Recover();
            StartEnabled();
            Settle();
            await _loop.RunAsync(Settle, _watch.RunAsync, cancel);
        }
        finally
        {
            if (_jobs.Beginning is { } fatal)
            {
                // The next supervisor would fail at the same job.
                _log($"unitd failed when it began to {Transaction.NameOf(fatal.Kind)} {fatal.Unit.Name}; that is not tried again");
                _memories.ForgetJob(fatal.Unit.Name);
            }
        }
    }

    /// <summary>Runs <paramref name="ask"/> on the loop and returns its answer.</summary>
    public Task<T> AskAsync<T>(Func<UnitSupervisor, T> ask)
    {
        var answer = new TaskCompletionSource<T>(TaskCreationOptions.RunContinuationsAsynchronously);
        Post(() =>
        {
            try
            {
                answer.SetResult(ask(this));
            }
            catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
            {
                answer.SetException(failure);
            }
        });
        return answer.Task;
    }

    /// <summary>Completes when a unit's state has changed since <paramref name="generation"/> was reported.</summary>
    public async Task<long> WaitForChangeAsync(long generation, CancellationToken cancel)
    {
        for (; ; )
        {
            var (current, changed) = await AskAsync(supervisor => (supervisor._feed.Generation, supervisor._feed.Next));
            if (current != generation)
            {
                return current;
            }

            await changed.WaitAsync(cancel);
        }
    }

    /// <summary>Returns every change of a unit's state from now on. If a reader is too slow, the oldest changes are dropped.</summary>
    public async IAsyncEnumerable<UnitRow> MonitorAsync([EnumeratorCancellation] CancellationToken cancel)
    {
        var changes = Channel.CreateBounded<UnitRow>(new BoundedChannelOptions(10_000) { FullMode = BoundedChannelFullMode.DropOldest });
        await AskAsync(supervisor =>
        {
            supervisor._feed.Add(changes.Writer);
            return true;
        });
        try
        {
            await foreach (var change in changes.Reader.ReadAllAsync(cancel))
            {
                yield return change;
            }
        }
        finally
        {
            Post(() => _feed.Remove(changes.Writer));
        }
    }

    // ---- called on the loop, through AskAsync -----------------------------------------------------------------------

    /// <summary>Stops all units in order. Completes when nothing runs.</summary>
    public Task StopAll()
    {
        _booting.Forget();
        Job[] jobs = [.. Units.All.Where(unit => !unit.BelongsToHost && !unit.IsIdle).Select(unit => _jobs.Add(unit, JobKind.Stop))];
        return Task.WhenAll(jobs.Select(job => job.Completion));
    }

    /// <summary>Saves the text of a unit for this supervisor. A running unit continues with the old text.</summary>
    public void Load(string name, string text)
    {
        AtomicFile.WriteForThisBoot(Path.Combine(_options.LoadedUnits, name), Encoding.UTF8.GetBytes(text));
        Units.Reread(name);
    }

    /// <summary>Forgets a unit that was loaded. It must be idle.</summary>
    public void Unload(string name)
    {
        Drop(name);
        File.Delete(Path.Combine(_options.LoadedUnits, name));
    }

    private void Drop(string name)
    {
        if (Units.TryGet(name, out var unit))
        {
            Units.Drop(unit);
            _memories.Forget(unit);
        }
    }

    /// <summary>The names and texts of the units that were loaded here.</summary>
    public ImmutableDictionary<string, string> Loaded => Directory.EnumerateFiles(_options.LoadedUnits)
        .ToImmutableDictionary(path => Path.GetFileName(path), File.ReadAllText, StringComparer.Ordinal);

    public UnitJournal JournalOf(SupervisedUnit unit) => _journals.Of(unit.Name);

    public UnitJournal JournalOf(string name) => _journals.Of(name);

    /// <summary>True for every unit that exists, and for a removed unit whose journal is still there.</summary>
    public bool HasJournal(string name) => Units.Find(name) is not null || _journals.Has(name);

    /// <summary>Returns when the loop keeps up with outside events. A thread that posts events for all services calls it first.</summary>
    public void WaitForRoom() => _loop.WaitForRoom();

    /// <summary>
    /// Writes a message to the journal of the service that sent it. Messages of other processes are dropped, because they belong to no journal.
    /// </summary>
    public void OnSyslog(SyslogMessage message) => Post(() =>
    {
        bool isInGroup = ControlGroupRoot.UnitOf(message.Membership, _controlGroupRoot) is not null;
        var service = _host.Owners.Find(message.Sender) ?? UnitsOf(message.Membership).FirstOrDefault(service => isInGroup || service.HasSent(message));
        service?.OnSyslog(message);
    });

    /// <summary>Makes the guard end with this exit code after unitd has ended.</summary>
    public void EndGuardWith(int code) => _guard?.TellExitCode(code);

    public int JobCount => _jobs.All.Count;

    public int MonitorCount => _feed.FollowerCount;

    /// <summary>True if the unit's files on disk have changed since they were read.</summary>
    public bool IsStale(UnitDefinition definition) => _definitions.IsStale(definition);

    public void Dispose()
    {
        // After an orderly end, the results of this run are not needed any more.
        foreach (var unit in Units.All.Where(unit => unit.IsIdle))
        {
            _memories.Forget(unit);
        }

        _output.Dispose();
        _descriptors.Dispose();
        _watch.Dispose();
        _notify.Dispose();
        if (_controlGroupRoot is not null)
        {
            ControlGroupRoot.Remove(_controlGroupRoot);
        }
    }

    private void Post(Action step) => _loop.Post(step);

    private void Report(SupervisedUnit unit, string text, int priority)
    {
        // Jobs of a unit that belongs to the host are not logged, because unitd neither starts nor stops it.
        if (unit is not StandInUnit)
        {
            _journals.Report(unit.Name, text, priority);
        }
    }

    private void OnProcessExited(int pid, ProcessExit exit, string? membership)
    {
        // The last messages of the process come first. A service that ends right after READY=1 would otherwise count as never ready.
        _notify.Drain();
        Post(() => HandleExit(pid, exit, membership));
    }

    private void HandleExit(int pid, ProcessExit exit, string? membership)
    {
        if (_host.Owners.Take(pid) is var (unit, role))
        {
            unit.OnExited(pid, role, exit);
            return;
        }

        foreach (var service in UnitsOf(membership))
        {
            service.CheckGroup();
            _toCollect.Add(service);
        }
    }

    private void OnNotified(Notification message)
    {
        var (sender, fields, _) = message;
        if ((_host.Owners.Find(sender) as ServiceUnit)?.TryNotify(sender, fields) != true)
        {
            _ = UnitsOf(ControlGroupRoot.MembershipOf(sender)).OfType<ServiceUnit>().Any(service => service.TryNotify(sender, fields));
        }

        message.ReleaseSender();
    }

    /// <summary>Returns the units to which a process may belong. A cgroup names one unit. Without a cgroup, it may be any unit.</summary>
    private ProcessUnit[] UnitsOf(string? membership) => ControlGroupRoot.UnitOf(membership, _controlGroupRoot) is { } name
        ? Units.TryGet(name, out var unit) && unit is ProcessUnit service ? [service] : []
        : Units.Of<ProcessUnit>();

    private void OnClockSet(TimeSpan step)
    {
        _triggers.Startup += step;
        _booting.Write(_triggers.Startup);
    }

    private void OnTaken(SupervisedUnit unit)
    {
        unit.Touched = Touch;
        Touch(unit);
        if (unit is MountUnit mount)
        {
            _watch.CheckMounts(mount);
        }
    }

    private void Touch(SupervisedUnit unit)
    {
        _touched.Enqueue(unit);
        _jobs.NoteChange(unit);
    }

    /// <summary>Creates the unit for a file, a device or a service of the host. Returns null if the name stands for none of them.</summary>
    private SupervisedUnit? Create(string name, UnitDefinition? definition)
    {
        if (definition is not null)
        {
            return UnitName.Suffix(name) switch
            {
                "service" => new ServiceUnit(definition, _host),
                "mount" when definition.Mount is not null => new MountUnit(definition, _host),
                "timer" when definition.Timer is not null => new TimerUnit(definition, _triggers),
                "path" when definition.PathWatch is not null => new PathUnit(definition, _triggers, _descriptors),
                "socket" when definition.Socket is not null => new SocketUnit(definition, _triggers, _descriptors),
                "automount" when definition.Automount is not null => new AutomountUnit(definition, _triggers, _descriptors, new KernelAutofs()),
                _ => new PassiveUnit(definition, _time),
            };
        }

        if (DeviceUnit.PathOf(name) is { } path)
        {
            return new DeviceUnit(name, path, _triggers);
        }

        if (!_standIns.Knows(name))
        {
            return null;
        }

        _watch.Hurry();
        return new StandInUnit(new UnitDefinition { Name = name, Description = name }, _time);
    }
}
