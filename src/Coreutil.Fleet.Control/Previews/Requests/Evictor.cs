using Coreutil.Fleet.Api;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Requests;
using Coreutil.Fleet.Reservations;
using Coreutil.Fleet.Scheduling;
using static Coreutil.Fleet.Api.FleetApiException;

namespace Coreutil.Fleet.Previews.Requests;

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

        if (stopped.Concat(PreviewStops.FindLeaving(app, snapshot, now)).DistinctBy(one => one.Id).ToArray() is [var first, ..] all)
        {
            string reason = string.Join(' ', all.Select(one => $"The {PreviewStops.Describe(one, "stops")}."));
            throw Busy(new Blocker($"the stop of the preview {first.App}", Claims.Application(first.App)) with { Reason = reason });
        }

        if (evicted is [var ending, ..])
        {
            throw Busy(PreviewRecords.EndOf(ending.Preview));
        }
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
            await PreviewDeployments.HaltAsync(running, $"its preview stops, because {cause}", context.Registry, cancel);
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
