using Coreutil.Fleet.Api;
using Coreutil.Fleet.Applications.Planning;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Applications;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Requests;
using Coreutil.Fleet.Reservations;
using Coreutil.Fleet.Scheduling;
using static Coreutil.Fleet.Api.FleetApiException;

namespace Coreutil.Fleet.Applications.Requests;

/// <summary>Stores a planned deployment, with all that must be in the registry before it.</summary>
internal sealed class DeploymentWriter(OperationContext context)
{
    /// <summary>Makes the writes of a planned deployment. The caller holds the lock.</summary>
    /// <param name="preview">What the application is after a deployment of files. Null: it is permanent.</param>
    public async Task<Deployment> BeginAsync(Deployment deployment, DeploymentPlanner planner, Preview? preview, CancellationToken cancel)
    {
        var (plan, snapshot) = (deployment.Plan, planner.Snapshot);
        await context.Queue.OvertakeAsync(planner.Intent.Target ?? new(plan.App ?? ""), cancel);
        plan = planner.Secrets is [] ? await ApplyAsync(plan, planner, preview, cancel) : plan;
        deployment = deployment with { Plan = plan };
        bool hasOperations = OperationRules.HasOperations(snapshot);
        if (plan.App is { } app && planner.Scope.Adopted.Any())
        {
            await AdoptAsync([.. planner.Scope.Adopted], app, cancel);
        }

        if (!plan.HasChanges)
        {
            var writes = planner.Secrets.Select(secret => context.Registry.SetCurrentSecretAsync(secret, cancel));
            await RegistryCall.RunAsync(() => Task.WhenAll(writes));
            return deployment with { Operation = hasOperations ? await BeginCheckAsync(plan, snapshot, cancel) : null };
        }

        await SaveAliasesAsync(planner.KeptRuns, cancel);
        await RestartKeptAsync(deployment, snapshot, cancel);
        var expired = AppHistory.FindExpired(deployment, context.Engine.KeptDeployments, snapshot);
        await RegistryCall.RunAsync(() => context.Registry.ForgetDeploymentsAsync(expired, cancel));
        deployment = await StoreAsync(deployment, planner.Scope.Files.Values.Distinct(), cancel);
        return deployment with { Operation = hasOperations ? DeploymentStatus.IdOf(deployment.Number) : null };
    }

    /// <summary>
    /// Stores what the command wants with one compare-and-swap. If another command has been applied since the snapshot, this one is judged
    /// anew, and then learns whether that has overtaken it. Returns the plan with the ID and the revision of the record.
    /// </summary>
    private async Task<DeployPlan> ApplyAsync(DeployPlan plan, DeploymentPlanner planner, Preview? preview, CancellationToken cancel)
    {
        var snapshot = planner.Snapshot;
        string name = plan.App ?? "";
        int revision = snapshot.Apps.GetValueOrDefault(name)?.Revision ?? 0;
        bool isNew = plan.App is not null && AppRecords.Find(name, snapshot) is null;
        var present = snapshot.FindPreview(plan.App);
        bool isApplied = await RegistryCall.RunAsync(context.Registry.TryChangeAppAsync(name, Change, present, preview, cancel));
        return isApplied ? plan : throw Busy(new("another change of the application", Claims.Application(name)));

        AppRecord? Change(AppRecord? found)
        {
            if ((found?.Revision ?? 0) != revision)
            {
                return null;
            }

            var app = isNew ? AppRecords.Begin(name, found, snapshot) : found ?? AppRecord.Create(name);
            plan = plan with { AppId = app.Id, AppRevision = revision + 1 };
            return AppRecords.AddIntent(app, plan, snapshot) with { Shares = planner.Scope.Proposal.Shares, Revision = revision + 1 };
        }
    }

    /// <summary>Gives the units to the application, and their data. The engine would record that only after a quick destroy.</summary>
    private async Task AdoptAsync(string[] units, string app, CancellationToken cancel)
    {
        await RegistryCall.RunAsync(() => context.Registry.SetOwnerAsync(units, app, cancel));
        var state = ClusterState.Of(await context.ReadAsync(cancel));
        var recording = new DataRecording(state, context.Time.GetUtcNow());
        recording.Follow([.. state.Jobs.Values.Where(job => job.App == app).Select(job => job.Name)]);
        foreach (var change in recording.Changes)
        {
            await RegistryCall.RunAsync(context.Registry.ChangeDataAsync(change, cancel));
        }
    }

    /// <summary>Gives the deployment the first free number. Unrelated deployments may take numbers at the same time.</summary>
    private async Task<Deployment> StoreAsync(Deployment deployment, IEnumerable<StoredUnit> files, CancellationToken cancel)
    {
        while (await RegistryCall.RunAsync(context.Registry.BeginDeploymentAsync(deployment, files, cancel)) is { } other)
        {
            // A ticket can expire before its deployment is stored.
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
        await RegistryCall.RunAsync(() => context.Registry.BeginOperationAsync(check, files: [], cancel));
        return check.Id;
    }

    /// <summary>This comes before the plan, so that no machine finds the new file without its run.</summary>
    private async Task SaveAliasesAsync(Job[] jobs, CancellationToken cancel)
    {
        foreach (var job in jobs)
        {
            await RegistryCall.RunAsync(context.Registry.ChangeRunsAsync(job.Name, AddAlias, cancel));

            RunRecord AddAlias(RunRecord found) =>
                found.RunOf(job.Runs.Hash!) is null ? found : found with { Hash = job.Runs.Hash, Alias = job.Runs.Alias };
        }
    }

    /// <summary>This comes before the plan, so that the engine never judges the failure of the earlier attempt.</summary>
    private async Task RestartKeptAsync(Deployment deployment, RegistrySnapshot snapshot, CancellationToken cancel)
    {
        if (!OperationRules.HasRestarts(snapshot))
        {
            return;
        }

        var limits = new StopLimits(deployment.Plan.Pace.MaxUnavailable, deployment.Plan.Pace.Timeout);
        foreach (var job in Leftovers.FindFailed(deployment.Plan, ClusterState.Of(snapshot)))
        {
            var request = new RestartRequest(DeploymentStatus.IdOf(deployment.Number), job.TargetMachine!, limits);
            await new RestartRequests(context).RestartAsync(job.Name, request, cancel);
        }
    }
}
