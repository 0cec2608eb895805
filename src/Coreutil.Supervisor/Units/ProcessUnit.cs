using System.Collections.Immutable;
using Coreutil.Core.Linux;
using Coreutil.Supervisor.Exec;
using Coreutil.Supervisor.Loading;
using Coreutil.Supervisor.Machine;
using Coreutil.Supervisor.Processes;
using Coreutil.Supervisor.State;
using Coreutil.Units;

namespace Coreutil.Supervisor.Units;

/// <summary>
/// The shell around a <see cref="ServiceMachine"/>. It carries out the machine's actions and reports events to it. Used only on the supervisor's loop.
/// </summary>
public abstract partial class ProcessUnit : SupervisedUnit
{
    private static readonly TimeSpan _pidFilePeriod = TimeSpan.FromMilliseconds(100);

    private readonly ServiceHost _host;
    private readonly ProcessGroup _group;
    private readonly LimitedGroup _limits;
    private readonly PrivateNetwork _network = new();
    private readonly DaemonSearch _daemon;
    private readonly ServiceOutput _output;
    private readonly OneShotTimer _stageTimer;
    private readonly OneShotTimer _watchdogTimer;
    private readonly OneShotTimer _pidFileTimer;
    private ServiceMachine _machine;
    private ProcessIdentity? _main;
    private ProcessIdentity? _control;
    private string _invocation = "";
    private int? _toldOf;
    private int _lastPid;
    private (ProcessRole Role, string Why)? _refusal;

    protected ProcessUnit(UnitDefinition definition, ServiceHost host)
        : base(definition)
    {
        _host = host;
        _machine = new ServiceMachine(definition.Service);
        _group = new ProcessGroup(host.ControlGroupRoot is { } root ? Path.Combine(root, definition.Name) : null, host.Processes, () => _invocation);
        _daemon = new DaemonSearch(_group, pid => host.Owners.Find(pid) is { } owner && owner != this ? owner.Name : null);
        _limits = new LimitedGroup(_group.Directory);
        _output = new ServiceOutput(host, definition.Name, () => Definition, () => MainPid ?? ControlPid ?? _lastPid);
        _stageTimer = new(host.Time, host.Post, () => Apply(_machine.OnTimer(Now, View)));
        _watchdogTimer = new(host.Time, host.Post, () => Apply(_machine.OnWatchdog(Now, View)));
        _pidFileTimer = new(host.Time, host.Post, LookForPidFile);
    }

    public override UnitState State => Definition.LoadError is not null && _machine.IsIdle
        ? new(Definition.LoadState, "inactive", "dead")
        : new(Definition.LoadState, ServiceNames.ActiveState(_machine.State, _machine.Settings.Type), SubStateOf(_machine.State));

    public override ServiceResult Result => _machine.Result;

    /// <summary>True while the unit has processes. A stop may leave some (KillMode=process), and the unit is remembered as long as they live.</summary>
    public override bool HasLeftOvers => !_group.IsEmpty;

    public override bool IsWaitingToRestart => _machine.State == ServiceState.AutoRestart;

    /// <summary>A process that a stop has left behind has no role any more.</summary>
    public int? MainPid => _machine.IsIdle ? null : _main?.Pid;

    public int? ControlPid => _machine.IsIdle ? null : _control?.Pid;

    public ProcessExit? MainExit => _machine.MainExit;

    public int RestartCount => _machine.RestartCount;

    public bool IsRestartClean => RestartCount > 0 && _machine.IsRestartClean;

    public string StatusText => _machine.StatusText;

    public ServiceState Stage => _machine.State;

    public string Invocation => _invocation;

    public ServiceResult ReloadResult => _machine.ReloadResult;

    /// <summary>The path of the unit's cgroup as in /proc/PID/cgroup. Null if it has none.</summary>
    public string? ControlGroupPath => ControlGroupRoot.PathOf(_group.Directory);

    /// <summary>Reads a file of the unit's cgroup. Returns null if the host has no controller for it.</summary>
    public string? ReadGroupFile(string file) => _group.Directory is { } directory ? SmallFile.TryReadText(Path.Combine(directory, file))?.TrimEnd('\n') : null;

    public IReadOnlyList<int> Processes => _group.ReadProcesses();

    /// <summary>The results of the commands that the service was last started with. Reading the unit files again does not change them.</summary>
    public CommandRuns Runs { get; } = new();

    public ServiceSettings Settings => _machine.Settings;

    /// <inheritdoc cref="CommandSpecs.EnvironmentOf"/>
    public Dictionary<string, string> ReadEnvironment() => _host.Commands.EnvironmentOf(Credentials.Take(Definition.Context), _invocation);

