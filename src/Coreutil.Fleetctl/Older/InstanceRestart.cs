using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleetctl.Following;

namespace Coreutil.Fleetctl.Older;

/// <summary>Asks the engine for the restart of one instance, and follows it until the instance has stopped.</summary>
internal sealed class InstanceRestart(IFleetApi api, AppletContext context, StopLimits limits, WaitPolicy policy)
{
    /// <summary>Returns the unit's state after its stop, which is no result of the next start.</summary>
    /// <exception cref="FleetApiException">The instance may not stop within the timeout, or the engine has halted the restart.</exception>
    public async Task<UnitStateEntry?> StopAsync(string unit, string machineId, CancellationToken cancel)
    {
        var before = (await api.FindStatesAsync(unit, cancel)).FirstOrDefault(state => state.MachineId == machineId);
        var request = new RestartRequest(Guid.NewGuid().ToString("N"), machineId, limits);
        var restart = await api.Operations.RestartAsync(unit, request, cancel);

        var admission = new OperationWatch(context, $"Repair the other instances, or raise --max-unavailable: see {Hint.Of("why", unit)}.");
        await admission.UntilAsync(AskAsync, now => WhyNotBegun(unit, now), LimitOr(limits.Timeout), cancel);

        var stop = new OperationWatch(context, $"{unit} starts again when it has stopped.");
        await stop.UntilAsync(
            AskAsync, now => now.Stage == RestartStage.Stopping ? $"{unit} is still stopping" : null, LimitOr(TimeSpan.MaxValue), cancel);

        if (restart.Stopped is not { } stopped)
        {
            throw new FleetApiException($"{restart.Reason}");
        }

        var (activeState, subState, restarts) = stopped;
        return before is null ? null : before with { ActiveState = activeState, SubState = subState, Restarts = restarts };

        // Only a refused restart is proposed again, so that no unit is restarted twice.
        async Task<Restart> AskAsync(CancellationToken limit)
        {
            var now = restart.Stage == RestartStage.Refused
                ? await api.Operations.RestartAsync(unit, request, limit)
                : await api.Operations.ReadRestartAsync(unit, machineId, limit);
            return restart = now.Id == request.Id ? now : throw new FleetApiException($"the registry has another restart of {unit}");
        }
    }

    private static string? WhyNotBegun(string unit, Restart restart) => restart.Stage switch
    {
        RestartStage.Refused => $"{unit} may not stop: {restart.Reason}",
        RestartStage.Proposed => $"no engine has begun the restart of {unit}",
        _ => null,
    };

    private TimeSpan LimitOr(TimeSpan usual) => policy.Attempts > 0 ? UnitWaiter.Window * policy.Attempts : usual;
}
