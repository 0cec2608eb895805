using System.Collections.Immutable;
using System.Globalization;
using Coreutil.Core.Terminals;
using Coreutil.Units.Files;

namespace Coreutil.Supervisor.Machine;

public enum ServiceNotification
{
    None,
    Ready,
    Reloading,
    Stopping,
}

/// <summary>Handles sd_notify(3) messages, in which a service reports its state.</summary>
public sealed partial class ServiceMachine
{
    /// <summary>Handles one datagram of the notification socket. It has one assignment on each line.</summary>
    /// <param name="fields">The name and the value of each line.</param>
    /// <param name="isMainPidAlive">Returns true if the process that MAINPID= names belongs to this unit.</param>
    /// <param name="now">The time.</param>
    /// <param name="view">The processes that are alive.</param>
    public ImmutableArray<ServiceAction> OnNotified(
        IReadOnlyList<KeyValuePair<string, string>> fields, Func<int, bool> isMainPidAlive, DateTimeOffset now, ProcessView view)
    {
        Begin(now, view);
        foreach (var (name, value) in fields)
        {
            switch (name)
            {
                case "MAINPID" when int.TryParse(value, NumberStyles.None, CultureInfo.InvariantCulture, out int pid) && IsUp && isMainPidAlive(pid):
                    AdoptMain(pid);
                    break;
                case "STATUS":
                    StatusText = PlainText.Of(value);
                    break;
                case "EXTEND_TIMEOUT_USEC" when ReadMicroseconds(value) is { } extension && _deadline is { } deadline && _now + extension > deadline:
                    Arm(_now + extension);
                    break;
                case "WATCHDOG_USEC" when ReadMicroseconds(value) is { } silence:
                    _watchdog = silence;
                    FeedWatchdog();
                    break;
                case "WATCHDOG" when value == "1":
                    FeedWatchdog();
                    break;
                case "WATCHDOG" when value == "trigger":
                    EnterWatchdog($"Watchdog request (last status: {(StatusText.Length == 0 ? "<unset>" : StatusText)})!");
                    break;
            }
        }

        // If a message contains several states, the last one counts.
        var states = fields.Where(field => field.Value == "1").Select(field => field.Key switch
        {
            "READY" => ServiceNotification.Ready,
            "RELOADING" => ServiceNotification.Reloading,
            "STOPPING" => ServiceNotification.Stopping,
            _ => ServiceNotification.None,
        }).Where(state => state != ServiceNotification.None).ToArray();
        if (AnswersReloadRequest(fields))
        {
            // One message may report both the beginning and the end of the reload, in any order.
            _reloadRequest = null;
            OnState(states.Contains(ServiceNotification.Ready) ? ServiceNotification.Ready : ServiceNotification.Reloading);
        }
        else if (states.Length > 0)
        {
            OnState(states[^1]);
        }

        return Finish();
    }

    /// <summary>Called when the service has been silent for WatchdogSec=.</summary>
    public ImmutableArray<ServiceAction> OnWatchdog(DateTimeOffset now, ProcessView view)
    {
        Begin(now, view);
        EnterWatchdog($"Watchdog timeout (limit {TimeText.Span(Watchdog)})!");
        return Finish();
    }

    private bool IsUp => State is ServiceState.Start or ServiceState.StartPost or ServiceState.Running or ServiceState.Reload;

    private void OnState(ServiceNotification state)
    {
        _lastNotification = state;
        switch (State, state)
        {
            case (ServiceState.Start, ServiceNotification.Ready) when settings.Type == ServiceType.Notify:
                EnterStartPost();
                break;
            case (ServiceState.Running, ServiceNotification.Reloading):
                EnterRunning(ServiceResult.Success);
                _actions.Add(new ServiceAction.PropagateReload());
                break;
            case (ServiceState.Reload, ServiceNotification.Ready) when !_view.IsControlAlive && !IsAwaitingReload:
            case (ServiceState.Running, ServiceNotification.Stopping):
                EnterRunning(ServiceResult.Success);
                break;
        }
    }

    /// <summary>
    /// The longest allowed silence. The value of the unit file holds until the service sends another one (WATCHDOG_USEC=). Zero switches the watchdog off.
    /// </summary>
    private TimeSpan? Watchdog => _watchdog == TimeSpan.Zero ? null : _watchdog ?? settings.Watchdog;

    private void EnterWatchdog(string why)
    {
        if (State is ServiceState.StartPost or ServiceState.Running or ServiceState.Reload)
        {
            _actions.Add(new ServiceAction.Report(why, Priorities.Error));
            EnterSignal(ServiceState.StopWatchdog, ServiceResult.Watchdog);
        }
    }

    private void FeedWatchdog()
    {
        if (Watchdog is { } silence)
        {
            _actions.Add(new ServiceAction.ArmWatchdog(_now + silence));
        }
    }

    private static TimeSpan? ReadMicroseconds(string text) =>
        ulong.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out ulong value)
            ? value < TimeSpanText.Longest.TotalMicroseconds ? TimeSpan.FromMicroseconds((long)value) : TimeSpanText.Longest
            : null;
}
