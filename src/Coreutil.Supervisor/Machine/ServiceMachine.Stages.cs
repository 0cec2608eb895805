using System.Collections.Immutable;

namespace Coreutil.Supervisor.Machine;

/// <summary>
/// The stages. One method enters each stage. A stage without commands, or without a process to signal, leads to the next one in the same step.
/// </summary>
public sealed partial class ServiceMachine
{
    private void EnterCondition() => EnterFirst(ServiceState.Condition, settings.Condition, EnterStartPre);

    private void EnterStartPre() => EnterFirst(ServiceState.StartPre, settings.StartPre, EnterStart);

    private void EnterFirst(ServiceState stage, ImmutableArray<ServiceCommand> commands, Action next)
    {
        if (commands.Length > 0 && RefusesLeftOvers(stage))
        {
            EnterDead(ServiceResult.Resources, mayRestart: true);
            return;
        }

        EnterControl(stage, commands, settings.StartTimeout, next);
    }

    /// <summary>
    /// Refuses a start beside left-over processes if SIGKILL is disabled for them. Such a service, for example a database, must not run twice.
    /// </summary>
    private bool RefusesLeftOvers(ServiceState stage)
    {
        if (_view.IsGroupEmpty)
        {
            return false;
        }

        _actions.Add(new ServiceAction.TellLeftOvers(IsStarting: true));
        bool isRefused = !settings.SendsKill && settings.KillMode is KillMode.Mixed or KillMode.ControlGroup;
        if (isRefused)
        {
            _actions.Add(new ServiceAction.Report("Will not start SendSIGKILL=no service of type KillMode=control-group or mixed while processes exist", Priorities.Error));
            ReportRunFailure(stage, "Device or resource busy");
        }

        return isRefused;
    }

    private void EnterStart()
    {
        if (RefusesLeftOvers(ServiceState.Start))
        {
            EnterSignal(ServiceState.StopSigterm, ServiceResult.Resources);
            return;
        }

        if (settings.Start.Length == 0)
        {
            // A oneshot service may have ExecStop= commands only.
            Enter(ServiceState.Start);
            EnterStartPost();
            return;
        }

        if (settings.Type == ServiceType.Forking)
        {
            Enter(ServiceState.Start);
            ArmAfter(settings.StartTimeout);
            RunControl(ServiceState.Start);
            return;
        }

        (_nextMain, _isMainCommandOver) = (0, false);
        RunMain();
        if (settings.Type is ServiceType.Simple or ServiceType.Idle)
        {
            Arm(null);
            EnterStartPost();
            return;
        }

        Enter(ServiceState.Start);
        ArmAfter(settings.StartTimeout);
    }

    private void EnterStartPost()
    {
        FeedWatchdog();
        _runDeadline = null;
        EnterControl(ServiceState.StartPost, settings.StartPost, settings.StartTimeout, () => EnterRunning(ServiceResult.Success));
    }

    private void EnterRunning(ServiceResult result)
    {
        _reloadRequest = null;
        Keep(result);
        if (Result != ServiceResult.Success)
        {
            EnterSignal(ServiceState.StopSigterm, ServiceResult.Success);
        }
        else if (IsServing)
        {
            if (_lastNotification == ServiceNotification.Stopping)
            {
                EnterStopByItself();
                return;
            }

            bool isReloading = _lastNotification == ServiceNotification.Reloading;
            Enter(isReloading ? ServiceState.Reload : ServiceState.Running);
            _runDeadline ??= _now + settings.LongestRun;
            Arm(isReloading ? _now + settings.StartTimeout : _runDeadline);
        }
        else if (_isMounted == false)
        {
            EnterDead(ServiceResult.Protocol, mayRestart: false);
        }
        else if (settings.RemainsAfterExit)
        {
            Arm(null);
            Enter(ServiceState.Exited);
        }
        else
        {
            EnterStop(ServiceResult.Success);
        }
    }

    /// <summary>True if the main process is alive. If the main process is not known, any process of the unit counts.</summary>
    private bool IsServing => _isMainKnown ? _view.IsMainAlive : !_view.IsGroupEmpty;

    /// <summary>Handles STOPPING=1. The service is treated as if it had received the signal to end.</summary>
    private void EnterStopByItself()
    {
        Enter(ServiceState.StopSigterm);
        ArmAfter(settings.StopTimeout);
    }

    private void EnterStop(ServiceResult result)
    {
        Keep(result);
        EnterControl(ServiceState.Stop, settings.Stop, settings.StopTimeout, () => EnterSignal(ServiceState.StopSigterm, ServiceResult.Success));
    }

