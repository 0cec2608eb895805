using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Deployments.Planning;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;
using Coreutil.Fleet.Uploads;
using Coreutil.Units.Files;
using static Coreutil.Fleet.Api.FleetApiException;

namespace Coreutil.Fleet.Api;

// Plans, begins and aborts deployments.
public sealed partial class RegistryOperations
{
    public Task<Deployment> DeployAsync(DeployRequest request, CancellationToken cancel) => DeployAsync(request, by: null, cancel);

    /// <param name="by">The caller, as fleetd has found it out.</param>
    public async Task<Deployment> DeployAsync(DeployRequest request, string? by, CancellationToken cancel)
    {
        if (request.Secret is not { } secret)
        {
            return await DeployAsync(request, secrets: [], by, cancel);
        }

        // Secrets that have changed together go back together.
        var undone = (await read(cancel)).Deployments.GetValueOrDefault(request.Undoes ?? 0)?.Plan.AllSecrets ?? [];
        var others = undone.Select(change => change.From).Where(other => other.Name != secret.Name);
        return await DeployAsync(request, [secret, .. others], by, cancel);
    }

    /// <param name="secrets">Stored values that the deployment brings in place of files.</param>
    public async Task<Deployment> DeployAsync(DeployRequest request, SecretVersion[] secrets, string? by, CancellationToken cancel)
    {
        ThrowIfRefused(OperationRules.WhyBadPace(request.Pace));
        ThrowIfRefused(OperationRules.WhyTooMany(request.Files.Length));
        ThrowIfRefused(request.Files.IsEmpty || secrets.Length == 0 ? null : "a deployment changes either files or a secret");
        var given = await ReadFilesAsync(request.Files, cancel);
        if (!request.IsDryRun)
        {
            // The copies may take long, so they come before the look at the cluster.
            string? missingUpload = await UploadRule.EnforceAsync(Files, given.Values, read, cancel);
            ThrowIfRefused(missingUpload);
        }

        var snapshot = await ReadNativeAsync(cancel);
        bool hasOperations = OperationRules.HasOperations(snapshot);
        if (request is { App: not null, IsDryRun: false } && OperationRules.WhyBusy(ClusterState.Of(snapshot)) is { } busy)
        {
            throw new FleetApiException(busy) { IsBusy = true };
        }

        var undone = snapshot.Deployments.GetValueOrDefault(request.Undoes ?? 0);
        if (undone is not null)
        {
            new RollbackRules(undone, snapshot).AddNeeded(given);
        }

        var scope = secrets.Length == 0 ? ScopeOf(request, given, snapshot) : DeployScope.OfSecrets(secrets, snapshot);
        string[]? warnings = Enforce(AdmissionRules.Judge(scope.Proposal));
        bool needsOperations = secrets.Length > 1 || request.App is not null || scope.Removals.Length > 0;
        ThrowIfRefused(needsOperations && !hasOperations ? OperationRules.TooOld : null);
        var files = scope.Files;
        var overrides = FindOverrides(scope, undone, isOfFiles: secrets.Length == 0, snapshot);
        Job[] keptRuns = undone is null ? [.. AdoptedRuns.Find(scope, snapshot)] : [];
        overrides.Remarks.AddRange(keptRuns.Select(AdoptedRuns.Describe));
        snapshot = snapshot with { Jobs = snapshot.Jobs.SetItems(keptRuns.ToDictionary(job => job.Name)) };
        var plan = Plan(request, [.. secrets.Select(secret => ChangeOf(secret, snapshot))], scope, overrides, snapshot) with { By = by };
        if (plan is { HasChanges: false, Secret: null, Undoes: { } number } && overrides.Kept.Count > 0)
        {
            throw new FleetApiException(RollbackPlan.NothingGoesBack(number, overrides.Remarks));
        }

        var deployment = new Deployment(snapshot.Deployments.Keys.LastOrDefault() + 1, plan, DeployProgress.Start)
        {
            Notes = scope.Notes,
            Warnings = warnings,
            Remarks = overrides.Remarks.Count > 0 ? [.. overrides.Remarks] : null,
            Texts = request.WithTexts ? TextsOf(plan, files.Values, snapshot) : null,
        };
        if (request.IsDryRun)
        {
            return deployment;
        }

        if (plan.App is { } app)
        {
            await RegistryCall.RunAsync(() => registry.SetAppAsync(scope.Adopted, app, cancel));
        }

        if (!plan.HasChanges)
        {
            await RegistryCall.RunAsync(() => Task.WhenAll(secrets.Select(secret => registry.SetCurrentSecretAsync(secret, cancel))));
            return deployment with { Operation = hasOperations ? await BeginCheckAsync(plan, snapshot, cancel) : null };
        }

        await SaveAliasesAsync(keptRuns, cancel);
        await RestartKeptAsync(deployment, snapshot, cancel);
        await RegistryCall.RunAsync(() => registry.ForgetRunsAsync(PrunedRuns.FindObsolete(plan.App, snapshot), cancel));
        await RegistryCall.RunAsync(() => registry.ForgetDeploymentsAsync(AppHistory.FindExpired(deployment, snapshot), cancel));
        if (!await RegistryCall.RunAsync(registry.BeginDeploymentAsync(deployment, files.Values.Distinct(), cancel)))
        {
            throw new FleetApiException("another deployment has just begun: see 'fleetctl history'") { IsBusy = true };
        }

        return deployment with { Operation = hasOperations ? DeploymentStatus.IdOf(deployment.Number) : null };
    }

