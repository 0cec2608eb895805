using Coreutil.Fleet.Api;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Applications;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Requests;
using Coreutil.Fleet.Reservations;
using Coreutil.Fleet.Reservations.Queue;
using Coreutil.Fleet.Scheduling;
using static Coreutil.Fleet.Api.FleetApiException;

namespace Coreutil.Fleet.Previews.Requests;

/// <summary>Ends a preview, or stops one that would fail or hold up a permanent application or a drain.</summary>
internal sealed class PreviewRequests(OperationContext context)
{
    /// <summary>Returns what a command waits for while this preview is being removed.</summary>
    public static Blocker EndOf(Preview preview) => new($"the removal of the preview {preview.App}", Claims.Application(preview.App));

    /// <inheritdoc cref="IOperationsApi.EndAppAsync"/>
    public async Task<PreviewEnd> EndAsync(Preview preview, RegistrySnapshot snapshot, CancellationToken cancel)
    {
        if (preview.IsActive)
        {
            await context.Queue.ThrowIfCancelledAsync(snapshot, cancel);
            foreach (var running in snapshot.OpenDeployments.Where(deployment => deployment.Plan.App == preview.App))
            {
                await PreviewDeployments.HaltAsync(running, "its preview is destroyed", context.Registry, cancel);
            }

            await BeginEndAsync(preview, cancel);
        }

        return new(preview.IsRemoved, WarnOfHolders(preview, snapshot));
    }

    /// <summary>Marks the preview as ended. That takes turns with its deployments, so no unit is created after the end.</summary>
    public Task BeginEndAsync(Preview preview, CancellationToken cancel) =>
        TakeTurnAsync(preview, (_, limit) => WriteAsync(preview, preview with { Ended = context.Time.GetUtcNow() }, limit), cancel);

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

        string[] FindStaying(RegistrySnapshot without)
        {
            var stays = MoveReports.OfDrain(ClusterState.Of(without), machineIds, most: 0, limits).Stays;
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
            await EvictOneAsync(one.Preview, stopped[^1], cancel);
        }

        if (stopped.Concat(PreviewStops.FindLeaving(app, snapshot, now)).DistinctBy(one => one.Id).ToArray() is [var first, ..] all)
        {
            string reason = string.Join(' ', all.Select(one => $"The {PreviewStops.Describe(one, "stops")}."));
            throw Busy(new Blocker($"the stop of the preview {first.App}", Claims.Application(first.App)) with { Reason = reason });
        }

        if (evicted is [var ending, ..])
        {
            throw Busy(EndOf(ending.Preview));
        }
    }

    /// <summary>The command waits in any case, so its next request repeats a stop that has failed.</summary>
    private async Task EvictOneAsync(Preview preview, Preview stopped, CancellationToken cancel)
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
            await new PreviewRequests(other).StopAsync(preview, stopped, cancel);
            context.RecordSideEffect($"stop the preview {preview.App}, because {cause}");
        }
        catch (FleetApiException raced) when (raced.Code == ErrorCode.Busy)
        {
            // The preview has changed since the snapshot.
        }
    }

    /// <summary>Destroys the units of a preview that is in the way. The record comes first, because it has the reason.</summary>
    private Task<Preview> StopAsync(Preview preview, Preview stopped, CancellationToken cancel)
    {
        return TakeTurnAsync(preview, DestroyUnitsAsync, cancel);

        async Task DestroyUnitsAsync(RegistrySnapshot snapshot, CancellationToken limit)
        {
            await WriteAsync(preview, stopped, limit);
            foreach (var job in PreviewRules.UnitsOf(preview, snapshot))
            {
                await RegistryCall.RunAsync(() => context.Registry.DestroyJobAsync(job.Name, limit));
            }
        }
    }

    /// <summary>Names each machine that still has data of the preview. A machine that has tried to delete it has left its error.</summary>
    private static string[] WarnOfHolders(Preview preview, RegistrySnapshot snapshot)
    {
        var warnings = new List<string>();
        foreach (var (machineId, error) in preview.Holders)
        {
            string reason = error.Length > 0 ? error : "it does not answer, or a unit is still stopping";
            warnings.Add($"{DataTexts.Label(machineId, ClusterState.Of(snapshot))} deletes its data later: {reason}");
        }

        return [.. warnings];
    }

    private Task<Preview> TakeTurnAsync(Preview preview, Func<RegistrySnapshot, CancellationToken, Task> write, CancellationToken cancel)
    {
        var removal = EndOf(preview);
        var intent = new Intent(removal.Title, Reservation.Of([new(removal.Resource)]));
        return context.NewLock().PassAsync(Prepare, cancel);

        Change<Preview> Prepare(RegistrySnapshot snapshot) => new(intent, async limit =>
        {
            await write(snapshot, limit);
            return preview;
        });
    }

    /// <summary>Both marks count as a command, so no earlier deployment begins after them.</summary>
    /// <exception cref="FleetApiException">Another command has changed the record, so this one must wait and try again.</exception>
    private async Task WriteAsync(Preview present, Preview wanted, CancellationToken cancel)
    {
        if (!await RegistryCall.RunAsync(context.Registry.TryChangeAppAsync(present.App, Count, present, wanted, cancel)))
        {
            throw Busy(new("a change of the preview", Claims.Application(present.App)));
        }

        AppRecord Count(AppRecord? found) => (found ?? AppRecord.Create(present.App)) with { Revision = (found?.Revision ?? 0) + 1 };
    }
}
