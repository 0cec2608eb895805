using Coreutil.Fleet.Health;
using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Registry;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Agent;

/// <summary>
/// Holds a voluntary stop back until the requests of its units have ended.
/// <para>
/// The unit's state says that it is stopping. Each ingress then sends it no more requests, and reports in its machine's object when the
/// last one has ended. A silent ingress may be slow or dead, so it counts only while the unit's port has a connection.
/// </para>
/// </summary>
/// <param name="inspector">Null in a simulation.</param>
public sealed partial class RequestDrains(
    IRegistry registry, UnitHealth health, PortInspector? inspector, string machineId, TimeProvider time, ILogger log)
{
    private static readonly TimeSpan _poll = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan _registryTimeout = TimeSpan.FromSeconds(2);

    /// <summary>Lets a last instance serve until its present requests have ended, so that one slow visitor keeps nobody waiting.</summary>
    public async Task LingerAsync(KeyValuePair<string, LocalUnit>[] group, Func<bool> isCalledOff, CancellationToken cancel)
    {
        var last = new List<KeyValuePair<string, LocalUnit>>();
        foreach (var unit in group.Where(unit => unit.Value.Service.DrainTimeout > TimeSpan.Zero && health.IsServing(unit.Key)))
        {
            bool hasClients = health.FindEndpoint(unit.Key) is { } endpoint && await HasClientsAsync(endpoint.Port, cancel);
            if (hasClients && await registry.WaitUntilLiveAsync(_registryTimeout, cancel) && IsVoluntary() && IsLast(unit.Key))
            {
                last.Add(unit);
            }
        }

        if (last.Count > 0)
        {
            // The group lingers as a whole, because a unit may need the others for its requests.
            using var lingering = health.Linger(group);
            await Task.WhenAll(last.Select(unit => WaitForOlderAsync(unit.Key, unit.Value.Service.DrainTimeout, IsVoluntary, cancel)));
        }

        bool IsLast(string unit) => DrainRules.IsLast(registry.Snapshot, unit, machineId);

        bool IsVoluntary() =>
            !isCalledOff() && DrainRules.IsVoluntary(registry.Snapshot, group[0].Key, machineId, group[0].Value.IsExtra, time.GetUtcNow());
    }

    /// <param name="group">The unit that is stopped, followed by those that stop with it.</param>
    public Task WaitAsync(KeyValuePair<string, LocalUnit>[] group, CancellationToken cancel)
    {
        var begun = time.GetUtcNow();
        var routed = group.Where(unit => unit.Value.Service.DrainTimeout > TimeSpan.Zero);
        return Task.WhenAll(routed.Select(unit => WaitForUnitAsync(unit.Key, unit.Value, IsVoluntary, cancel)));

        bool IsVoluntary() => DrainRules.IsVoluntary(registry.Snapshot, group[0].Key, machineId, group[0].Value.IsExtra, begun);
    }

    [LoggerMessage(125, LogLevel.Warning, "Unit({Unit}) stops after {Seconds}s with requests under way: raise DrainTimeoutSec=")]
    private static partial void LogTimeout(ILogger log, string unit, double seconds);

    private async Task WaitForOlderAsync(string name, TimeSpan timeout, Func<bool> isVoluntary, CancellationToken cancel)
    {
        for (long begun = time.GetTimestamp(); health.FindEndpoint(name) is { } endpoint; await Task.Delay(_poll, time, cancel))
        {
            bool isLive = await registry.WaitUntilLiveAsync(_poll, cancel);
            bool isOver = isLive && (DrainRules.IsSettled(registry.Snapshot, endpoint.Address) || !isVoluntary());
            if (isOver || !await HasClientsAsync(endpoint.Port, cancel))
            {
                return;
            }

            if (time.GetElapsedTime(begun) >= timeout)
            {
                LogTimeout(log, name, timeout.TotalSeconds);
                return;
            }
        }
    }

    private async Task WaitForUnitAsync(string name, LocalUnit unit, Func<bool> isVoluntary, CancellationToken cancel)
    {
        for (long begun = time.GetTimestamp(); health.FindEndpoint(name) is { } endpoint; await Task.Delay(_poll, time, cancel))
        {
            bool isLive = await registry.WaitUntilLiveAsync(_poll, cancel);
            var state = isLive ? DrainRules.StateOf(registry.Snapshot, endpoint.Address) : DrainState.Unknown;
            if (state == DrainState.Drained || (isLive && !isVoluntary()))
            {
                return;
            }

            var waited = time.GetElapsedTime(begun);
            if (waited < unit.Service.Delay)
            {
                continue;
            }

            if (state == DrainState.Unknown && !await HasClientsAsync(endpoint.Port, cancel))
            {
                return;
            }

            if (waited >= unit.Service.DrainTimeout)
            {
                LogTimeout(log, name, unit.Service.DrainTimeout.TotalSeconds);
                return;
            }
        }
    }

    private async Task<bool> HasClientsAsync(ProgramPort port, CancellationToken cancel) =>
        inspector is not null && await inspector.ReadAsync(port, cancel) is { HasClients: true };
}
