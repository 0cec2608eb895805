using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleetctl.Following;

namespace Coreutil.Fleetctl.Data;

/// <summary>Tells after a deployment how the backups of its units stand. The engine begins the first one at once.</summary>
internal static class FirstBackups
{
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(30);

    /// <param name="files">The names of the deployed files with <c>Backup=</c>.</param>
    public static async Task TellAsync(IFleetApi api, AppletContext context, string[] files, CancellationToken cancel)
    {
        var pause = new PollPause(context.Time);
        try
        {
            var units = files.Length == 0 ? [] : await api.ListUnitsAsync(cancel);
            foreach (var unit in units.Where(unit => unit.MachineId is not null && IsDeployed(unit.Name) && DataNames.HasBackup(unit)))
            {
                if (await AwaitAsync(api, unit.Name, pause, cancel) is not { } report)
                {
                    context.Error.WriteLine($"The first backup of {unit.Name} is not done yet: see 'fleetctl data list'.");
                    continue;
                }

                await SnapshotTable.WarnAsync(context, report);
            }
        }
        catch (FleetApiException silent)
        {
            context.Error.WriteLine($"WARNING: the state of the backups is unknown: {silent.Message}");
        }

        bool IsDeployed(string unit) => files.Contains(unit) || files.Contains(Instance.ServiceOf(unit));
    }

    /// <summary>Returns null if no run of the unit has ended in time.</summary>
    private static async Task<BackupReport?> AwaitAsync(IFleetApi api, string unit, PollPause pause, CancellationToken cancel)
    {
        for (; ; await pause.TakeAsync(cancel))
        {
            var report = Array.Find(await api.Data.ListBackupsAsync(unit, cancel), one => one.Runs.Any(run => run.IsOver));
            if (report is not null || pause.Waited > _timeout)
            {
                return report;
            }
        }
    }
}
