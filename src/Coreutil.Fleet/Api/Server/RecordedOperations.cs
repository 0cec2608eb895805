using Coreutil.Fleet.Data.Requests;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Applications;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Requests.Operations;

namespace Coreutil.Fleet.Api.Server;

/// <summary>
/// Begins operations for one caller, and records those that change something. Dry runs, refusals and the repeated requests of a waiting
/// client leave no record.
/// </summary>
internal sealed class RecordedOperations(
    IRegistry registry, RegistryOperations operations, RegistrySecrets secrets, RegistryData data, Caller caller)
{
    public async Task<OperationStatus> BeginAsync(OperationRequest request, CancellationToken cancel)
    {
        var (status, planned) = await operations.SubmitAsync(request, cancel);
        foreach (string id in request is { Kind: OperationKind.Drain, IsDryRun: false } ? request.Machines : [])
        {
            caller.Record("drain", machine: id);
        }

        foreach (var step in planned)
        {
            Record(step);
        }

        return status;
    }

    public async Task<RunReport> MarkDoneAsync(string unit, CancellationToken cancel)
    {
        bool wasDone = registry.Snapshot.Jobs.GetValueOrDefault(unit)?.OnlyRun?.Result == RunResult.Succeeded;
        var report = await operations.MarkDoneAsync(unit, cancel);
        if (!wasDone)
        {
            caller.Record("mark-done", unit);
        }

        return report;
    }

    public async Task<Deployment> DeployAsync(DeployRequest request, CancellationToken cancel) =>
        RecordAnswer(request, await operations.DeployAsync(request, cancel));

    public async Task<Deployment> RollBackAsync(DeployRequest request, CancellationToken cancel) =>
        RecordAnswer(request, await operations.RollBackAsync(request, cancel));

    private Deployment RecordAnswer(DeployRequest request, Deployment deployment)
    {
        if (request.IsDryRun)
        {
            return deployment;
        }

        // A secret without units changes without a deployment.
        if (deployment.Plan is { Steps.IsEmpty: true, Secret: { } secret, Undoes: not null })
        {
            caller.Record($"rollback of the secret {secret.To.Name}");
        }

        Record(deployment);
        return deployment;
    }

    public async Task<PreviewEnd> EndAppAsync(string id, bool isPreview, CancellationToken cancel)
    {
        string? before = FindLiving(registry.Snapshot);
        var end = await operations.EndAppAsync(id, isPreview, cancel);
        if (before is not null && FindLiving(registry.Snapshot) is null)
        {
            caller.Record($"destroy --app {before}");
        }

        return end;

        string? FindLiving(RegistrySnapshot snapshot) => isPreview
            ? snapshot.Previews.Values.FirstOrDefault(preview => preview.Id == id && preview.IsActive)?.App
            : snapshot.Apps.Values.FirstOrDefault(app => app.Id == id && app.State == AppState.Live)?.Name;
    }

    public async Task<MaintenanceChange> SetMaintenanceAsync(string app, bool isClosed, CancellationToken cancel)
    {
        var change = await operations.SetMaintenanceAsync(app, isClosed, cancel);
        if (change.HasChanged)
        {
            caller.Record($"maintenance --app {app} {(isClosed ? "on" : "off")}");
        }

        return change;
    }

    public async Task<QueuedCommand[]> CancelAsync(Cancellation request, CancellationToken cancel)
    {
        var cancelled = await operations.Queue.CancelAsync(request, cancel);
        Array.ForEach(cancelled, command => caller.Record($"{request.Command} (cancels {command})"));
        return cancelled;
    }

    public async Task<DeployStatus> AbortAsync(int number, CancellationToken cancel)
    {
        bool hadFailed = registry.Snapshot.Deployments.GetValueOrDefault(number)?.Progress.Failure is not null;
        var status = await operations.AbortDeploymentAsync(number, cancel);
        if (!hadFailed)
        {
            caller.Record($"rollback {number} (abort)");
        }

        return status;
    }

    public async Task<MoveReport> RebalanceAsync(RebalanceRequest request, CancellationToken cancel)
    {
        bool wasMoving = registry.Snapshot.Move is not null;
        var report = await operations.RebalanceAsync(request, cancel);
        if (!wasMoving && report.Current is { IsProposed: true, Units: [var unit, ..] } move)
        {
            caller.Record("rebalance", unit, move.From);
        }

        return report;
    }

    public async Task<MoveReport> DrainAsync(string machineId, StopLimits limits, CancellationToken cancel)
    {
        var report = await operations.DrainAsync(machineId, limits, cancel);
        caller.Record("drain", machine: machineId);
        return report;
    }

    public async Task<MoveReport> UndrainAsync(string machineId, CancellationToken cancel)
    {
        bool wasDrained = registry.Snapshot.Drains.ContainsKey(machineId);
        var report = await operations.UndrainAsync(machineId, cancel);
        if (wasDrained)
        {
            caller.Record("undrain", machine: machineId);
        }

        return report;
    }

    public async Task<Restart> RestartAsync(string unit, RestartRequest request, CancellationToken cancel)
    {
        bool isRepeated = registry.Snapshot.Restarts.GetValueOrDefault(Restart.NameOf(unit, request.Machine))?.Id == request.Id;
        var restart = await operations.RestartAsync(unit, request, cancel);
        if (!isRepeated && restart.Stage != RestartStage.Refused)
        {
            caller.Record("restart", unit, request.Machine);
        }

        return restart;
    }

    public async Task<SecretReceipt> StoreSecretAsync(string name, SecretValue value, CancellationToken cancel)
    {
        var before = registry.Snapshot.CurrentSecret(name);
        var receipt = await secrets.StoreSecretAsync(name, value, cancel);
        if (receipt.Version != before)
        {
            caller.Record($"secret set {name}");
        }

        return receipt;
    }

    public async Task<Deployment> SetSecretsAsync(SecretsRequest request, CancellationToken cancel)
    {
        var deployment = await secrets.SetSecretsAsync(request, cancel);
        if (request.IsDryRun)
        {
            return deployment;
        }

        var unchanged = deployment.Plan.AllSecrets.Where(change => change.From == change.To).Select(change => change.To.Name);
        foreach (string name in request.Values.Keys.Except(unchanged))
        {
            caller.Record($"secret set {name}");
        }

        Record(deployment);
        return deployment;
    }

    public async Task<SecretEntry[]> RemoveSecretAsync(string name, CancellationToken cancel)
    {
        var others = await secrets.RemoveSecretAsync(name, cancel);
        caller.Record($"secret rm {name}");
        return others;
    }

    public async Task RetryCertificateAsync(string host, CancellationToken cancel)
    {
        await secrets.RetryCertificateAsync(host, cancel);
        caller.Record($"retry-certificate {host}");
    }

    public async Task<DataChoiceResult> UseDataAsync(DataChoice choice, CancellationToken cancel)
    {
        var result = await data.UseDataAsync(choice, cancel);
        caller.Record(choice.IsEmpty ? "data use --empty" : "data use", choice.Unit, choice.MachineId ?? "");
        return result;
    }

    public async Task<DataCopy[]> ForgetDataAsync(DataSelection selection, CancellationToken cancel)
    {
        var forgotten = await data.ForgetDataAsync(selection, cancel);
        foreach (var copy in forgotten)
        {
            caller.Record($"data forget {copy.Data}", copy.Users.FirstOrDefault()?.Unit ?? "", copy.MachineId);
        }

        return forgotten;
    }

    public async Task<DataRun> BeginDataRunAsync(DataRequest request, CancellationToken cancel)
    {
        var before = registry.Snapshot.Backups.GetValueOrDefault(request.Unit)?.Run;
        var run = await data.BeginDataRunAsync(request, cancel);
        if (!request.IsDryRun && !run.IsOver && run.Request.Id != before?.Request.Id)
        {
            caller.Record($"{request.Verb}{(request.IsForced ? " --force" : "")}", request.Unit, run.To);
        }

        return run;
    }

    public async Task<DataRun> AbortDataRunAsync(string unit, CancellationToken cancel)
    {
        var run = await data.AbortDataRunAsync(unit, cancel);
        caller.Record("data abort", unit);
        return run;
    }

    private void Record(Deployment deployment)
    {
        var (number, plan, _) = deployment;
        string what = plan.Undoes is { } undone ? $"rollback {undone} (deployment {number})" : $"deploy {number}";
        var units = plan.Steps.Select(step => step.Unit).Concat(plan.Removals.Select(removal => removal.Unit));
        foreach (string service in units.Select(Instance.ServiceOf).Distinct())
        {
            caller.Record(what, service);
        }
    }

    private void Record(OperationStep step)
    {
        var (what, machineId) = step.Action switch
        {
            StepAction.Create => ("submit", null),
            StepAction.Launch => ("start", null),
            StepAction.Destroy => ("destroy", null),
            StepAction.Reboot => ("reboot", step.Machine),
            StepAction.Move => ("rebalance", step.From),
            StepAction.Stop => ("restart", step.Machine ?? registry.Snapshot.Jobs.GetValueOrDefault(step.Unit)?.TargetMachine),
            _ => (null, null),
        };
        if (what is not null)
        {
            caller.Record(what, step.Unit, machineId ?? "");
        }
    }
}
