using Coreutil.Fleet.Api;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Previews.Requests;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Applications;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Requests;
using Coreutil.Fleet.Reservations;

namespace Coreutil.Fleet.Applications.Requests;

/// <summary>Ends an application with one compare-and-swap of its record. The engine then removes its units.</summary>
internal sealed class DestroyRequests(OperationContext context)
{
    /// <summary>Returns what a deployment of this name must wait for, or null.</summary>
    public static Blocker? FindRemoval(string? app, RegistrySnapshot snapshot)
    {
        if (snapshot.FindPreview(app) is { IsActive: false } preview)
        {
            return PreviewRequests.EndOf(preview);
        }

        bool isEnding = snapshot.Apps.GetValueOrDefault(app ?? "")?.State == AppState.Ending;
        return isEnding ? new($"the removal of {app}", Claims.Application(app!)) : null;
    }

    /// <inheritdoc cref="IOperationsApi.EndAppAsync"/>
    public async Task<PreviewEnd> EndAsync(string id, CancellationToken cancel)
    {
        var snapshot = await context.ReadAsync(cancel);
        var app = snapshot.Apps.Values.FirstOrDefault(one => one.Id == id && one.Name.Length > 0);
        if ((snapshot.Previews.GetValueOrDefault(id) ?? snapshot.FindPreview(app?.Name)) is { } preview)
        {
            return await new PreviewRequests(context).EndAsync(preview, snapshot, cancel);
        }

        if (app is { State: AppState.Live })
        {
            FleetApiException.ThrowIfRefused(snapshot.IsMigrated ? null : "first upgrade all machines", ErrorCode.TooOld);
            await context.Queue.ThrowIfCancelledAsync(snapshot, cancel);
            if (await RegistryCall.RunAsync(context.Registry.ChangeAppAsync(app.Name, End, cancel)) == 0)
            {
                throw FleetApiException.Busy(new("another change of the application", Claims.Application(app.Name)));
            }
        }

        return new(IsRemoved: app is null or { State: AppState.Ended }, Warnings: []);

        // If another command has come between, the next request learns whether that has overtaken this one.
        AppRecord? End(AppRecord? found) =>
            found?.Revision == app.Revision ? found with { State = AppState.Ending, Revision = app.Revision + 1 } : found;
    }
}
