using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Deployments.Planning;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Reservations;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units.Files;
using static Coreutil.Fleet.Api.FleetApiException;

namespace Coreutil.Fleet.Api;

// Plans, begins and aborts deployments.
public sealed partial class RegistryOperations
{
    public async Task<Deployment> DeployAsync(DeployRequest request, CancellationToken cancel)
    {
        ThrowIfRefused(OperationRules.WhyBadPace(request.Pace), ErrorCode.Invalid);
        ThrowIfRefused(OperationRules.WhyTooMany(request.Files.Length), ErrorCode.TooMany);
        bool hasBoth = !request.Files.IsEmpty && request.Secret is not null;
        ThrowIfRefused(hasBoth ? "a deployment changes either files or a secret" : null, ErrorCode.Invalid);
        bool isWordy = request.Message?.Length > DeployPlan.MaxMessage || request.Commit?.Length > DeployPlan.MaxMessage;
        ThrowIfRefused(isWordy ? $"a message or commit may have {DeployPlan.MaxMessage} characters" : null, ErrorCode.Invalid);
        ThrowIfRefused(PreviewRules.WhyMalformed(request), ErrorCode.Invalid);
        var given = await ReadFilesAsync(request.Files, cancel);
        await ReplicateAsync(request.IsDryRun ? [] : given.Values, cancel);
        return await PassAsync(request.IsDryRun, Prepare, cancel);

        Change<Deployment> Prepare(RegistrySnapshot snapshot)
        {
            var planner = new DeploymentPlanner(request, given, SecretsOf(request, snapshot), snapshot);
            return new(planner.Intent, limit => CarryOutAsync(request, given, planner, limit));
        }
    }

    public async Task<Deployment[]> ListDeploymentsAsync(CancellationToken cancel) => [.. (await read(cancel)).Deployments.Values];

    public async Task<Dictionary<string, string>> ReadTextsAsync(int number, CancellationToken cancel)
    {
        var snapshot = await read(cancel);
        return DeploymentPlanner.TextsOf(Find(snapshot, number).Plan, [], snapshot);
    }

    public async Task<DeployStatus> ReadDeploymentAsync(int number, CancellationToken cancel)
    {
        var snapshot = await read(cancel);
        var deployment = Find(snapshot, number);
        return new(deployment.Progress, OperationRules.WhyWaiting(snapshot, deployment)?.Text, deployment.Plan.Revision);
    }

    public async Task<DeployStatus> AbortDeploymentAsync(int number, CancellationToken cancel)
    {
        // The engine advances several times in the first moments of a deployment, and each of its writes can come between.
        for (int attempt = 0; attempt < AbortAttempts; attempt++)
        {
            var deployment = Find(await read(cancel), number);
            if (deployment.Progress.Failure is not null)
            {
                return new(deployment.Progress, Revision: deployment.Plan.Revision);
            }

            if (deployment.Progress.IsOver)
            {
                string undo = Hint.ForApp(deployment.Plan.App, "rollback", $"{number}");
                ThrowIfRefused($"deployment {number} is done: undo it with {undo}", ErrorCode.AlreadyDone);
            }

            if (deployment.Progress.IsCommitted)
            {
                string text = $"deployment {number} has succeeded, and is removing units: roll it back when it is done";
                ThrowIfRefused(text, ErrorCode.AlreadyDone);
            }

            var next = deployment.Progress.Fail(OperationReason.Aborted);
            if (await RegistryCall.RunAsync(registry.AdvanceDeploymentAsync(deployment, next, cancel)) > 0)
            {
                return new(next, Revision: deployment.Plan.Revision);
            }

            await Task.Delay(_abortPause, time, cancel);
        }

        throw new FleetApiException($"deployment {number} has continued meanwhile: run the command again");
    }

