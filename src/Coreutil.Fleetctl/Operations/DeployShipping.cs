using Coreutil.Core.CommandLine;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleetctl.Following;
using Coreutil.Fleetctl.Loading;
using Coreutil.Fleetctl.Remarks;
using Coreutil.Fleetctl.Shipping;

namespace Coreutil.Fleetctl.Operations;

/// <summary>
/// Gives a deployment its files: it checks, builds and uploads. All that can be refused without a build is refused before the first one,
/// and all builds end before the first upload.
/// </summary>
internal sealed class DeployShipping(IFleetApi api, AppletContext context, Shipment shipment)
{
    /// <summary>Without a build, deployments that begin within this time have no order, and all of them run.</summary>
    private static readonly TimeSpan _sameMoment = TimeSpan.FromSeconds(2);

    private readonly DeployRun _run = new(api, context);
    private bool _isAnnounced;

    /// <summary>Returns the request with its files. The cluster then knows when it has begun, so it cannot replace a later one.</summary>
    public async Task<DeployRequest> RunAsync(List<LocalUnit> units, DeployRequest request, CancellationToken cancel)
    {
        await JudgeAsync(units, request.App, cancel);
        var builds = units.FindAll(unit => shipment.Pins.Builds(unit.Build));
        foreach (var unit in builds)
        {
            await shipment.Pins.CheckAsync(unit.Build!, cancel);
        }

        try
        {
            if (builds.Count > 0)
            {
                await AnnounceAsync(units, request, cancel);
                await AskBeforeBuildsAsync(units, request, cancel);
            }

            return await ShipAsync(units, request, cancel);
        }
        catch (Exception failure) when (_isAnnounced && failure is FleetApiException or OperationCanceledException)
        {
            await new WaitingLine(api, context).LeaveAsync();
            throw;
        }
    }

    private async Task<DeployRequest> ShipAsync(List<LocalUnit> units, DeployRequest request, CancellationToken cancel)
    {
        var files = new List<DeployFile>();
        foreach (var unit in units)
        {
            files.Add(new(unit.Name, (await shipment.PrepareAsync(unit, cancel)).Serialise()));
        }

        request = request with { Files = [.. files] };
        if (request.IsDryRun || !shipment.HasParcels)
        {
            return request;
        }

        await _run.AskAheadAsync(request, cancel);
        var uploading = shipment.UploadAsync(cancel);
        await Waiting.AnyAsync(context.Time, _sameMoment, CancellationToken.None, uploading);
        await Task.WhenAll(uploading, uploading.IsCompleted ? Task.CompletedTask : AnnounceAsync(units, request, cancel));
        return request;
    }

    private async Task AnnounceAsync(List<LocalUnit> units, DeployRequest request, CancellationToken cancel)
    {
        if (_isAnnounced || request.IsDryRun)
        {
            return;
        }

        _isAnnounced = true;
        var target = new CommandTarget(request.App ?? "") { Units = [.. units.Select(unit => Instance.ServiceOf(unit.Name)).Distinct()] };
        await api.Queue.AnnounceAsync(target, cancel);
    }

    /// <summary>A build gives either a new image or the present one. Only a refusal of both cases is certain.</summary>
    private async Task AskBeforeBuildsAsync(List<LocalUnit> units, DeployRequest request, CancellationToken cancel)
    {
        var withNewImages = await GuessAsync(keepsImages: false);
        try
        {
            await _run.AskAheadAsync(withNewImages, cancel);
        }
        catch (FleetApiException)
        {
            await _run.AskAheadAsync(await GuessAsync(keepsImages: true), cancel);
        }

        async Task<DeployRequest> GuessAsync(bool keepsImages)
        {
            var files = new List<DeployFile>();
            foreach (var unit in units)
            {
                files.Add(new(unit.Name, (await shipment.GuessAsync(unit, keepsImages, cancel)).Serialise()));
            }

            return request with { Files = [.. files] };
        }
    }

    private async Task JudgeAsync(List<LocalUnit> units, string? app, CancellationToken cancel)
    {
        // The list of all units is large, so it is read only if it may remove a remark.
        var remarks = new DeployRemarks(units, app, stored: []);
        if (!remarks.IsEmpty)
        {
            remarks = new(units, app, await api.ListUnitsAsync(cancel));
        }

        context.Error.Note(remarks.Notes);
        context.Error.Note(await shipment.RefuseNewHarmsAsync(remarks.AddHarms(), cancel));
    }
}
