using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Registry.Data;

namespace Coreutil.Fleetctl.Data;

/// <summary>Moves the sticky units of some machines with their data, for <c>--with-data</c>.</summary>
public static class DataEvacuation
{
    /// <summary>Returns the units that have moved, or would. If one of them cannot, the refusal comes before the first move.</summary>
    /// <exception cref="FleetApiException">A move is refused, or has failed.</exception>
    public static async Task<HashSet<string>> RunAsync(
        IFleetApi api, AppletContext context, string[] machineIds, bool isDryRun, CancellationToken cancel)
    {
        var names = await DataNames.ReadAsync(api, app: null, withSizes: false, cancel);
        var moved = new HashSet<string>(StringComparer.Ordinal);
        var plans = new List<DataRun>();
        foreach (string unit in (await FindStickyAsync(api, names, machineIds, cancel)).Where(unit => !moved.Contains(unit)))
        {
            var request = DataRuns.NewRequest(DataRunKind.Move, unit) with { Leave = machineIds, IsDryRun = true };
            plans.Add(await api.Data.BeginDataRunAsync(request, cancel));
            moved.UnionWith(plans[^1].Units);
        }

        foreach (var plan in plans.Where(plan => !plan.IsOver))
        {
            string what = $"{string.Join(", ", plan.Units)} with the data to {names.Legend(plan.To, isFull: false)}";
            if (isDryRun)
            {
                context.Out.WriteLine($"Would move {what}");
                continue;
            }

            await new DataRuns(api, context, names, cancel).RunAsync(plan.Request with { IsDryRun = false });
        }

        return moved;
    }

    /// <summary>The units with <c>Backup=</c> come first, because they take those along that share their data.</summary>
    private static async Task<string[]> FindStickyAsync(IFleetApi api, DataNames names, string[] machineIds, CancellationToken cancel)
    {
        var copies = names.Copies.Where(copy => copy.State != DataCopy.Older && machineIds.Contains(copy.MachineId));
        var users = copies.SelectMany(copy => copy.Users).Select(user => user.Unit).ToHashSet();

        // Previews and replicas have no backups, so their data cannot move. They stay, and hold up nothing.
        var previews = (await api.Operations.ListAppsAsync(cancel)).Where(app => app.Preview is not null);
        var previewUnits = previews.SelectMany(app => app.Units).ToHashSet();
        return
        [
            .. from unit in await api.ListUnitsAsync(cancel)
               where (users.Contains(unit.Name) || machineIds.Contains(unit.MachineId)) && !previewUnits.Contains(unit.Name)
               let own = names.JobOf(unit).Requirements
               where own.IsSticky && (unit.MachineId is not null || !own.IsOneTime || own.Application.Backup is not null)
               where !own.Service.HasPrimary
               orderby own.Application.Backup is null
               select unit.Name,
        ];
    }
}
