using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Api;

/// <summary>Begins operations in the registry. fleetd's API uses it, and so does fleetctl with --driver=etcd.</summary>
/// <param name="read">Returns the present registry.</param>
internal sealed class RegistryOperations(IRegistry registry, Func<CancellationToken, Task<RegistrySnapshot>> read, TimeProvider time) : IOperationsApi
{
    /// <summary>A plan is one value in etcd.</summary>
    private const int MostSteps = 2500;

    private const int MostListedMoves = 1000;

    public async Task<Deployment> DeployAsync(DeployRequest request, CancellationToken cancel)
    {
        var pace = request.Pace;
        Refuse(pace.Batch < 1 || pace.MaxUnavailable < 1 ? "--batch and --max-unavailable must be at least 1" : null);
        Refuse(pace is { Wait.TotalHours: >= 0 and <= 1, Timeout: { TotalSeconds: >= 1, TotalHours: <= 1 } } ? null : "--wait must be from 0s to 1h, and --timeout from 1s to 1h");
        Refuse(WhyTooMany(request.Files.Length));
        var files = new Dictionary<string, StoredUnit>(StringComparer.Ordinal);
        var texts = new Dictionary<string, string?>(StringComparer.Ordinal);
        foreach (var file in request.Files)
        {
            var unit = await ReadFileAsync(file ?? throw new FleetApiException("a file is null"), texts, cancel);
            Refuse(files.TryAdd(file.Name, unit) || files[file.Name] == unit ? null : $"{file.Name} is given twice, with different contents");
        }

        var snapshot = await ReadNativeAsync(cancel);
        var state = ClusterState.Of(snapshot);
        var (steps, refusal) = DeploySteps.Plan(state, files, isRollback: request.Undoes is not null);
        Refuse(files.Keys.FirstOrDefault(snapshot.BrokenJobs.ContainsKey) is { } broken ? $"{broken} cannot be read in the registry: destroy it" : null);
        Refuse(refusal ?? WhyTooMany(steps.Length) ?? (request.IsDryRun ? null : WhyBusy(state)));
        var deployment = new Deployment(snapshot.Deployments.Keys.LastOrDefault() + 1, new(time.GetUtcNow(), pace, steps, request.Undoes), DeployProgress.Start);
        if (!request.IsDryRun && !steps.IsEmpty)
        {
            Refuse(await RegistryCall.RunAsync(registry.BeginDeploymentAsync(deployment, files.Values.Distinct(), cancel)) ? null : "another deployment has just begun: see 'fleetctl history'");
        }

        return deployment;
    }

    public async Task<Deployment[]> ListDeploymentsAsync(CancellationToken cancel) => [.. (await read(cancel)).Deployments.Values];

    public async Task<DeployStatus> ReadDeploymentAsync(int number, CancellationToken cancel)
    {
        var snapshot = await read(cancel);
        var deployment = Find(snapshot, number);
        return new(deployment.Progress, deployment.Progress.IsOver ? null
            : WhyNotNative(snapshot) ?? (new Rollout(deployment, ClusterState.Of(snapshot)).Next() as RolloutAction.Wait)?.Reason);
    }

    public async Task<DeployStatus> AbortDeploymentAsync(int number, CancellationToken cancel)
    {
        var deployment = Find(await read(cancel), number);
        if (deployment.Progress.Failure is not null)
        {
            return new(deployment.Progress);
        }

        var next = deployment.Progress.Fail("a user aborted it");
        Refuse(!deployment.Progress.IsOver && await RegistryCall.RunAsync(registry.AdvanceDeploymentAsync(deployment, next, cancel)) ? null
            : $"deployment {number} has continued meanwhile: run the command again");
        return new(next);
    }

    public async Task<MoveReport> PlanMovesAsync(string[] machineIds, int most, CancellationToken cancel)
    {
        var state = ClusterState.Of(await read(cancel));
        if (machineIds.Length == 0)
        {
            return Report(state) with { Planned = [.. Moves.Rebalance(state).Take(Math.Min(most, MostListedMoves))] };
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
        Refuse(snapshot.Machines.ContainsKey(machineId) || snapshot.Drained.Contains(machineId) ? null : $"Machine({machineId}) is not registered: see 'fleetctl list-machines'");
        await RegistryCall.RunAsync(() => registry.SetDrainedAsync(machineId, isDrained, cancel));
        return Report(ClusterState.Of(await read(cancel)));
    }

    public async Task<MoveReport> RebalanceAsync(CancellationToken cancel)
    {
        var state = ClusterState.Of(await ReadNativeAsync(cancel));
        Refuse(WhyBusy(state));
        if (state.Move is null && Moves.Rebalance(state).FirstOrDefault() is { } move)
        {
            Refuse(await RegistryCall.RunAsync(registry.ChangeMoveAsync(null, move, cancel)) ? null : "another move has just begun: run the command again");
            return Report(state with { Move = move });
        }

        return Report(state);
    }

    private static MoveReport Report(ClusterState state) => new([.. state.Drained], [], [], state.Move, state.Move is { } move ? Moves.WhyOpen(move, state) : WhyBusy(state));

    /// <param name="texts">The files that were read already, by hash. The instances of a rollback share one.</param>
    private async Task<StoredUnit> ReadFileAsync(DeployFile file, Dictionary<string, string?> texts, CancellationToken cancel)
    {
        Refuse(UnitName.Refusal(file.Name));
        string? text = file.Text;
        if (text is null && file.Hash is { Length: 40 } hash && hash.All(char.IsAsciiHexDigit) && !texts.TryGetValue(hash, out text))
        {
            texts[hash] = text = await RegistryCall.RunAsync(registry.ReadUnitAsync(hash, cancel));
        }

        var options = UnitText.Read(text ?? throw new FleetApiException($"{file.Name}: this version is not in the registry any more: deploy its file"));
        var (unit, refusal) = options.IsEmpty ? (null, "the file has no settings") : UnitText.FromOptions(file.Name, options);
        return unit ?? throw new FleetApiException($"{file.Name}: {refusal}");
    }

    private async Task<RegistrySnapshot> ReadNativeAsync(CancellationToken cancel)
    {
        var snapshot = await read(cancel);
        Refuse(WhyNotNative(snapshot));
        return snapshot;
    }

    private static Deployment Find(RegistrySnapshot snapshot, int number) =>
        snapshot.Deployments.GetValueOrDefault(number) ?? throw new FleetApiException($"deployment {number} is not in the registry: see 'fleetctl history'");

    private static string? WhyNotNative(RegistrySnapshot snapshot) => snapshot.Layout.HasOperations() ? null : "this needs coreutil's fleetd on all machines";

    private static string? WhyBusy(ClusterState state) =>
        state.Deployment is { } running ? $"deployment {running.Number} is under way: wait for it, or abort it with 'fleetctl rollback'" : null;

    private static string? WhyTooMany(int steps) => steps > MostSteps ? $"a deployment changes at most {MostSteps} units, and this one has {steps}" : null;

    private static void Refuse(string? reason)
    {
        if (reason is not null)
        {
            throw new FleetApiException(reason);
        }
    }
}
