using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Overview;
using Coreutil.Fleetctl.Following;
using Coreutil.Fleetctl.Remarks;
using Coreutil.Fleetctl.Selection;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Operations;

/// <summary>Closes or opens an application, and waits until its ingresses and timers have followed.</summary>
internal sealed class MaintenanceRun(IFleetApi api, AppletContext context, AppUnits app)
{
    /// <summary>Also the time that the requests and runs from before the maintenance get to end.</summary>
    private static readonly TimeSpan _timeout = TimeSpan.FromMinutes(1);

    public async Task CloseAsync(CancellationToken cancel)
    {
        await api.Operations.SetMaintenanceAsync(app.Name, isClosed: true, cancel);
        string open = MaintenanceText.HintToOpen(app.Name);
        var watch = new OperationWatch(context, $"The maintenance goes on. Repeat the command to wait again, or end it with {open}.");
        var overview = await watch.UntilAsync(ReadOverviewAsync, WhyNotClosed, _timeout, cancel);
        await watch.UntilAsync(stop => api.Operations.ListRunsAsync(unit: null, stop), NameRunningTimer, _timeout, cancel);

        var silent = overview.Machines.Where(machine => machine.State is MachineRow.Lost or MachineRow.Away);
        context.Error.Note(silent.Select(one => $"{NameOf(one.Id, overview)} does not answer. If it is only cut off, it is still open."));
        var failing = (overview.Ingresses ?? []).Where(ingress => ingress.Error is not null);
        context.Error.Note(failing.Select(ingress => $"the ingress on {NameOf(ingress.Machine, overview)} fails: {ingress.Error}"));
        context.Out.WriteLine($"{app.Name} is closed: its routes answer 503, and its timers pause. Its services go on running.");
    }

    public async Task OpenAsync(CancellationToken cancel)
    {
        await api.Operations.SetMaintenanceAsync(app.Name, isClosed: false, cancel);
        var watch = new OperationWatch(context, $"The maintenance has ended. {Hint.ForApp(app.Name, "status")} shows the rest.");
        var overview = await watch.UntilAsync(ReadOverviewAsync, WhyNotOpen, _timeout, cancel);
        var verdict = await RouteReport.JudgeAsync(api, context, RoutesOf(overview).Select(route => route.Service).ToHashSet(), cancel);
        context.Out.WriteLine($"{app.Name} is open.");
        await verdict.TellAsync(context, $"{app.Name} is open", "Remove the cause, then repeat the command to check the address.");
    }

    private static string NameOf(string machineId, ClusterOverview overview) =>
        overview.Machines.FirstOrDefault(machine => machine.Id == machineId) is { Name.Length: > 0 } found ? found.Name : machineId;

    private async Task<ClusterOverview> ReadOverviewAsync(CancellationToken cancel) =>
        await api.ReadOverviewAsync(cancel) ?? throw new FleetApiException("this fleetd gives no overview: ask another one");

    private IEnumerable<RouteRow> RoutesOf(ClusterOverview overview) => (overview.Routes ?? []).Where(route => app.Contains(route.Service));

    private IEnumerable<UnitRow> TimersOf(ClusterOverview overview) =>
        overview.Units.Where(unit => unit.App == app.Name && UnitName.Suffix(unit.Name) == "timer");

    private string? WhyNotClosed(ClusterOverview overview)
    {
        if (!overview.Maintenance.Any(closed => closed.App == app.Name))
        {
            return $"{app.Name} is not closed";
        }

        var routes =
            from route in RoutesOf(overview)
            from ingress in overview.Ingresses ?? []
            let isOpen = !route.ClosedBy.Contains(ingress.Machine)
            where route.IsInMaintenance && ingress.Error is null && (isOpen || route.FinishingOn.Contains(ingress.Machine))
            select $"{route.Url} {(isOpen ? "is still open" : "still has requests under way")} on {NameOf(ingress.Machine, overview)}";
        var timers = TimersOf(overview).Where(timer => timer.State is UnitRow.Running or UnitRow.Unready or UnitRow.Starting);
        return routes.Concat(timers.Select(timer => $"{timer.Name} has not paused yet")).FirstOrDefault();
    }

    private string? NameRunningTimer(RunReport[] runs) => (
        from run in runs
        where run is { Activates: not null, StartsDaemon: false, Last.Result: RunResult.Running } && app.Contains(run.Unit)
        select $"{run.Activates} still runs, which {Hint.Of("stop", run.Activates)} would end").FirstOrDefault();

    private string? WhyNotOpen(ClusterOverview overview)
    {
        if (overview.Maintenance.Any(closed => closed.App == app.Name))
        {
            return $"{app.Name} is closed";
        }

        var timers = TimersOf(overview).Where(timer => timer is { IsWanted: true, State: UnitRow.Starting });
        return timers.Select(timer => $"{timer.Name} has not started yet: see {Hint.Of("why", timer.Name)}").FirstOrDefault();
    }
}
