using System.Globalization;
using Coreutil.Supervisor.Loading;
using Coreutil.Supervisor.Machine;
using Coreutil.Supervisor.Processes;
using Coreutil.Supervisor.State;

namespace Coreutil.Supervisor.Units;

/// <summary>A service. It can be reloaded, and it may send notifications (sd_notify(3)).</summary>
public sealed class ServiceUnit(UnitDefinition definition, ServiceHost host) : ProcessUnit(definition, host)
{
    /// <summary>A running service keeps the settings of its start, so a changed file alone does not let it reload.</summary>
    public override bool CanReload => Definition.Service.CanReload && (IsIdle || Settings.CanReload);

    public override bool HasReloadFailed => ReloadResult != ServiceResult.Success;

    public override void Reload() => Apply((machine, view) => machine.Reload(Moment.At(Now).Monotonic, Now, view));

    /// <summary>Returns true if the sender is a process of this unit, even if NotifyAccess= rejects its message.</summary>
    public bool TryNotify(int sender, IReadOnlyList<KeyValuePair<string, string>> fields)
    {
        if (sender != MainPid && sender != ControlPid && !Processes.Contains(sender))
        {
            return false;
        }

        bool isHeard = Settings.NotifyAccess switch
        {
            NotifyAccess.Main => sender == MainPid,
            NotifyAccess.Exec => sender == MainPid || sender == ControlPid,
            NotifyAccess.All => true,
            _ => false,
        };
        if (isHeard)
        {
            Apply((machine, view) => machine.OnNotified(fields, pid => ProcessIdentity.TryRead(pid) is not null && Processes.Contains(pid), Now, view));
        }
        else
        {
            Report($"Got notification message from PID {sender.ToString(CultureInfo.InvariantCulture)}, but reception {WhoMayNotify()}", Priorities.Warning);
        }

        return true;
    }

    protected override string SubStateOf(ServiceState state)
    {
        if (state != ServiceState.Reload || Settings.ReloadSignal is null || ControlPid is not null)
        {
            return base.SubStateOf(state);
        }

        return IsAwaitingReload ? "reload-signal" : "reload-notify";
    }

    private string WhoMayNotify()
    {
        bool isExec = Settings.NotifyAccess == NotifyAccess.Exec;
        return (Settings.NotifyAccess, MainPid, isExec ? ControlPid : null) switch
        {
            (NotifyAccess.None, _, _) => "is disabled.",
            (_, { } main, { } control) => string.Create(CultureInfo.InvariantCulture, $"only permitted for main PID {main} and control PID {control}"),
            (_, { } main, null) => string.Create(CultureInfo.InvariantCulture, $"only permitted for main PID {main}"),
            (_, null, { } control) => string.Create(CultureInfo.InvariantCulture, $"only permitted for control PID {control}"),
            _ when isExec => "only permitted for main PID and control PID which are currently not known",
            _ => "only permitted for main PID which is currently not known",
        };
    }
}
