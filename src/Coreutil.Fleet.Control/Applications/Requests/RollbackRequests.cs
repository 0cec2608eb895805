using Coreutil.Fleet.Api;
using Coreutil.Fleet.Applications.Planning;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Requests;
using static Coreutil.Fleet.Api.FleetApiException;

namespace Coreutil.Fleet.Applications.Requests;

/// <summary>Turns a rollback into a deployment of the old files or secrets, which is then judged like any other.</summary>
internal sealed class RollbackRequests(OperationContext context)
{
    private readonly DeployRequests _deploys = new(context);

    public async Task<Deployment> RollBackAsync(DeployRequest request, CancellationToken cancel)
    {
        if (request is not { Undoes: { } number, Files: [], Secret: null, Remove: [], IsWhole: false })
        {
            throw Invalid("a rollback needs the number in undoes, and takes no files, secret, remove or isWhole");
        }

        var snapshot = await context.ReadAsync(cancel);
        await (request.IsDryRun ? Task.CompletedTask : context.Queue.ThrowIfCancelledAsync(snapshot, cancel));
        var undone = DeploymentRecords.Find(snapshot, number);
        ThrowIfRefused(WhyNoRollback(undone, request.App));
        var back = request with { App = undone.Plan.App, IsPruning = false };
        if (undone.Plan.Secret is { } secret)
        {
            // This refusal comes before any wait for the other application. A command may keep its file, which only the plan can tell.
            var scope = DeployScope.OfSecrets([secret.From], back.App, snapshot);
            var services = scope.Files.Keys.Where(name => !snapshot.Jobs[name].RunsOnce);
            ThrowIfRefused(new RollbackRules(undone, snapshot).WhyOutside(services));
            return await _deploys.DeployAsync(back with { Secret = secret.From }, cancel);
        }

        var plan = new RollbackPlan(undone, request.Units?.ToHashSet(), snapshot.Jobs.Keys.ToHashSet(), request.IsPruning);
        if (plan.IsEmpty)
        {
            string? ended = new RollbackRules(undone, snapshot).WhyEnded();
            throw new FleetApiException(ended ?? RollbackPlan.NothingGoesBack(number, plan.Remarks));
        }

        var deployment = await _deploys.DeployAsync(back with { Files = [.. plan.Files], Remove = [.. plan.Remove] }, cancel);

        // A job comes back after all if an old file needs it.
        var outdated = deployment.Plan.Steps.Select(step => RollbackPlan.StaysAway(step.Unit));
        return deployment with { Remarks = [.. plan.Remarks.Except(outdated).Union(deployment.Remarks ?? [])] };
    }

    private static string? WhyNoRollback(Deployment undone, string? app)
    {
        if (app is not null && app != undone.Plan.App)
        {
            return $"deployment {undone.Number} is not of the application {app}";
        }

        if (!undone.Progress.IsOver)
        {
            return $"deployment {undone.Number} is under way: abort it instead, with {undone.AbortHint}";
        }

        return undone.Progress.Phase == OperationPhase.Restored ? $"deployment {undone.Number} has restored the old version itself" : null;
    }
}
