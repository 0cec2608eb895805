using System.Collections.Immutable;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Applications.Planning;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Units;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Older;

/// <summary>Plans the scale of a template with the requests of upstream's API.</summary>
internal static class OlderScale
{
    public static async Task<ImmutableArray<OperationStep>> PlanAsync(
        IFleetApi api, string template, int count, bool hasFile, CancellationToken cancel)
    {
        var units = (await api.ListUnitsAsync(cancel)).DistinctBy(unit => unit.Name).ToList();
        var alive = (await api.ListMachinesAsync(cancel)).Select(machine => machine.Id).ToHashSet();
        var working = (await api.ListStatesAsync(cancel)).Where(IsWorking).Select(state => state.Name).ToHashSet();
        var unavailable = ((await api.ReadAvailabilityAsync(cancel))?.Unavailable ?? []).Select(instance => instance.Unit).ToHashSet();
        var instances = units.Where(unit => UnitName.Template(unit.Name) == template).Select(Describe);
        bool hasTemplate = hasFile || units.Exists(unit => unit.Name == template);
        var (steps, refusal) = ScalePlan.For(template, count, [.. instances], hasTemplate, former: []);
        return refusal is null ? steps : throw new FleetApiException(refusal);

        bool IsWorking(UnitStateEntry state) =>
            alive.Contains(state.MachineId) && state is { Activity: Activity.Active, TroubleCode: null or TroubleCode.CheckPending };

        ScaledInstance Describe(UnitEntry unit) => new(
            unit.Name,
            XFleetRequirements.Read(unit.Name, unit.File),
            IsLaunched: unit.DesiredState == "launched",
            IsWorking: working.Contains(unit.Name),
            IsUnavailable: unavailable.Contains(unit.Name));
    }
}