    public override void Redefine(UnitDefinition definition)
    {
        base.Redefine(definition);
        if (_machine.State == ServiceState.Dead)
        {
            Renew();
        }
    }

    public override void Stop(bool isRestart) => Apply(_machine.Stop(isRestart, Now, View));

    public override void OnClockSet(TimeSpan by)
    {
        _machine.OnClockSet(by);
        _stageTimer.OnClockSet(by);
        _watchdogTimer.OnClockSet(by);
        base.OnClockSet(by);
    }

    public override void ResetFailed()
    {
        base.ResetFailed();
        Apply(_machine.ResetFailed());
    }

    public override void Collect()
    {
        base.Collect();
        Runs.Clear();
        _machine = new ServiceMachine(Definition.Service);
    }

    public virtual void OnExited(int pid, ProcessRole role, ProcessExit exit)
    {
        if (_foreign.Remove(pid) && _host.Owners.Find(pid) == this)
        {
            // The supervisor removes only its own children. The kernel may already have given the number to a process of another service.
            _host.Owners.Take(pid);
        }

        _output.Drain(isAll: _group.IsEmpty);
        Runs.End(pid, exit, Moment.At(Now), exit.IsOfExecutor ? _output.TakeFailure() : null);
        if (role == ProcessRole.Main && pid == _main?.Pid)
        {
            _main = null;
            Apply(_machine.OnMainExited(exit, Now, View));
        }
        else if (role == ProcessRole.Control && pid == _control?.Pid)
        {
            _control = null;
            Apply(_machine.OnControlExited(exit, Now, View));
        }

        CheckGroup();
    }

    /// <summary>Checks whether the last process of the unit has ended. Called after the end of a process that unitd cannot assign by its PID.</summary>
    public void CheckGroup()
    {
        if (!_machine.IsIdle && _machine.State != ServiceState.AutoRestart && _group.IsEmpty)
        {
            Apply(_machine.OnGroupEmpty(Now, View));
        }
    }

    /// <summary>Returns true if a process of this unit sent the message. Without a cgroup, the sender's session shows it.</summary>
    public bool HasSent(SyslogMessage message) => _group.Leaders.Any(session => session == message.Session) || _group.ReadProcesses().Contains(message.Sender);

    /// <summary>Writes a syslog(3) message of one of the unit's processes to the journal.</summary>
    public void OnSyslog(SyslogMessage message) => _output.Write(message.Sender, message.Identifier, (message.Priority, message.Text));

    public override void Forget()
    {
        _stageTimer.Arm(null);
        _watchdogTimer.Arm(null);
        _output.Forget();
        _group.Remove();
    }

    protected virtual void NoteEntered(ServiceState state) => NotePassage(new(Definition.LoadState, ServiceNames.ActiveState(state, _machine.Settings.Type), SubStateOf(state)));

    /// <summary>Throws an IOException if the next command would do harm.</summary>
    protected virtual void BeforeRun()
    {
    }

    protected virtual string SubStateOf(ServiceState state) => ServiceNames.SubState(state);

    protected bool IsAwaitingReload => _machine.IsAwaitingReload;

    protected override DateTimeOffset Now => _host.Time.GetUtcNow();

    protected override void Activate()
    {
        if (_machine.Settings != Definition.Service)
        {
            Renew();
        }

        if (Definition.Ignored.Length > 0 && _toldOf != Definition.Fingerprint)
        {
            _toldOf = Definition.Fingerprint;
            Report($"unitd does not carry out {Listed(Definition.Ignored)}", Priorities.Notice);
        }

        Runs.Clear();
        _invocation = Guid.NewGuid().ToString("N");
        Apply(_machine.Start(Now, View));
    }

    protected override void RefuseStart() =>
        Apply(_machine.RefuseStart("Start request repeated too quickly.", ServiceResult.StartLimitHit, Now, View));

    /// <summary>The group counts as empty only without a main and a control process: a process that has just started is not in its cgroup yet.</summary>
    private ProcessView View => new(_main is not null, _control is not null, _main is null && _control is null && _group.IsEmpty, _machine.IsIdle ? null : _daemon.Find(_machine.Settings, ControlPid).Pid);

    private string PrivateDirectory => Path.Combine(ServiceDirectories.PrivateIn(_host.StateDirectory), Definition.Name);

    private CredentialsPlace Credentials => new(Name, _host.StateDirectory);

    private static string Listed(IEnumerable<string> names) => string.Join(", ", names.Select(name => $"{name}="));

