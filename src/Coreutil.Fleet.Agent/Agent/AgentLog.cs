using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Agent;

internal static partial class AgentLog
{
    [LoggerMessage(3, LogLevel.Information, "Machine({Id}) registered with address {Address}")]
    public static partial void Registered(this ILogger log, string id, string address);

    [LoggerMessage(4, LogLevel.Error, "Machine({Id}) is registered already: a machine of the same ID is alive, or this one's last registration has not expired; trying again in {Pause}. A copy of another machine needs a new /etc/machine-id, or machine_id")]
    public static partial void DuplicateMachine(this ILogger log, string id, TimeSpan pause);

    [LoggerMessage(
        240, LogLevel.Error, "This machine does not register: {Obstacle}. Meanwhile its units that are not fenced may start twice")]
    public static partial void WaitingForRelease(this ILogger log, string obstacle);

    [LoggerMessage(5, LogLevel.Warning, "Machine not registered: {Cause}")]
    public static partial void RegistrationFailed(this ILogger log, string cause);

    [LoggerMessage(12, LogLevel.Information, "{Task} Unit({Unit}): {Reason}")]
    public static partial void TaskDone(this ILogger log, string task, string unit, string reason);

    [LoggerMessage(80, LogLevel.Information, "Unit({Unit}) keeps running, because it is wanted again before its stop")]
    public static partial void StopCalledOff(this ILogger log, string unit);

    [LoggerMessage(13, LogLevel.Error, "Failed task for {What}: {Cause}")]
    public static partial void TaskFailed(this ILogger log, string what, string cause);

    [LoggerMessage(14, LogLevel.Error, "Unable to read the units of this machine: {Cause}")]
    public static partial void UnitsUnreadable(this ILogger log, string cause);

    [LoggerMessage(15, LogLevel.Warning, "Unit states not published: {Cause}")]
    public static partial void PublishFailed(this ILogger log, string cause);

    [LoggerMessage(26, LogLevel.Error, "No etcd for {Lost}: stopping the fenced units, because they may start elsewhere: {Units}")]
    public static partial void Fenced(this ILogger log, TimeSpan lost, string units);

    [LoggerMessage(260, LogLevel.Error, "Killing the fenced Unit({Unit}), because it has not stopped within the fence_margin of {Margin}")]
    public static partial void FenceKills(this ILogger log, string unit, TimeSpan margin);

    [LoggerMessage(
        153, LogLevel.Warning,
        "This machine no longer has the address {Address}, so its units are not announced: "
        + "bring it back, or give --address to 'coreutil setup' or to the node")]
    public static partial void AddressLost(this ILogger log, string address);

    [LoggerMessage(154, LogLevel.Information, "This machine has the address {Address} again")]
    public static partial void AddressBack(this ILogger log, string address);

    [LoggerMessage(38, LogLevel.Error, "This is not the registry that this machine works for, so its units stay as they are. If it is the right one, run 'fleetctl adopt'")]
    public static partial void RegistryUnknown(this ILogger log);

    [LoggerMessage(39, LogLevel.Information, "This machine works for the registry {Epoch} from now on")]
    public static partial void RegistryFollowed(this ILogger log, string epoch);

    [LoggerMessage(40, LogLevel.Error, "Another machine with the ID {Id} has taken this one's place while it was cut off. Stopping the units on this machine, because they run there. Give each machine its own ID")]
    public static partial void MachineReplaced(this ILogger log, string id);

    [LoggerMessage(31, LogLevel.Error, "Server monitor triggered: Monitor timed out before successful heartbeat ({Cause}); units go on as they are")]
    public static partial void HeartbeatFailed(this ILogger log, string cause);

    [LoggerMessage(101, LogLevel.Information, "Unit({Unit}) {Outcome}")]
    public static partial void RunEnded(this ILogger log, string unit, string outcome);

    [LoggerMessage(102, LogLevel.Information, "Unit({Unit}) has Once=true and does not run again, because it {Outcome}")]
    public static partial void RunNotRepeated(this ILogger log, string unit, string outcome);

    [LoggerMessage(103, LogLevel.Warning, "Unit({Unit}) has skipped {Count} of its runs, because no machine could claim them in time")]
    public static partial void RunsSkipped(this ILogger log, string unit, int count);
}
