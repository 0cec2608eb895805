using Coreutil.Fleet.Alerts;
using Coreutil.Fleet.Engine;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Secrets;
using Coreutil.Fleet.Uploads;

namespace Coreutil.Fleet.Api.Server;

/// <summary>The handlers among which <see cref="FleetApi"/> chooses, and what it needs to make those of operations.</summary>
internal sealed class FleetApiParts
{
    public required IRegistry Registry { get; init; }

    public required ReadHandlers Reads { get; init; }

    public required UnitsHandler Units { get; init; }

    public required LocalUnitHandler Local { get; init; }

    public required PlacementHandler Placement { get; init; }

    public required ExecHandler Exec { get; init; }

    public required UsageHandler Usage { get; init; }

    public required DataFilesHandler DataFiles { get; init; }

    public required OverviewHandler Overview { get; init; }

    public required EngineMetrics Metrics { get; init; }

    public required ChangeRecorder Changes { get; init; }

    public required SecretKeys? Key { get; init; }

    public required GivenSecretsHandler Given { get; init; }

    public required IFilesApi Uploads { get; init; }

    public required FilesHandler Files { get; init; }

    public required ImagesHandler Images { get; init; }

    public required AlertSetup Alerts { get; init; }

    public required LocalSurvey LocalSurvey { get; init; }
}
