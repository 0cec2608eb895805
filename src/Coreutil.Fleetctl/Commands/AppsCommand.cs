using System.CommandLine;
using System.Text.Json.Nodes;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Previews;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleetctl.Lists;
using Coreutil.Fleetctl.Remarks;
using Coreutil.Fleetctl.Sessions;

namespace Coreutil.Fleetctl.Commands;

/// <summary>Lists the applications. This command is an addition of coreutil.</summary>
internal static class AppsCommand
{
    public static Command Create(FleetctlSession session) => ListCommand.Create(
        session, "apps", "List the applications with their state, addresses and release", "app,state,running,release,expires,addresses",
        fieldOfAll: null, message => $"Error listing the applications: {message}", RunAsync);

    private static async Task<int> RunAsync(IFleetApi api, AppletContext context, ListCommand.Request request, CancellationToken cancel)
    {
        var apps = await api.Operations.ListAppsAsync(cancel);
        var overview = await api.ReadOverviewAsync(cancel);
        var deployments = (await api.Operations.ListDeploymentsAsync(cancel)).ToLookup(one => one.Plan.App);
        var units = (overview?.Units ?? []).Where(unit => unit.IsWanted || unit.State == UnitRow.Failed).ToLookup(unit => unit.App);
        var routes = (overview?.Routes ?? []).ToLookup(route => route.Service, route => route.Url);
        var columns = new Dictionary<string, Func<AppEntry, string>>
        {
            ["app"] = app => app.Name,
            ["state"] = app => StateOf(app.Preview, [.. units[app.Name]], deployments[app.Name], IsClosed(app)),
            ["running"] = app => $"{units[app.Name].Count(unit => unit.CountsAs(UnitRow.Running))}/{units[app.Name].Count()}",
            ["release"] = app => ListCommand.OrDash($"{ReleaseOf(app)?.Number}"),
            ["commit"] = app => ListCommand.OrDash(ReleaseOf(app)?.Plan.Commit),
            ["expires"] = app => app.Preview is { Deadline: null } ? "suspended" : ListCommand.TimeText(app.Preview?.Deadline),
            ["addresses"] = app => ListCommand.OrDash(string.Join(',', AddressesOf(app))),
        };
        var json = new Dictionary<string, Func<AppEntry, JsonNode?>>
        {
            ["release"] = app => ReleaseOf(app)?.Number,
            ["addresses"] = app => OutputOption.ArrayOf(AddressesOf(app)),
        };
        request = request with { TerminalColumns = [("commit", "release")], IsFull = true };
        var sorted = apps.OrderBy(app => app.Name, StringComparer.Ordinal);
        int code = await ListCommand.PrintAsync(context, request, columns, sorted, cancel, json);
        var stopped = sorted.Select(app => app.Preview).OfType<Preview>().Where(preview => preview is { IsActive: true, Stop: not null });
        context.Error.Note(stopped.Select(preview => $"the {PreviewStops.Describe(preview, "has stopped")}"));
        return code;

        bool IsClosed(AppEntry app) => overview?.Maintenance.Any(closed => closed.App == app.Name) == true;

        IEnumerable<string> AddressesOf(AppEntry app) => app.Units.SelectMany(unit => routes[Instance.ServiceOf(unit)]).Distinct();

        Deployment? ReleaseOf(AppEntry app) =>
            deployments[app.Name].LastOrDefault(one => one is { Progress.Phase: OperationPhase.Done, Plan.Secret: null });
    }

    private static string StateOf(Preview? preview, UnitRow[] units, IEnumerable<Deployment> deployments, bool isClosed)
    {
        int running = units.Count(unit => unit.CountsAs(UnitRow.Running));
        return deployments.LastOrDefault()?.Progress switch
        {
            _ when preview is { IsActive: false } => "ending",
            _ when preview is { Stop: not null } => "stopped",
            { IsOver: false } => "deploying",
            { Phase: OperationPhase.Halted } => "halted",
            _ when isClosed => "maintenance",
            _ when units.Length == 0 => "stopped",
            _ when running == units.Length => "running",
            _ => running == 0 ? "down" : "degraded",
        };
    }
}
