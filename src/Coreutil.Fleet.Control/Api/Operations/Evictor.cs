using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Releases;
using Coreutil.Fleet.Reservations;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units.Files;
using static Coreutil.Fleet.Api.FleetApiException;

namespace Coreutil.Fleet.Api.Operations;

/// <summary>Stops the previews that would fail or hold up a permanent application or a drain.</summary>
internal sealed class Evictor(OperationContext context)
{
    /// <summary>Returns the notes of a dry run.</summary>
    public string[] DescribePlanned(Evicted[] evicted, RegistrySnapshot snapshot) =>
    [
        .. from one in evicted
           where one.Preview.IsActive
           select $"the {PreviewStops.Describe(PreviewStops.Plan(one, app: null, snapshot, context.Time.GetUtcNow()), "would stop")}",
    ];

    /// <summary>Files without an application stop no preview, because their user may only have forgotten its name.</summary>
    public Evicted[] FindInWayOfDeployment(DeployRequest request, Dictionary<string, StoredUnit> given, DeploymentPlanner planner)
    {
        if (request is not { App: not null, Secret: null } || planner.Intent.IsOfPreview)
        {
            return [];
        }

        var evicted = new PreviewEvictions(request.App, planner.Snapshot, FindUnplaced).Find(planner.Scope.Proposal.Changed);
        ThrowIfRefused(evicted.Select(one => WhyNotAside(one, planner.Snapshot)).FirstOrDefault(why => why is not null), ErrorCode.TooOld);
        return evicted;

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

    /// <summary>The command waits until the units of the previews have stopped, and no record ties it to their data.</summary>
    /// <param name="app">Null for a drain.</param>
    /// <exception cref="FleetApiException">The command must wait.</exception>
    public async Task EvictAsync(Evicted[] evicted, string? app, RegistrySnapshot snapshot, CancellationToken cancel)
    {
        var now = context.Time.GetUtcNow();
        var stopped = new List<Preview>();
        foreach (var one in evicted.Where(one => one.Preview.IsActive))
        {
            stopped.Add(PreviewStops.Plan(one, app, snapshot, now));
            await StopAsync(one.Preview, stopped[^1], cancel);
        }

        if (stopped.Concat(snapshot.Previews.Values.Where(IsLeaving)).DistinctBy(one => one.Id).ToArray() is [var first, ..] all)
        {
            string reason = string.Join(' ', all.Select(one => $"The {PreviewStops.Describe(one, "stops")}."));
            throw Busy(new Blocker($"the stop of the preview {first.App}", Claims.Application(first.App)) with { Reason = reason });
        }

        if (evicted is [var ending, ..])
        {
            throw Busy(PreviewRecords.EndOf(ending.Preview));
        }

        bool IsLeaving(Preview one)
        {
            if (one is not { IsActive: true, Stop: { } stop } || stop.For != app)
            {
                return false;
            }

            return PreviewStops.IsStopping(one, snapshot, now) || PreviewStops.FindRecordsToRename(one, snapshot).Any();
        }
    }

    private static string? WhyNotAside(Evicted one, RegistrySnapshot snapshot)
    {
        var old = snapshot.Machines.Values.FirstOrDefault(machine => PreviousRelease.KeepsNoDataAside(machine.CoreutilVersion));
        if (old is null || one is not { Preview.IsActive: true, Taken: [var place, ..] })
        {
            return null;
        }

        return $"the preview {one.Preview.App} has {place}, which Machine({old.Id}) is too old to set aside: "
            + $"finish the upgrade, or run {Hint.ForApp(one.Preview.App, "destroy")}";
    }

    /// <summary>The command waits in any case, so its next request repeats a stop that has failed.</summary>
    private async Task StopAsync(Preview preview, Preview stopped, CancellationToken cancel)
    {
        // The command has its own ticket at this time, so the stop needs another one.
        var other = context with { Requester = new(context.Requester.Name) };
        string cause = stopped.Stop!.Cause;
        await other.Queue.CancelAsync(new(new(preview.App), "command that needs the place of this preview"), cancel);
        if ((await context.ReadAsync(cancel)).OpenDeployments.FirstOrDefault(one => one.Plan.App == preview.App) is { } running)
        {
            await GuestDeployments.HaltAsync(running, $"its preview stops, because {cause}", context.Registry, cancel);
        }

        try
        {
            await new PreviewRecords(other).StopAsync(preview, stopped, cancel);
            context.RecordSideEffect($"stop the preview {preview.App}, because {cause}");
        }
        catch (FleetApiException raced) when (raced.Code == ErrorCode.Busy)
        {
            // The preview has changed since the snapshot.
        }
    }
}