    private void RequestRestart()
    {
        if (IsWaitingToRestart && _host.EnqueueRestart(Name) is { } reason)
        {
            Apply(_machine.RefuseStart($"Failed to schedule restart job: {reason}", ServiceResult.Resources, Now, View));
        }
    }

    private void LookForPidFile()
    {
        Apply(_machine.OnPidFile(Now, View));
        CheckGroup();
    }

    /// <summary>Reports an event that only a derived unit type knows.</summary>
    protected void Apply(Func<ServiceMachine, ProcessView, ImmutableArray<ServiceAction>> happened) => Apply(happened(_machine, View));

    private void Apply(ImmutableArray<ServiceAction> actions)
    {
        _refusal = null;
        foreach (var action in actions)
        {
            switch (action)
            {
                case ServiceAction.Run run:
                    Run(run);
                    break;
                case ServiceAction.Kill kill:
                    Kill(kill);
                    break;
                case ServiceAction.ArmTimer arm:
                    _stageTimer.Arm(arm.Deadline);
                    break;
                case ServiceAction.ArmWatchdog arm:
                    _watchdogTimer.Arm(arm.Deadline);
                    break;
                case ServiceAction.AdoptMain adopt:
                    TakeAsMain(adopt.Pid);
                    break;
                case ServiceAction.Entered entered when _refusal is null:
                    NoteEntered(entered.State);
                    break;
                case ServiceAction.Clear clear:
                    Clear(clear.IsRestarting);
                    break;
                case ServiceAction.RequestRestart:
                    _host.Post(RequestRestart);
                    break;
                case ServiceAction.PropagateReload:
                    _host.Post(() => _host.PropagateReload(this));
                    break;
                case ServiceAction.TellLeftOvers left:
                    TellLeftOvers(left.IsStarting);
                    break;
                case ServiceAction.TellMissingPidFile missing when !File.Exists(_machine.Settings.PidFile):
                    Report($"Can't open PID file {_machine.Settings.PidFile} (yet?) after {ServiceNames.SubState(missing.After)}: No such file or directory");
                    break;
                case ServiceAction.TellMissingPidFile when _daemon.Find(_machine.Settings, ControlPid).Refusal is { } refusal:
                    Report(refusal, Priorities.Error);
                    break;
                case ServiceAction.Report report:
                    Report(report.Text, report.Priority);
                    break;
            }
        }

        if (_refusal is var (role, why))
        {
            // Report the failure before other units see the state that a successful start would have led to.
            Apply(_machine.OnRunFailed(role, why, Now, View));
            return;
        }

        _pidFileTimer.Arm(_machine.IsAwaitingPidFile ? Now + _pidFilePeriod : null);
        if (_machine.IsIdle)
        {
            _group.Remove();
            _limits.Remove(Definition.Context.GroupLimits);
            _host.Commands.Release(Definition.Context);
            _network.Close();
            CloseOutput();
        }

        Touched(this);
    }

    /// <summary>Uses the changed unit files while the service is down. Its result and those of its last commands are kept.</summary>
    private void Renew()
    {
        var (runs, main) = (Runs.Remember(_machine.Settings), Runs.Main);
        var memory = _machine.Remember();
        _machine = new ServiceMachine(Definition.Service);
        _machine.Recall(memory);
        Runs.Recall(_machine.Settings, runs, main);
    }

    private void Clear(bool isRestarting)
    {
        if (_machine.Settings.PidFile is { } file)
        {
            Delete(file, HeldPath.Delete);
        }

        foreach (string directory in ServiceDirectories.LeftBy(Credentials.Take(Definition.Context), PrivateDirectory, isRestarting))
        {
            Delete(directory, HeldPath.DeleteLarge);
        }

        if (Credentials.OwnClaim is { } claim)
        {
            Delete(claim, HeldPath.Delete);
        }
    }

    /// <summary>Deletes a path. A failure is only logged, because the remaining paths must still be deleted: they may contain secrets.</summary>
    private void Delete(string path, Action<string> delete)
    {
        try
        {
            delete(path);
        }
        catch (Exception refused) when (refused is IOException or UnauthorizedAccessException)
        {
            Report($"Failed to clean up: {refused.Message}", Priorities.Warning);
        }
    }

    /// <summary>Closes the output pipe if no process holds it any more. Without a cgroup unitd cannot know that, and keeps the pipe open.</summary>
    private void CloseOutput()
    {
        if (_group.Directory is not null && _group.IsEmpty)
        {
            _output.Close();
        }
    }

