using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using static Coreutil.Fleet.Api.FleetApiException;

namespace Coreutil.Fleet.Requests.Operations;

/// <summary>Finds an operation of any kind by its ID, and lists those under way.</summary>
internal sealed class StatusReader(OperationContext context)
{
    private const int MostStatuses = 256;

    // A status costs a pass of the planner, and a client asks several times a second. It changes only with the snapshot.
    private static readonly ConditionalWeakTable<RegistrySnapshot, ConcurrentDictionary<string, OperationStatus>> _statuses = [];

    public async Task<OperationStatus[]> ListAsync(CancellationToken cancel)
    {
        var snapshot = await context.ReadAsync(cancel);
        var etcd = snapshot.LastReboot is { IsOpen: true } ? context.Engine.Etcd?.Peek() : null;
        var gate = await TryReadGateAsync(snapshot, cancel);
        var deployments = snapshot.OpenDeployments.Union(snapshot.Deployments.Values.TakeLast(1));
        var operations = snapshot.Operations.Values.OrderBy(operation => operation.Time);
        return
        [
            .. deployments.Select(deployment => OperationStatuses.Of(deployment, snapshot)),
            .. snapshot.Drained.Select(id => OperationStatuses.OfDrain([id], snapshot)),
            .. operations.Select(operation => OperationStatuses.Of(operation, snapshot, etcd, gate)),
        ];
    }

    public async Task<OperationStatus> ReadAsync(string id, CancellationToken cancel)
    {
        var snapshot = await context.ReadAsync(cancel);
        if (snapshot.LastReboot is { } reboot && (id == reboot.Id || id == Operation.LastReboot))
        {
            return OperationStatuses.Of(reboot, snapshot, context.Engine.Etcd?.Peek(), await TryReadGateAsync(snapshot, cancel));
        }

        var known = _statuses.GetOrCreateValue(snapshot);
        return known.Count < MostStatuses ? known.GetOrAdd(id, FindFullStatus, snapshot) : FindFullStatus(id, snapshot);
    }

    /// <summary>Adds the requests for which a step waits.</summary>
    private static OperationStatus FindFullStatus(string id, RegistrySnapshot snapshot)
    {
        var status = FindStatus(id, snapshot);
        if (status.Waiting is null || DrainRules.FindDraining(snapshot) is not [_, ..] units)
        {
            return status;
        }

        // Other applications may be stopping too. Those are named only if the present step is not the one that waits.
        string named = units.Contains(status.Current?.Unit) ? status.Current!.Unit : string.Join(", ", units);
        string advice = units.Any(unit => KeepsVisitorsWaiting(unit, snapshot)) ? ". With Surge=true no visitor would wait for them" : "";
        return status with { IsDraining = true, Waiting = $"{status.Waiting}; the requests of {named} end first{advice}" };
    }

    private static OperationStatus FindStatus(string id, RegistrySnapshot snapshot)
    {
        if (id.StartsWith(MoveStatus.DrainPrefix, StringComparison.Ordinal))
        {
            return OperationStatuses.OfDrain(id[MoveStatus.DrainPrefix.Length..].Split(','), snapshot);
        }

        if (snapshot.Deployments.Values.FirstOrDefault(one => DeploymentStatus.IdOf(one.Number) == id) is { } deployment)
        {
            return OperationStatuses.Of(deployment, snapshot);
        }

        return snapshot.Operations.TryGetValue(id, out var operation)
            ? OperationStatuses.Of(operation, snapshot)
            : throw NotFound($"the registry has no operation {id}: it has ended long ago, or no engine has begun it");
    }

    private static bool KeepsVisitorsWaiting(string unit, RegistrySnapshot snapshot) =>
        snapshot.Jobs.GetValueOrDefault(unit) is { Requirements.AllowsSurge: false, IsExtra: false, TargetMachine: { } machineId }
        && DrainRules.IsLast(snapshot, unit, machineId);

    /// <summary>Returns null without an open reboot, and during an election, because a status only explains a wait with it.</summary>
    private async Task<GateState?> TryReadGateAsync(RegistrySnapshot snapshot, CancellationToken cancel)
    {
        if (snapshot.LastReboot is not { IsOpen: true })
        {
            return null;
        }

        var reading = context.Registry.Gate.ReadAsync(cancel);
        return await ExpectedFailure.TryAsync(reading) ? await reading : null;
    }
}
