using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Previews.Requests;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Applications;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Requests;
using Coreutil.Fleet.Reservations;
using Coreutil.Fleet.Scheduling;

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
        // If another command has come between, the next attempt learns whether that has overtaken this one.
        for (int attempt = 0; attempt < OperationContext.AbortAttempts; attempt++)
        {
            var snapshot = await context.ReadAsync(cancel);
            var app = snapshot.Apps.Values.FirstOrDefault(one => one.Id == id && one.Name.Length > 0);
            if ((snapshot.Previews.GetValueOrDefault(id) ?? snapshot.FindPreview(app?.Name)) is { } preview)
            {
                return await new PreviewRequests(context).EndAsync(preview, snapshot, cancel);
            }

            if (app is not { State: AppState.Live } || await TryBeginAsync(app, snapshot, cancel))
            {
                return new(IsRemoved: app is null or { State: AppState.Ended }, app is null ? [] : WarnOfAbsent(app, snapshot));
            }

            await context.PauseAsync(cancel);
        }

        throw new FleetApiException("other commands keep changing the application: run this one again");
    }

    /// <summary>Names the units whose machines have not learnt of the removal.</summary>
    private static string[] WarnOfAbsent(AppRecord app, RegistrySnapshot snapshot)
    {
        var state = ClusterState.Of(snapshot);
        var unreachable = snapshot.States.Where(one => !state.HasAgent(one.MachineId));
        return
        [
            .. from one in unreachable
               where app.Files.ContainsKey(one.UnitName) || app.Files.ContainsKey(Instance.ServiceOf(one.UnitName))
               select $"{one.UnitName} may run until {DataTexts.Label(one.MachineId, state)} answers again",
        ];
    }

    private async Task<bool> TryBeginAsync(AppRecord app, RegistrySnapshot snapshot, CancellationToken cancel)
    {
        string? refusal = snapshot.IsMigrated ? null : "an engine of the previous release may lead: destroy the units one by one";
        FleetApiException.ThrowIfRefused(refusal, ErrorCode.TooOld);
        await context.Queue.ThrowIfCancelledAsync(snapshot, cancel);
        return await RegistryCall.RunAsync(context.Registry.ChangeAppAsync(app.Name, End, cancel)) > 0;

        AppRecord? End(AppRecord? found) =>
            found?.Revision == app.Revision ? found with { State = AppState.Ending, Revision = app.Revision + 1 } : found;
    }
}
