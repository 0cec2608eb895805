using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Api;

/// <summary>Begins operations in the registry. fleetd's API uses it, and so does fleetctl with --driver=etcd.</summary>
/// <param name="read">Returns the present registry.</param>
internal sealed class RegistryOperations(IRegistry registry, Func<CancellationToken, Task<RegistrySnapshot>> read, TimeProvider time)
    : IOperationsApi
{
    private const int MaxListedMoves = 1000;

    public async Task<Deployment> DeployAsync(DeployRequest request, CancellationToken cancel)
    {
        ThrowIfRefused(OperationRules.WhyBadPace(request.Pace));
        ThrowIfRefused(OperationRules.WhyTooMany(request.Files.Length));
        var files = await ReadFilesAsync(request, cancel);
        var snapshot = await ReadNativeAsync(cancel);
        var (steps, refusal) = OperationRules.PlanDeployment(snapshot, files, isRollback: request.Undoes is not null, request.IsDryRun);
        ThrowIfRefused(refusal);

        int number = snapshot.Deployments.Keys.LastOrDefault() + 1;
        var deployment = new Deployment(number, new(time.GetUtcNow(), request.Pace, steps, request.Undoes), DeployProgress.Start);
        if (request.IsDryRun || steps.IsEmpty)
        {
            return deployment;
        }

        bool hasBegun = await RegistryCall.RunAsync(registry.BeginDeploymentAsync(deployment, files.Values.Distinct(), cancel));
        return hasBegun ? deployment : throw new FleetApiException("another deployment has just begun: see 'fleetctl history'");
    }

    public async Task<Deployment[]> ListDeploymentsAsync(CancellationToken cancel) => [.. (await read(cancel)).Deployments.Values];

    public async Task<DeployStatus> ReadDeploymentAsync(int number, CancellationToken cancel)
    {
        var snapshot = await read(cancel);
        var deployment = Find(snapshot, number);
        return new(deployment.Progress, OperationRules.WhyWaiting(snapshot, deployment));
    }

    public async Task<DeployStatus> AbortDeploymentAsync(int number, CancellationToken cancel)
    {
        var deployment = Find(await read(cancel), number);
        if (deployment.Progress.Failure is not null)
        {
            return new(deployment.Progress);
        }

        var next = deployment.Progress.Fail("a user aborted it");
        if (deployment.Progress.IsOver || !await RegistryCall.RunAsync(registry.AdvanceDeploymentAsync(deployment, next, cancel)))
        {
            throw new FleetApiException($"deployment {number} has continued meanwhile: run the command again");
        }

        return new(next);
    }

    public async Task<MoveReport> PlanMovesAsync(string[] machineIds, int most, CancellationToken cancel)
    {
        var state = ClusterState.Of(await read(cancel));
        if (machineIds.Length == 0)
        {
            return Report(state) with { Planned = [.. Moves.Rebalance(state).Take(Math.Min(most, MaxListedMoves))] };
        }

        var (moves, stays) = Moves.Drain(state with { Drained = state.Drained.Union(machineIds) });
        return Report(state) with
        {
            Planned = [.. moves.Where(move => machineIds.Contains(move.From)).Take(most)],
            Stays = [.. stays.Where(stay => machineIds.Contains(state.Jobs[stay.Unit].TargetMachine))],
            Stopping = Moves.FindStopping(state, machineIds),
        };
    }

    public async Task<MoveReport> SetDrainedAsync(string machineId, bool isDrained, CancellationToken cancel)
    {
        var snapshot = await (isDrained ? ReadNativeAsync(cancel) : read(cancel));
        ThrowIfRefused(OperationRules.WhyUnknown(snapshot, machineId));
        await RegistryCall.RunAsync(() => registry.SetDrainedAsync(machineId, isDrained, cancel));
        return Report(ClusterState.Of(await read(cancel)));
    }

    public async Task<MoveReport> RebalanceAsync(CancellationToken cancel)
    {
        var state = ClusterState.Of(await ReadNativeAsync(cancel));
        ThrowIfRefused(OperationRules.WhyBusy(state));
        if (state.Move is not null || Moves.Rebalance(state).FirstOrDefault() is not { } move)
        {
            return Report(state);
        }

        if (!await RegistryCall.RunAsync(registry.ChangeMoveAsync(null, move, cancel)))
        {
            throw new FleetApiException("another move has just begun: run the command again");
        }

        return Report(state with { Move = move });
    }

    private static MoveReport Report(ClusterState state) =>
        new([.. state.Drained], Planned: [], Stays: [], state.Move, OperationRules.WhyNoNextMove(state));

    private async Task<Dictionary<string, StoredUnit>> ReadFilesAsync(DeployRequest request, CancellationToken cancel)
    {
        var files = new Dictionary<string, StoredUnit>(StringComparer.Ordinal);
        var texts = new Dictionary<string, string?>(StringComparer.Ordinal);
        foreach (var file in request.Files)
        {
            var unit = await ReadFileAsync(file ?? throw new FleetApiException("a file is null"), texts, cancel);
            if (!files.TryAdd(file.Name, unit) && files[file.Name] != unit)
            {
                throw new FleetApiException($"{file.Name} is given twice, with different contents");
            }
        }

        return files;
    }

    /// <param name="texts">The files that were read already, by hash. The instances of a rollback share one.</param>
    private async Task<StoredUnit> ReadFileAsync(DeployFile file, Dictionary<string, string?> texts, CancellationToken cancel)
    {
        ThrowIfRefused(UnitName.Refusal(file.Name));
        string? text = file.Text;
        if (text is null && file.Hash is { Length: 40 } hash && hash.All(char.IsAsciiHexDigit) && !texts.TryGetValue(hash, out text))
        {
            texts[hash] = text = await RegistryCall.RunAsync(registry.ReadUnitAsync(hash, cancel));
        }

        if (text is null)
        {
            throw new FleetApiException($"{file.Name}: this version is not in the registry any more: deploy its file");
        }

        var options = UnitText.Read(text);
        var (unit, refusal) = options.IsEmpty ? (null, "the file has no settings") : UnitText.FromOptions(file.Name, options);
        return unit ?? throw new FleetApiException($"{file.Name}: {refusal}");
    }

    private async Task<RegistrySnapshot> ReadNativeAsync(CancellationToken cancel)
    {
        var snapshot = await read(cancel);
        ThrowIfRefused(OperationRules.WhyNotNative(snapshot));
        return snapshot;
    }

    private static Deployment Find(RegistrySnapshot snapshot, int number) =>
        snapshot.Deployments.GetValueOrDefault(number)
        ?? throw new FleetApiException($"deployment {number} is not in the registry: see 'fleetctl history'");

    private static void ThrowIfRefused(string? reason)
    {
        if (reason is not null)
        {
            throw new FleetApiException(reason);
        }
    }
}
