using Coreutil.Fleet.Api;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Applications;
using Coreutil.Fleet.Releases;
using Coreutil.Fleet.Requests;
using static Coreutil.Fleet.Api.FleetApiException;

namespace Coreutil.Fleet.Applications.Requests;

/// <summary>Closes and opens an application with one write of its record. The ingresses and the engine follow that.</summary>
internal sealed class MaintenanceRequests(OperationContext context)
{
    /// <inheritdoc cref="IOperationsApi.SetMaintenanceAsync"/>
    public async Task<MaintenanceChange> SetAsync(string name, bool isClosed, CancellationToken cancel)
    {
        var snapshot = await context.ReadAsync(cancel);
        if (name.Length == 0 || AppRecords.Find(name, snapshot) is not { State: AppState.Live } app)
        {
            throw NotFound($"there is no application '{name}'");
        }

        ThrowIfRefused(isClosed ? WhyTooOld(snapshot) : null, ErrorCode.TooOld);
        var now = context.Time.GetUtcNow();
        bool isFound = false;
        ulong index = await RegistryCall.RunAsync(context.Registry.ChangeAppAsync(name, Change, cancel));
        return isFound ? new(HasChanged: index > 0) : throw new FleetApiException($"{name} has changed meanwhile: run this command again");

        AppRecord? Change(AppRecord? found)
        {
            isFound = found?.Id == app.Id;
            return isFound ? found! with { ClosedSince = isClosed ? found.ClosedSince ?? now : null } : found;
        }
    }

    private static string? WhyTooOld(RegistrySnapshot snapshot)
    {
        var older = snapshot.Machines.Values.FirstOrDefault(one => !one.IsNative || PreviousRelease.LacksMaintenance(one.CoreutilVersion));
        return older is null ? null : $"{snapshot.NameOf(older.Id)} has a fleetd that knows no maintenance: upgrade it first";
    }
}
