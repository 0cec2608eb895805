using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units.Files;
using static Coreutil.Fleet.Api.FleetApiException;

namespace Coreutil.Fleet.Api.Operations;

/// <summary>Ends the previews that would fail or hold up a permanent application or a drain.</summary>
internal sealed class Evictor(OperationContext context)
{
    public static string DescribePlanned(Evicted one) => $"the preview {one.Preview.App} would end, because {one.Eviction.Cause}";

    /// <summary>Files without an application end no preview, because their user may only have forgotten its name.</summary>
    public Evicted[] FindInWayOfDeployment(DeployRequest request, Dictionary<string, StoredUnit> given, DeploymentPlanner planner)
    {
        if (request is not { App: not null, Secret: null } || planner.Intent.IsOfPreview)
        {
            return [];
        }

        return new PreviewEvictions(request.App, planner.Snapshot, FindUnplaced).Find(planner.Scope.Proposal.Changed);

        string[] FindUnplaced(RegistrySnapshot snapshot)
        {
            var trial = new DeploymentPlanner(request, given, secrets: [], snapshot);
            var proposal = trial.Scope.Proposal;
            trial.Plan(UnitAdmission.JudgeWithAdvice(proposal), context.Time.GetUtcNow(), by: null);
            var placed = Forecast.Settle(ClusterState.Of(snapshot) with { Jobs = proposal.UnitsAfter });
            return [.. placed.Jobs.Values.Where(job => job.App == request.App && LacksMachine(job)).Select(job => job.Name)];
        }

        static bool LacksMachine(Job job) => job.NeedsMachine && !UnitName.IsTemplate(job.Name);
    }

    public static Evicted[] FindInWayOfDrain(string[] machineIds, StopLimits limits, RegistrySnapshot snapshot)
    {
        return new PreviewEvictions(app: null, snapshot, FindStaying).Find(newUnits: []);

        string[] FindStaying(RegistrySnapshot trial)
        {
            var stays = MoveReports.OfDrain(ClusterState.Of(trial), machineIds, most: 0, limits).Stays;
            return [.. stays.Where(stay => !stay.IsMeant).Select(stay => stay.Unit)];
        }
    }

    /// <summary>The command waits until the previews are removed, so that its units find none of their files.</summary>
    /// <param name="app">Null for a drain.</param>
    /// <exception cref="FleetApiException">The command must wait.</exception>
    public async Task EvictAsync(Evicted[] evicted, string? app, RegistrySnapshot snapshot, CancellationToken cancel)
    {
        // The command has its own ticket at this time, so the end needs another one.
        var other = context with { Requester = new(context.Requester.Name) };
        foreach (var (preview, eviction) in evicted.Where(one => one.Preview.IsActive))
        {
            await other.Queue.CancelAsync(new(new(preview.App), "command that needs the place of this preview"), cancel);
            if ((await context.ReadAsync(cancel)).OpenDeployments.FirstOrDefault(one => one.Plan.App == preview.App) is { } running)
            {
                await GuestDeployments.HaltAsync(running, $"its preview ends, because {eviction.Cause}", context.Registry, cancel);
                continue;
            }

            try
            {
                await new PreviewRecords(other).BeginEndAsync(preview, cancel, eviction);
                context.RecordSideEffect($"destroy --app {preview.App}, because {eviction.Cause}");
            }
            catch (FleetApiException raced) when (raced.Code == ErrorCode.Busy)
            {
                // The preview has changed since the snapshot. The command waits for its end below, and its next request tries again.
            }
        }

        var ending = snapshot.Previews.Values.Where(one => one is { IsRemoved: false, Eviction: { } eviction } && eviction.For == app);
        if (evicted.Concat(ending.Select(one => new Evicted(one, one.Eviction!))).ToArray() is [var first, ..] all)
        {
            var reasons = all.DistinctBy(one => one.Preview.Id)
                .Select(one => $"The preview {one.Preview.App} ends, because {one.Eviction.Cause}.");
            throw Busy(PreviewRecords.EndOf(first.Preview) with { Reason = string.Join(' ', reasons) });
        }
    }
}
