using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Reservations;
using Coreutil.Fleet.Scheduling;
using static Coreutil.Fleet.Api.FleetApiException;

namespace Coreutil.Fleet.Api;

// Lists the applications, and writes the records of previews.
public sealed partial class RegistryOperations
{
    public async Task<AppEntry[]> ListAppsAsync(CancellationToken cancel)
    {
        var snapshot = await read(cancel);
        var units = snapshot.Jobs.Values.Where(job => job.App is not null).ToLookup(job => job.App!, job => job.Name);
        var previews = snapshot.Previews.Values.Where(preview => !preview.IsRemoved).Select(preview => preview.App);
        var names = units.Select(app => app.Key).Union(previews);
        return [.. names.Select(app => new AppEntry(app, [.. units[app]], snapshot.FindPreview(app)))];
    }

    public async Task<PreviewEnd> EndPreviewAsync(string id, CancellationToken cancel)
    {
        var snapshot = await read(cancel);
        if (snapshot.Previews.GetValueOrDefault(id) is not { } preview)
        {
            return new(IsRemoved: true, Warnings: []);
        }

        if (preview.IsActive)
        {
            foreach (var running in snapshot.OpenDeployments.Where(one => one.Plan.App == preview.App))
            {
                await GuestDeployments.HaltAsync(running, "its preview is destroyed", registry, cancel);
            }

            await BeginEndAsync(preview, cancel);
        }

        var warnings =
            from holder in preview.Holders
            let reason = holder.Value.Length > 0 ? holder.Value : "it does not answer, or a unit is still stopping"
            select $"{DataTexts.Label(holder.Key, ClusterState.Of(snapshot))} deletes its data later: {reason}";
        return new(preview.IsRemoved, [.. warnings]);
    }

    /// <summary>It takes turns with the application's deployments, so no unit is created after the end.</summary>
    internal Task BeginEndAsync(Preview preview, CancellationToken cancel, Eviction? eviction = null)
    {
        var end = EndOf(preview);
        var ended = preview with { Ended = time.GetUtcNow(), Eviction = eviction };
        var change = new Change<bool>(new(end.Title, Reservation.Of([new(end.Resource)])), limit => WriteAsync(preview, ended, limit));
        return NewGate().PassAsync(_ => change, cancel);
    }

    /// <summary>Gives a preview the values that a permanent application has got without it. That does not renew its deadline.</summary>
    internal Task DeploySecretsAsync(Preview preview, SecretVersion[] current, CancellationToken cancel)
    {
        var request = new DeployRequest(Files: [], DeployPace.Default) { App = preview.App };
        return NewGate().PassAsync(Prepare, cancel);

        Change<Deployment> Prepare(RegistrySnapshot snapshot)
        {
            if (snapshot.FindPreview(preview.App) is not { IsActive: true } || current.Any(one => one != snapshot.CurrentSecret(one.Name)))
            {
                throw Busy(new("a change of the preview or its secrets", Claims.Application(preview.App)));
            }

            var planner = new DeploymentPlanner(request, given: [], current, snapshot);
            return new(planner.Intent, limit => BeginAsync(planner.Plan(new(), time.GetUtcNow(), Requester.Name), planner, limit));
        }
    }

    private static Blocker EndOf(Preview preview) => new($"the removal of the preview {preview.App}", Claims.Application(preview.App));

    /// <summary>Comes before the deployment's own writes, so its first unit finds the record, and a failed one expires too.</summary>
    private async Task<Deployment> RenewAsync(
        Deployment deployment, DeployRequest request, DeploymentPlanner planner, CancellationToken cancel)
    {
        var present = planner.Snapshot.FindPreview(request.App);
        var next = PreviewRules.Plan(request, planner.Scope, planner.Snapshot, time.GetUtcNow());
        if (PreviewRules.Describe(present, next) is not { } remark)
        {
            return deployment;
        }

        if (request.IsDryRun)
        {
            remark = $"Without --dry-run: {remark}";
        }
        else
        {
            await WriteAsync(present, next, cancel);
        }

        return deployment with { Expires = next?.Deadline, Remarks = [.. deployment.Remarks ?? [], remark] };
    }

    private async Task<bool> WriteAsync(Preview? present, Preview? wanted, CancellationToken cancel) =>
        await RegistryCall.RunAsync(registry.ChangePreviewAsync(present, wanted, cancel))
            ? true
            : throw Busy(new("a change of the preview", Claims.Application((present ?? wanted)!.App)));
}