    /// <summary>Makes the writes of a planned deployment. The caller has passed the gate.</summary>
    internal async Task<Deployment> BeginAsync(Deployment deployment, DeploymentPlanner planner, CancellationToken cancel)
    {
        var (plan, snapshot) = (deployment.Plan, planner.Snapshot);
        bool hasOperations = OperationRules.HasOperations(snapshot);
        if (plan.App is { } app)
        {
            await RegistryCall.RunAsync(() => registry.SetAppAsync(planner.Scope.Adopted, app, cancel));
        }

        if (!plan.HasChanges)
        {
            await RegistryCall.RunAsync(() => Task.WhenAll(planner.Secrets.Select(one => registry.SetCurrentSecretAsync(one, cancel))));
            return deployment with { Operation = hasOperations ? await BeginCheckAsync(plan, snapshot, cancel) : null };
        }

        await SaveAliasesAsync(planner.KeptRuns, cancel);
        await RestartKeptAsync(deployment, snapshot, cancel);
        await RegistryCall.RunAsync(() => registry.ForgetRunsAsync(PrunedRuns.FindObsolete(plan.App, snapshot), cancel));
        await RegistryCall.RunAsync(() => registry.ForgetDeploymentsAsync(AppHistory.FindExpired(deployment, snapshot), cancel));
        deployment = await StoreAsync(deployment, planner.Scope.Files.Values.Distinct(), cancel);
        return deployment with { Operation = hasOperations ? DeploymentStatus.IdOf(deployment.Number) : null };
    }

    private async Task<Deployment> CarryOutAsync(
        DeployRequest request, Dictionary<string, StoredUnit> given, DeploymentPlanner planner, CancellationToken cancel)
    {
        var snapshot = planner.Snapshot;
        if (!request.IsDryRun && snapshot.FindPreview(request.App) is { IsActive: false } ending)
        {
            throw Busy(EndOf(ending));
        }

        var evicted = FindInWayOfDeployment(request, given, planner);
        if (request.IsDryRun && evicted.Length > 0)
        {
            planner = new(request, given, secrets: [], PreviewEvictions.Without(snapshot, [.. evicted.Select(one => one.Preview)]));
        }
        else if (!request.IsDryRun && request.App is not null)
        {
            await EvictAsync(evicted, request.App, snapshot, cancel);
        }

        var verdict = request.Secret is null
            ? await JudgeAsync(planner.Scope.Proposal, cancel)
            : await SecretCheck.JudgeStoredAsync(planner.Secrets, snapshot, cancel);
        verdict = verdict.And(new() { Warnings = [.. evicted.Select(DescribePlanned)] });
        var deployment = await RenewAsync(planner.Plan(verdict, time.GetUtcNow(), Requester.Name), request, planner, cancel);
        if (request.IsDryRun)
        {
            return deployment;
        }

        if (planner.Intent.Target is { } target)
        {
            await Queue.OvertakeAsync(target, cancel);
        }

        return await BeginAsync(deployment, planner, cancel);
    }

    /// <summary>Secrets that have changed together go back together.</summary>
    private static SecretVersion[] SecretsOf(DeployRequest request, RegistrySnapshot snapshot)
    {
        var undone = snapshot.Deployments.GetValueOrDefault(request.Undoes ?? 0)?.Plan.AllSecrets ?? [];
        return request.Secret is { } secret ? [.. undone.Select(change => change.From).Prepend(secret).DistinctBy(one => one.Name)] : [];
    }

    /// <summary>Gives the deployment the first free number. Unrelated deployments may take numbers at the same time.</summary>
    private async Task<Deployment> StoreAsync(Deployment deployment, IEnumerable<StoredUnit> files, CancellationToken cancel)
    {
        while (await RegistryCall.RunAsync(registry.BeginDeploymentAsync(deployment, files, cancel)) is { } other)
        {
            // An older fleetd takes no ticket.
            if (Conflicts.FindDeployment(deployment.Plan.Reservation, [other]) is { } blocker)
            {
                throw Busy(blocker);
            }

            deployment = deployment with { Number = deployment.Number + 1 };
            files = [];
        }

        return deployment;
    }

