using Coreutil.Core.Linux;
using Coreutil.Supervisor.Loading;
using Coreutil.Supervisor.Machine;
using Coreutil.Supervisor.Mounts;
using Coreutil.Supervisor.Processes;
using Coreutil.Supervisor.State;
using Coreutil.Units;

namespace Coreutil.Supervisor.Units;

/// <summary>
/// Starts its mount unit when a process accesses the directory. The process waits until the file system is mounted. Stops the mount unit when the file system
/// was not used for TimeoutIdleSec= (systemd.automount(5)).
/// </summary>
public sealed class AutomountUnit : TriggerUnit
{
    private readonly DescriptorWatch _watch;
    private readonly OneShotTimer _expiry;
    private readonly HashSet<uint> _awaitingMount = [];
    private readonly HashSet<uint> _awaitingUnmount = [];
    private readonly IAutofs _kernel;
    private IAutofsMount? _autofs;

    internal AutomountUnit(UnitDefinition definition, TriggerHost host, DescriptorWatch watch, IAutofs kernel)
        : base(definition, host)
    {
        (_watch, _kernel) = (watch, kernel);
        _expiry = new(host.Time, host.Post, LookForIdle);
    }

    /// <summary>True while a process waits for the file system.</summary>
    public bool IsAwaited => _awaitingMount.Count > 0;

    public override void Stop(bool isRestart)
    {
        Close();
        Leave();
    }

    public override void Forget() => Close();

    public override void OnTriggeredChanged(SupervisedUnit triggered)
    {
        if (Sub is not (TriggerState.Waiting or TriggerState.Running))
        {
            return;
        }

        if (triggered.IsStartLimitHit)
        {
            Fail(ServiceResult.MountStartLimitHit);
        }
        else if (!Host.HasJob(triggered.Name))
        {
            Follow(triggered);
        }
    }

    public override void OnTriggeredJobEnded(SupervisedUnit triggered) => OnTriggeredChanged(triggered);

    protected override void Activate()
    {
        try
        {
            Directory.CreateDirectory(Settings.Where, (UnixFileMode)Settings.DirectoryMode);
            if (HeldPath.WhyNoMountPoint(Settings.Where) is { } refusal)
            {
                Report(refusal, Priorities.Error);
                Enter(TriggerState.Failed, ServiceResult.Resources);
                return;
            }

            _autofs = _kernel.Mount(Settings.Where, Settings.ExtraOptions, Settings.IdleTimeout);
            Await();
            Enter(TriggerState.Waiting);
        }
        catch (Exception refused) when (refused is IOException or UnauthorizedAccessException)
        {
            Enter(TriggerState.Failed, ServiceResult.Resources);
        }
    }

    protected override string? WhyNot() =>
        base.WhyNot() ?? (MountTable.IsMountPoint(Settings.Where) ? $"Path {Settings.Where} is already a mount point, refusing start." : null);

    /// <summary>
    /// Takes over the autofs mount of the previous supervisor. The kernel releases the waiting processes with an error, and sends new requests to this
    /// supervisor.
    /// </summary>
    protected override void Resume(TriggerMemory memory)
    {
        if (Sub is not (TriggerState.Waiting or TriggerState.Running))
        {
            return;
        }

        try
        {
            _autofs = _kernel.TakeOver(Settings.Where, Settings.IdleTimeout);
            Await();
            ArmExpiry();
        }
        catch (IOException)
        {
            Fail(ServiceResult.Resources);
        }
    }

    private AutomountSettings Settings => Definition.Automount!;

    private void Await() => _watch.Watch(_autofs!.Pipe, () => Host.Post(OnRequest));

    private void OnRequest()
    {
        if (_autofs is null)
        {
            return;
        }

        if (_autofs.TryRead() is not { } request)
        {
            Report("Got hangup/error on autofs pipe from kernel. Likely our automount point has been unmounted by someone or something else?", Priorities.Error);
            Fail(ServiceResult.Unmounted);
            return;
        }

        Await();
        (request.IsExpiry ? _awaitingUnmount : _awaitingMount).Add(request.Token);
        if (request.IsExpiry)
        {
            _expiry.Arm(null);
        }
        else
        {
            Report($"Got automount request for {Settings.Where}, triggered by {request.Process} ({ProcessIdentity.NameOf(request.Process)})");
        }

        string? refusal = request.IsExpiry ? Host.Stop(Settings.Mount) : Host.Start(Settings.Mount);
        if (refusal is not null)
        {
            Fail(ServiceResult.Resources);
        }
        else if (!request.IsExpiry)
        {
            Enter(TriggerState.Running);
        }
    }

    private void Follow(SupervisedUnit mount)
    {
        if (mount.IsActive)
        {
            Answer(_awaitingMount, 0);
            Answer(_awaitingUnmount, AutofsMount.NoSuchDevice);
            Enter(TriggerState.Running);
            ArmExpiry();
        }
        else if (mount.IsIdle)
        {
            Answer(_awaitingUnmount, mount.State.Activity == Activity.Failed ? AutofsMount.NoSuchDevice : 0);
            Answer(_awaitingMount, AutofsMount.NoSuchDevice);
            _expiry.Arm(null);
            Enter(TriggerState.Waiting);
        }
    }

    private void Answer(HashSet<uint> waiting, int error)
    {
        foreach (uint token in waiting)
        {
            _autofs?.Answer(token, error);
        }

        waiting.Clear();
    }

    // systemd checks at the same interval.
    private void ArmExpiry()
    {
        if (Sub == TriggerState.Running && Settings.IdleTimeout is { } timeout)
        {
            _expiry.Arm(Now + TimeSpan.FromSeconds(Math.Max(1, timeout.TotalSeconds / 3)));
        }
    }

    private void LookForIdle()
    {
        // Each request blocks a thread until the file system is unmounted.
        if (_awaitingUnmount.Count == 0)
        {
            _autofs?.BeginExpiring();
        }

        ArmExpiry();
    }

    private void Fail(ServiceResult result)
    {
        Close();
        Enter(TriggerState.Failed, result);
    }

    private void Close()
    {
        _expiry.Arm(null);
        if (_autofs is null)
        {
            return;
        }

        Answer(_awaitingMount, AutofsMount.HostDown);
        Answer(_awaitingUnmount, AutofsMount.HostDown);
        _watch.Unwatch(_autofs.Pipe);
        _autofs.Unmount();
        _autofs = null;
    }
}
