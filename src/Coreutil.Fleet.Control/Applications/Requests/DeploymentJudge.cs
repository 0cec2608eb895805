using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Previews;
using Coreutil.Fleet.Previews.Requests;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Requests;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Applications.Requests;

/// <summary>All that a deployment does. A dry run returns it, and a real run writes it.</summary>
/// <param name="Evicted">The previews that must stop first. The rest describes the cluster without them.</param>
/// <param name="Preview">What the application is after a deployment of files. Null: it is permanent.</param>
internal sealed record Judgement(Evicted[] Evicted, DeploymentPlanner Planner, Deployment Deployment, Preview? Preview);

/// <summary>Makes every check of a deployment, and plans it. It writes nothing, so a refusal leaves the cluster as it is.</summary>
internal sealed class DeploymentJudge(OperationContext context, DeployRequest request, Dictionary<string, StoredUnit> given)
{
    /// <exception cref="FleetApiException">The deployment is refused.</exception>
    public async Task<Judgement> JudgeAsync(DeploymentPlanner planner, CancellationToken cancel)
    {
        var (snapshot, now) = (planner.Snapshot, context.Time.GetUtcNow());
        var evicted = FindPreviewsInWay(planner);
        var leaving = request.App is null ? [] : PreviewStops.FindLeaving(request.App, snapshot, now);
        if (evicted.Select(one => one.Preview).Concat(leaving).ToArray() is [_, ..] gone)
        {
            planner = new(request, given, planner.Secrets, PreviewEvictions.Without(snapshot, gone));
        }

        var verdict = request.Secret is null
            ? await new UnitAdmission(context).JudgeAsync(planner.Scope.Proposal, cancel)
            : await context.SecretCheck.JudgeStoredAsync(planner.Secrets, snapshot, cancel);
        verdict = verdict.And(new() { Notes = new PreviewRequests(context).DescribePlanned(evicted, snapshot) });
        var deployment = planner.Plan(verdict, now, context.Requester.Name);
        if (request.Secret is not null)
        {
            return new(evicted, planner, deployment, Preview: null);
        }

        var preview = PreviewRules.Renew(request, planner.Scope, planner.Snapshot, now);
        if (PreviewRules.Describe(snapshot.FindPreview(request.App), preview) is { } remark)
        {
            remark = request.IsDryRun ? $"Without --dry-run: {remark}" : remark;
            deployment = deployment with { Expires = preview?.Deadline, Remarks = [.. deployment.Remarks ?? [], remark] };
        }

        return new(evicted, planner, deployment, preview);
    }

    private static bool LacksMachine(Job job) => job.NeedsMachine && !UnitName.IsTemplate(job.Name);

    /// <summary>Files without an application stop no preview, because their user may only have forgotten its name.</summary>
    private Evicted[] FindPreviewsInWay(DeploymentPlanner planner)
    {
        if (request is not { App: not null, Secret: null } || planner.Intent.IsOfPreview)
        {
            return [];
        }

        var evicted = new PreviewEvictions(request.App, planner.Snapshot, FindUnplaced).Find(planner.Scope.Proposal.Changed);
        string? refusal = evicted.Select(one => PreviewStops.WhyNotAside(one, planner.Snapshot)).FirstOrDefault(why => why is not null);
        FleetApiException.ThrowIfRefused(refusal, ErrorCode.TooOld);
        return evicted;
    }

    /// <summary>Returns the units of the application that would get no machine in this cluster, or throws its refusal.</summary>
    private string[] FindUnplaced(RegistrySnapshot snapshot)
    {
        var planner = new DeploymentPlanner(request, given, secrets: [], snapshot);
        var proposal = planner.Scope.Proposal;
        planner.Plan(UnitAdmission.JudgeWithAdvice(proposal), context.Time.GetUtcNow(), by: null);
        var placed = Forecast.Settle(ClusterState.Of(snapshot) with { Jobs = proposal.UnitsAfter });
        return [.. placed.Jobs.Values.Where(job => job.App == request.App && LacksMachine(job)).Select(job => job.Name)];
    }
}