    public async Task<Deployment[]> ListDeploymentsAsync(CancellationToken cancel) => [.. (await read(cancel)).Deployments.Values];

    public async Task<Dictionary<string, string>> ReadTextsAsync(int number, CancellationToken cancel)
    {
        var snapshot = await read(cancel);
        return TextsOf(Find(snapshot, number).Plan, [], snapshot);
    }

    public async Task<AppEntry[]> ListAppsAsync(CancellationToken cancel) =>
    [
        .. from job in (await read(cancel)).Jobs.Values
           where job.App is not null
           group job.Name by job.App! into units
           select new AppEntry(units.Key, [.. units]),
    ];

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
                throw new FleetApiException($"deployment {number} is done: undo it with 'fleetctl rollback {number}'");
            }

            if (deployment.Progress.IsCommitted)
            {
                throw new FleetApiException($"deployment {number} has succeeded, and is removing units: roll it back when it is done");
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

    private static StepOverrides FindOverrides(DeployScope scope, Deployment? undone, bool isOfFiles, RegistrySnapshot snapshot)
    {
        var overrides = new StepOverrides
        {
            Removed = [.. scope.Removals.Select(removal => removal.Unit)],
            Runs = PrunedRuns.Find(scope.Files, scope.App, snapshot),
            Renamed = scope.Proposal.Renamed,
        };

        // An older engine would change the files, and leave the desired states as they are.
        if (isOfFiles && OperationRules.HasEngine(snapshot, Revisions.Release05))
        {
            TriggeredStates.AddTo(overrides, scope, undone?.Plan, snapshot);
        }

        if (undone is not null)
        {
            var rules = new RollbackRules(undone, snapshot);
            rules.HoldCommands(overrides, scope);
            ThrowIfRefused(rules.WhyRefused(scope, overrides));
        }

        return overrides;
    }

    private DeployPlan Plan(
        DeployRequest request, SecretChange[] secrets, DeployScope scope, StepOverrides overrides, RegistrySnapshot snapshot)
    {
        var files = scope.Files.ExceptBy(overrides.Kept, file => file.Key).ToDictionary();
        ulong knownIndex = snapshot.Jobs.Values.Select(job => job.CreatedIndex).DefaultIfEmpty().Max();
        var plan = new DeployPlan(time.GetUtcNow(), request.Pace, Steps: [], request.Undoes, knownIndex)
        {
            Secret = secrets.FirstOrDefault(),
            OtherSecrets = secrets.Length > 1 ? secrets[1..] : null,
            Files = files.ToDictionary(file => file.Key, file => file.Value.Hash),
            App = scope.App,
            Removals = scope.Removals,
        };

        // An instance that goes keeps its present file, in place of its template's new one.
        var leaving = scope.Removals.Select(removal => snapshot.Jobs[removal.Unit]).Where(job => files.ContainsKey(job.Service));
        var wanted = files.Concat(leaving.Select(job => KeyValuePair.Create(job.Name, job.Unit))).ToDictionary();

        // So does a unit that only gets another desired state.
        foreach (string name in overrides.Targets.Keys.Where(name => !files.ContainsKey(Instance.ServiceOf(name))).Except(files.Keys))
        {
            wanted[name] = snapshot.Jobs[name].Unit;
        }

        var (steps, refusal) = OperationRules.PlanDeployment(
            snapshot, wanted, isRollback: !plan.IsOfGivenFiles, request.IsDryRun, request.Pace.MaxUnavailable, overrides);
        ThrowIfRefused(refusal);
        ThrowIfRefused(OperationRules.WhyTooMany(steps.Length + scope.Removals.Length));
        steps = secrets.Length > 0 ? DeploySteps.ExcuseDown(steps, ClusterState.Of(snapshot)) : steps;
        var concerned = scope.Proposal.Changed.Concat(steps.Select(step => snapshot.Jobs.GetValueOrDefault(step.Unit)));
        plan = plan with { Steps = steps, LongestTimeout = concerned.Max(job => job?.Requirements.DeployTimeout) };
        (plan, refusal) = SurgePlan.AddTo(plan, snapshot, wanted, request.IsSurge, overrides.Remarks);
        ThrowIfRefused(refusal);
        AdmitExtras(plan.Surge ?? [], scope);
        return plan;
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

    private static DeployScope ScopeOf(DeployRequest request, Dictionary<string, StoredUnit> given, RegistrySnapshot snapshot)
    {
        var order = new DeployOrder(given, request.App)
        {
            IsWhole = request.IsWhole,
            IsPruning = request.IsPruning,
            Remove = request.Remove,
            Undone = snapshot.Deployments.GetValueOrDefault(request.Undoes ?? 0)?.Plan,
        };
        var (scope, refusal) = DeployScope.OfFiles(order, snapshot);
        return scope ?? throw new FleetApiException(refusal!);
    }

    private static Dictionary<string, string> TextsOf(DeployPlan plan, IEnumerable<StoredUnit> given, RegistrySnapshot snapshot) =>
        plan.Hashes.Select(ClusterState.Of(snapshot).FindFile).OfType<StoredUnit>().Concat(given).DistinctBy(file => file.Hash)
            .ToDictionary(file => file.Hash, file => file.Text);

    private static SecretChange ChangeOf(SecretVersion wanted, RegistrySnapshot snapshot) =>
        snapshot.Secrets.GetValueOrDefault(wanted.Name) is { Current: { } current } stored && stored.Times.ContainsKey(wanted.Id)
            ? new(current, wanted)
            : throw new FleetApiException($"this value of {wanted.Name} is not in the registry any more: use 'fleetctl secret set'");

    private async Task<Dictionary<string, StoredUnit>> ReadFilesAsync(IEnumerable<DeployFile> given, CancellationToken cancel)
    {
        var files = new Dictionary<string, StoredUnit>(StringComparer.Ordinal);
        var texts = new Dictionary<string, string?>(StringComparer.Ordinal);
        foreach (var file in given)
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

    private static Deployment Find(RegistrySnapshot snapshot, int number) =>
        snapshot.Deployments.GetValueOrDefault(number)
        ?? throw new FleetApiException($"deployment {number} is not in the registry: see 'fleetctl history'");
}
