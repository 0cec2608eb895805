using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Registry.Records;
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
    private readonly DeployRun _run = new(api, context);
    private readonly HashSet<ImageBuild> _builds = [];

    /// <summary>Returns the request with its files.</summary>
    public async Task<DeployRequest> RunAsync(List<LocalUnit> units, DeployRequest request, CancellationToken cancel)
    {
        await JudgeAsync(units, request.App, cancel);
        var builds = units.FindAll(unit => shipment.Pins.Builds(unit.Build));
        foreach (var unit in builds)
        {
            _builds.Add(await shipment.Pins.CheckAsync(unit.Build!, cancel));
        }

        if (builds.Count > 0)
        {
            await AskBeforeBuildsAsync(units, request, cancel);
        }

        return await ShipAsync(units, request, cancel);
    }

    /// <summary>The builds of a cancelled command may have taken their tags from those of the later one.</summary>
    public async Task UntagBuildsAsync(CancellationToken cancel)
    {
        foreach (var build in _builds)
        {
            await build.UntagAsync(cancel);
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
        await shipment.UploadAsync(cancel);
        return request;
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
