using System.Collections.Immutable;
using System.Globalization;

namespace Coreutil.Supervisor.Machine;

/// <summary>
/// Handles reload jobs. ExecReload= runs first. A service of Type=notify-reload then gets its signal, unless it has begun to reload
/// meanwhile. It answers with RELOADING=1, and with READY=1 when it has finished (systemd.service(5)).
/// </summary>
public sealed partial class ServiceMachine
{
    /// <summary>When the reload was requested, in microseconds of the monotonic clock. Null unless RELOADING=1 is still awaited.</summary>
    private long? _reloadRequest;

    /// <summary>True if the service has not confirmed yet that it carries out the requested reload.</summary>
    public bool IsAwaitingReload => State == ServiceState.Reload && _reloadRequest is not null;

    /// <summary>Carries out a reload job. Only a running service that can reload has one.</summary>
    /// <param name="monotonic">The time in microseconds of the clock that the service uses for MONOTONIC_USEC=.</param>
    /// <param name="now">The time.</param>
    /// <param name="view">The processes that are alive.</param>
    public ImmutableArray<ServiceAction> Reload(long monotonic, DateTimeOffset now, ProcessView view)
    {
        Begin(now, view);
        if (State is ServiceState.Running or ServiceState.Exited)
        {
            ReloadResult = ServiceResult.Success;
            _reloadRequest = settings.ReloadSignal is null ? null : monotonic;
            Enter(ServiceState.Reload);
            EnterControl(ServiceState.Reload, settings.Reload, settings.StartTimeout, () => LeaveReloadCommands(ServiceResult.Success));
        }

        return Finish();
    }

    private void LeaveReloadCommands(ServiceResult result)
    {
        ReloadResult = result;
        if (result == ServiceResult.Success && IsAwaitingReload && _view.IsMainAlive && settings.ReloadSignal is { } signal)
        {
            _actions.Add(new ServiceAction.Kill(KillTarget.Main, signal));
            _actions.Add(new ServiceAction.Kill(KillTarget.Main, Signals.Continue));
            ArmAfter(settings.StartTimeout);
            return;
        }

        EnterRunning(ServiceResult.Success);
    }

    /// <summary>A reload that began before the request is no answer to it, because it may have read the old configuration.</summary>
    private bool AnswersReloadRequest(IReadOnlyList<KeyValuePair<string, string>> fields)
    {
        string? stamp = fields.LastOrDefault(field => field.Key == "MONOTONIC_USEC").Value;
        return IsAwaitingReload
            && fields.Any(field => field is { Key: "RELOADING", Value: "1" })
            && long.TryParse(stamp, NumberStyles.None, CultureInfo.InvariantCulture, out long begin)
            && begin >= _reloadRequest;
    }
}