    private void Set(ProcessIdentity process, ProcessRole role)
    {
        _lastPid = process.Pid;
        if (role == ProcessRole.Main)
        {
            _main = process;
            Runs.BeginMain(process.Pid, Moment.At(Now));
        }
        else
        {
            _control = process;
        }
    }

    private void Run(ServiceAction.Run run)
    {
        try
        {
            BeforeRun();
            int output = _output.Open();
            _group.Prepare();
            var (limited, missing) = _limits.Apply(Definition.Context.GroupLimits);
            if (missing.Length > 0 && run.Role == ProcessRole.Main)
            {
                Report($"This host has no controller for {Listed(missing)}: the service runs without", Priorities.Warning);
            }

            bool isMain = run.Role == ProcessRole.Main || (_machine.Settings.Type == ServiceType.Forking && _machine.State == ServiceState.Start);
            (int Descriptor, string Name)[] sockets = isMain ? [.. _host.Sockets().SelectMany(socket => socket.SocketsFor(Name))] : [];
            bool isReported = isMain && _machine.Settings.Type == ServiceType.Exec;
            var context = Credentials.Take(Definition.Context);
            var circumstances = CircumstancesOf(run.Role, [.. sockets.Select(socket => socket.Name)], limited);
            var spec = _host.Commands.SpecOf(Credentials.Adapt(run.Command, context), context, circumstances);
            spec = spec with { OomScoreAdjust = spec.OomScoreAdjust ?? _host.OomScoreOf(Definition.Path) };
            bool isIdle = run.Role == ProcessRole.Main && _machine.Settings.Type == ServiceType.Idle;
            int[] passed = [.. sockets.Select(socket => socket.Descriptor), .. isIdle ? (int[])[_host.Idle.Join()] : []];
            Action<bool>? onExecuted = isReported ? isDone => _host.Post(() => OnExecuted(isDone)) : null;
            _host.Children.Spawn(spec with { IsIdle = isIdle }, output, passed, onExecuted, pid =>
            {
                _host.Owners.Set(pid, this, run.Role);
                _group.Add(pid, isLeader: !spec.StaysInGroup);
                Runs.Begin(run.Command, pid, Moment.At(Now));
                Set(ProcessIdentity.TryRead(pid, isDeadToo: true) ?? new(pid, 0), run.Role);
            });
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            if (failure is EnvironmentFileException { Path: var file })
            {
                Report($"Failed to load environment files: {failure.Message} ({file})", Priorities.Error);
            }

            // The machine is in the middle of a step. Report the failure to it after the step.
            _refusal = (run.Role, SystemError.TextOf(failure));
        }
    }

    /// <summary>Returns the service whose end has started this one. Null if there is none, or more than one.</summary>
    private ProcessUnit? FindStarter()
    {
        var starters = _host.StartersOf(this);
        if (starters.Length > 1)
        {
            Report($"multiple trigger source candidates for exit status propagation ({starters[0].Name}, {starters[1].Name}), skipping.", Priorities.Warning);
        }

        return starters is [ProcessUnit only] ? only : null;
    }

    /// <summary>Called when the executor has started the command, or has failed. A failed executor ends, and its exit reports the reason.</summary>
    private void OnExecuted(bool isDone)
    {
        if (isDone)
        {
            Apply(_machine.OnExecuted(Now, View));
        }
    }

    private CommandCircumstances CircumstancesOf(ProcessRole role, ImmutableArray<string> sockets, ImmutableArray<string> limited)
    {
        bool isEnding = role == ProcessRole.Control && _machine.State is ServiceState.Stop or ServiceState.StopPost;
        bool isStart = role == ProcessRole.Main || _machine.State is ServiceState.Condition or ServiceState.StartPre or ServiceState.Start or ServiceState.StartPost;
        return new()
        {
            InvocationId = _invocation,
            Remark = RemarkOnce,
            IsStart = isStart,
            MainPid = role == ProcessRole.Control ? MainPid : null,
            Result = isEnding ? _machine.Result : null,
            MainExit = _machine.MainExit,
            Monitored = role == ProcessRole.Main || _machine.State is ServiceState.StartPre or ServiceState.Start ? FindStarter() : null,
            NotifySocket = _machine.Settings.NotifyAccess == NotifyAccess.None ? null : _host.NotifyAddress,
            Watchdog = role == ProcessRole.Main ? _machine.Settings.Watchdog : null,
            DescriptorNames = sockets,
            ControlGroupFiles = [.. _group.JoinFile is { } file ? (string[])[file] : [], .. limited],
            Network = Definition.Context.HasPrivateNetwork ? _network.Open(_group.ReadProcesses()) : null,
            PrivateDirectory = PrivateDirectory,
        };
    }
}