    private void EnterSignal(ServiceState stage, ServiceResult result)
    {
        Keep(result);
        var purpose = stage switch
        {
            ServiceState.StopWatchdog or ServiceState.FinalWatchdog => KillPurpose.Watchdog,
            ServiceState.StopSigkill or ServiceState.FinalSigkill => KillPurpose.Final,
            ServiceState.StopSigterm when _isRestarting => KillPurpose.Restart,
            _ => KillPurpose.Terminate,
        };
        var kills = KillPolicy.Signal(settings, purpose, _view);
        if (kills.Length > 0)
        {
            _actions.AddRange(kills);
            Enter(stage);
            ArmAfter(purpose == KillPurpose.Watchdog ? settings.AbortTimeout : settings.StopTimeout);
            return;
        }

        // No process was signalled. Try SIGKILL, which also targets processes that SIGTERM skips, then enter the next stage.
        switch (stage)
        {
            case ServiceState.StopSigterm or ServiceState.StopWatchdog when settings.SendsKill:
                EnterSignal(ServiceState.StopSigkill, ServiceResult.Success);
                break;
            case ServiceState.StopSigterm or ServiceState.StopWatchdog or ServiceState.StopSigkill:
                EnterStopPost(ServiceResult.Success);
                break;
            case ServiceState.FinalSigterm or ServiceState.FinalWatchdog when settings.SendsKill:
                EnterSignal(ServiceState.FinalSigkill, ServiceResult.Success);
                break;
            default:
                EnterDead(ServiceResult.Success, mayRestart: true);
                break;
        }
    }

    private void EnterStopPost(ServiceResult result)
    {
        Keep(result);
        EnterControl(ServiceState.StopPost, settings.StopPost, settings.StopTimeout, () => EnterSignal(ServiceState.FinalSigterm, ServiceResult.Success));
    }

    private void EnterDead(ServiceResult result, bool mayRestart)
    {
        Keep(result);
        if (_isMounted == true)
        {
            Arm(null);
            Enter(ServiceState.Exited);
            return;
        }

        bool restarts = mayRestart && !_isRestartForbidden && RestartPolicy.Restarts(settings, Result, MainExit);
        bool isRestarting = restarts || _isRestarting;
        _isRestarting = false;
        _actions.Add(new ServiceAction.ArmWatchdog(null));
        _actions.Add(ServiceAction.Report.OfEnd(Result));
        _actions.Add(new ServiceAction.TellLeftOvers(IsStarting: false));

        // systemd is also down for a moment before it waits for the restart. Clients that follow the states see this.
        Enter(Result is ServiceResult.Success or ServiceResult.ExecCondition ? ServiceState.Dead : ServiceState.Failed);
        _actions.Add(new ServiceAction.Clear(isRestarting));

        if (restarts)
        {
            Enter(ServiceState.AutoRestart);
            ArmAfter(settings.RestartDelay);
            return;
        }

        _isCounterStale = true;
        Arm(null);
    }

    private void EnterControl(ServiceState stage, ImmutableArray<ServiceCommand> commands, TimeSpan? timeout, Action next)
    {
        if (commands.Length == 0)
        {
            next();
            return;
        }

        Enter(stage);
        ArmAfter(timeout);
        RunControl(stage);
    }

    private void RunControl(ServiceState stage)
    {
        (_controlStage, _nextControl) = (stage, 0);
        RunNextControl();
    }

    // A command that is about to start counts as alive for the rest of this step.
    private void RunNextControl()
    {
        _actions.Add(new ServiceAction.Run(CommandsOf(_controlStage)[_nextControl], ProcessRole.Control));
        _view = _view with { IsControlAlive = true, IsGroupEmpty = false };
    }

    private ImmutableArray<ServiceCommand> CommandsOf(ServiceState? stage) => stage switch
    {
        ServiceState.Condition => settings.Condition,
        ServiceState.StartPre => settings.StartPre,
        ServiceState.Start => settings.Start,
        ServiceState.StartPost => settings.StartPost,
        ServiceState.Reload => settings.Reload,
        ServiceState.Stop => settings.Stop,
        ServiceState.StopPost => settings.StopPost,
        _ => [],
    };

    private void RunMain()
    {
        _actions.Add(new ServiceAction.Run(settings.Start[_nextMain], ProcessRole.Main));
        _view = _view with { IsMainAlive = true, IsGroupEmpty = false };
        _isMainKnown = true;
    }

    /// <summary>Keeps the first failure, because <see cref="Result"/> reports that one.</summary>
    private void Keep(ServiceResult result) => Result = Result == ServiceResult.Success ? result : Result;

    private void Enter(ServiceState state)
    {
        if (ServiceNames.ActiveState(State, settings.Type) != ServiceNames.ActiveState(state, settings.Type))
        {
            ChangedAt = _now;
        }

        if (State != state)
        {
            State = state;
            _actions.Add(new ServiceAction.Entered(state));
        }
    }

    private void ArmAfter(TimeSpan? delay) => Arm(delay is { } span ? _now + span : null);

    private void Arm(DateTimeOffset? deadline)
    {
        _deadline = deadline;
        _actions.Add(new ServiceAction.ArmTimer(deadline));
    }
}
