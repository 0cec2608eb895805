using Coreutil.Fleet.Api;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Applications;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Requests;
using Coreutil.Fleet.Reservations;
using Coreutil.Fleet.Reservations.Queue;
using Coreutil.Fleet.Scheduling;
using static Coreutil.Fleet.Api.FleetApiException;

namespace Coreutil.Fleet.Previews.Requests;

/// <summary>Marks a preview as stopped or ended. The engine's loop removes it.</summary>
internal sealed class PreviewRecords(OperationContext context)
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

    /// <summary>Destroys the units of a preview that is in the way. The record comes first, because it has the reason.</summary>
    public Task StopAsync(Preview preview, Preview stopped, CancellationToken cancel)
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
