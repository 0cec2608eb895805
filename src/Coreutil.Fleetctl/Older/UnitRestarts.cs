using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleetctl.Following;
using Coreutil.Fleetctl.Selection;
using Coreutil.Fleetctl.Shells;
using Coreutil.Units;

namespace Coreutil.Fleetctl.Older;

/// <summary>Restarts a unit on a machine like upstream fleetctl does, and returns the exit code.</summary>
internal delegate Task<int> RestartOn(string machineId, string unit, CancellationToken cancel);

/// <summary>
/// Restarts a unit, and waits for the result. The start follows the end of the stop. Upstream fleetctl does not wait for that, so a service
/// often continues without a restart.
/// </summary>
internal sealed class UnitRestarts(IFleetApi api, AppletContext context, WaitPolicy policy, StopLimits limits, RestartOn restartOn)
{
    private readonly UnitWaiter _waiter = new(api, context);

    /// <summary>Begins with the units that are down, and ends at the first failure. Returns the exit code.</summary>
    public async Task<int> RunAsync(IEnumerable<string> names, Availability? availability, CancellationToken cancel)
    {
        var down = (availability?.Unavailable ?? []).ToLookup(instance => instance.Unit, instance => instance.Machine);
        foreach (string name in names.OrderBy(name => !down.Contains(name)))
        {
            if (await RunAsync(name, down[name], cancel) is var code and not 0)
            {
                return code;
            }
        }

        return ExitCode.Success;
    }

    /// <param name="downOn">The machines where a global unit is unavailable. They go first.</param>
    private async Task<int> RunAsync(string name, IEnumerable<string?> downOn, CancellationToken cancel)
    {
        var unit = await api.FindUnitAsync(name, cancel) ?? throw new UnitWaitException($"Unit {name} not found");
        if (UnitWaiter.IsGlobal(unit))
        {
            return await RestartGlobalAsync(unit, downOn, cancel);
        }

        if (unit.CurrentState is null or "inactive")
        {
            await context.Error.WriteLineAsync($"Unable to restart unit {name} in state inactive".AsMemory(), cancel);
            return unit.DesiredState == "launched" ? ExitCode.Failure : ExitCode.Success;
        }

        // Only a restart by the engine lets a job run again. The launch of a job that has run does nothing.
        if (UnitWaiter.IsJob(unit) && await api.Operations.ListRunsAsync(name, cancel) is [{ Last: not null }])
        {
            throw new UnitWaitException($"a fleetd of the cluster is too old to run {name} again: destroy and start it");
        }

        var before = await StopAndLaunchAsync(unit, cancel);
        unit = await _waiter.WaitForStateAsync(name, "launched", policy, cancel);
        string machine = unit.MachineId ?? "";
        await _waiter.WaitForStartAsync(unit, machine, before?.MachineId == machine ? before : null, policy, cancel);
        await WaitForHealthAsync(unit, machine, cancel);
        await context.Error.WriteLineAsync($"Unit {name} was restarted.".AsMemory(), cancel);
        return ExitCode.Success;
    }

    /// <summary>Returns the unit's state between its stop and its start.</summary>
    private async Task<UnitStateEntry?> StopAndLaunchAsync(UnitEntry unit, CancellationToken cancel)
    {
        bool isStopping = unit.CurrentState == "launched";
        return await UnitTargets.KeepLaunchedAsync(api, context, isStopping ? [unit.Name] : [], async () =>
        {
            if (isStopping)
            {
                await api.PutUnitAsync(unit.Name, "loaded", null, cancel);
                await _waiter.WaitForStateAsync(unit.Name, "loaded", policy, cancel);
            }

            var states = await api.FindStatesAsync(unit.Name, cancel);
            await api.PutUnitAsync(unit.Name, "launched", null, cancel);
            return states.FirstOrDefault(state => state.MachineId == unit.MachineId);
        });
    }

    private async Task<int> RestartGlobalAsync(UnitEntry unit, IEnumerable<string?> downOn, CancellationToken cancel)
    {
        var states = await api.FindStatesAsync(unit.Name, cancel);
        var machines = await MachineCommands.FindAsync(api, unit, MachineFilter.All, cancel);
        foreach (string machine in machines.OrderBy(id => !downOn.Contains(id)))
        {
            if (await api.RestartOnAsync(unit.Name, machine, cancel) || await TryRestartOverSshAsync(unit.Name, machine, cancel))
            {
                var before = states.FirstOrDefault(state => state.MachineId == machine);
                await _waiter.WaitForStartAsync(unit, machine, before, policy, cancel, isRestarted: true);
            }
            else
            {
                return ExitCode.Failure;
            }

            await WaitForHealthAsync(unit, machine, cancel);
        }

        await context.Error.WriteLineAsync($"Unit {unit.Name} was restarted.".AsMemory(), cancel);
        return ExitCode.Success;
    }

    private async Task<bool> TryRestartOverSshAsync(string unit, string machine, CancellationToken cancel)
    {
        int code = await restartOn(machine, unit, cancel);
        if (code != 0)
        {
            string failure = $"Error running systemctl restart. machine id={machine}, unit name={unit}, exit code {code}";
            await context.Error.WriteLineAsync($"Error restarting global units: {failure}".AsMemory(), cancel);
        }

        return code == 0;
    }

    /// <summary>
    /// Waits until a unit with <c>Check=</c> or <c>Announce=</c> is healthy again. Units for upstream fleet have neither.
    /// </summary>
    private async Task WaitForHealthAsync(UnitEntry unit, string machine, CancellationToken cancel)
    {
        if (XFleetRequirements.Read(unit.Name, unit.File).Service is { Check: null, Key: null })
        {
            return;
        }

        // The published health may still be that of the previous run.
        await Task.Delay(Readiness.Settling, context.Time, cancel);
        await new OperationWatch(context, "The remaining units were not restarted.").UntilAsync(
            async limit => (await api.FindStatesAsync(unit.Name, limit)).FirstOrDefault(state => state.MachineId == machine),
            state => state is { Activity: Activity.Active, Trouble: null } ? null : $"{unit.Name} {state?.Trouble ?? "is not active"}",
            limits.Timeout,
            cancel);
    }
}
