using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleetctl.Remarks;
using Coreutil.Fleetctl.Selection;

namespace Coreutil.Fleetctl.Following;

/// <summary>Names the units that were killed while a command has waited for stops.</summary>
internal sealed class KillReport(IFleetApi api, AppletContext context)
{
    // The first answer has the kills of earlier commands. No clock is compared, because that of each machine may be wrong.
    private HashSet<ForcedStop>? _known;

    /// <summary>Prints the kills since the last call. The first call must come before the stops, and prints nothing.</summary>
    public async Task UpdateAsync(CancellationToken cancel)
    {
        try
        {
            var stops = await Observation.AskAsync(api.ListForcedStopsAsync, context.Time, cancel);
            _known ??= [.. stops];
            foreach (var stop in stops.Where(_known.Add))
            {
                string machine = MachineLegend.Of(stop.Machine, await api.ListMachinesAsync(cancel), isFull: false);
                context.Error.Note($"{stop.Unit} on {machine} did not stop in time, and was killed. "
                    + $"Let it end on SIGTERM, or raise {stop.Setting}.");
            }
        }
        catch (FleetApiException)
        {
            // The operation goes on without fleetd, and the next answer has these kills too.
        }
    }
}