    /// <summary>Returns the ID of an operation that waits for the units of a plan without steps, or null if they are healthy.</summary>
    private async Task<string?> BeginCheckAsync(DeployPlan plan, RegistrySnapshot snapshot, CancellationToken cancel)
    {
        var state = ClusterState.Of(snapshot);
        string[] units = [.. DeployResult.UnchangedOf(plan, state)];
        if (DeployResult.FindDown(units, state) is null)
        {
            return null;
        }

        var request = new OperationRequest(OperationKind.Deploy) { Units = units, Limits = new(MaxUnavailable: 1, plan.Pace.Timeout) };
        var check = new Operation($"check-{Guid.NewGuid():N}", request, OperationPhase.Running, Finished: [], Pending: [], plan.Time);
        await RegistryCall.RunAsync(() => registry.BeginOperationAsync(check, files: [], cancel));
        return check.Id;
    }

    /// <summary>This comes before the plan, so that no machine finds the new file without its run.</summary>
    private async Task SaveAliasesAsync(Job[] jobs, CancellationToken cancel)
    {
        foreach (var job in jobs)
        {
            await RegistryCall.RunAsync(registry.ChangeRunsAsync(job.Name, AddAlias, cancel));

            RunRecord AddAlias(RunRecord found) =>
                found.RunOf(job.Runs.Hash!) is null ? found : found with { Hash = job.Runs.Hash, Alias = job.Runs.Alias };
        }
    }

    /// <summary>This comes before the plan, so that the engine never judges the failure of the earlier attempt.</summary>
    private async Task RestartKeptAsync(Deployment deployment, RegistrySnapshot snapshot, CancellationToken cancel)
    {
        var limits = new StopLimits(deployment.Plan.Pace.MaxUnavailable, deployment.Plan.Pace.Timeout);
        foreach (var job in OperationRules.HasRestarts(snapshot) ? Leftovers.FindFailed(deployment.Plan, ClusterState.Of(snapshot)) : [])
        {
            await RestartAsync(job.Name, new(DeploymentStatus.IdOf(deployment.Number), job.TargetMachine!, limits), cancel);
        }
    }

    private async Task<Dictionary<string, StoredUnit>> ReadFilesAsync(IEnumerable<DeployFile> given, CancellationToken cancel)
    {
        var files = new Dictionary<string, StoredUnit>(StringComparer.Ordinal);
        var texts = new Dictionary<string, string?>(StringComparer.Ordinal);
        foreach (var file in given)
        {
            var unit = await ReadFileAsync(file ?? throw Invalid("a file is null"), texts, cancel);
            if (!files.TryAdd(file.Name, unit) && files[file.Name] != unit)
            {
                throw Invalid($"{file.Name} is given twice, with different contents");
            }
        }

        return files;
    }

    /// <param name="texts">The files that were read already, by hash. The instances of a rollback share one.</param>
    private async Task<StoredUnit> ReadFileAsync(DeployFile file, Dictionary<string, string?> texts, CancellationToken cancel)
    {
        ThrowIfRefused(UnitName.Refusal(file.Name), ErrorCode.Invalid);
        string? text = file.Text;
        if (text is null && file.Hash is { Length: 40 } hash && hash.All(char.IsAsciiHexDigit) && !texts.TryGetValue(hash, out text))
        {
            texts[hash] = text = await RegistryCall.RunAsync(registry.ReadUnitAsync(hash, cancel));
        }

        if (text is null)
        {
            throw NotFound($"{file.Name}: this version is not in the registry any more: deploy its file");
        }

        var options = UnitText.Read(text);
        var (unit, refusal) = options.IsEmpty ? (null, "the file has no settings") : UnitText.FromOptions(file.Name, options);
        return unit ?? throw Invalid($"{file.Name}: {refusal}");
    }

    private static Deployment Find(RegistrySnapshot snapshot, int number) =>
        snapshot.Deployments.GetValueOrDefault(number)
        ?? throw NotFound($"deployment {number} is not in the registry: see 'fleetctl history'");
}
