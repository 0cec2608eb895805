using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleetctl.Apps;
using Coreutil.Fleetctl.Data;
using Coreutil.Fleetctl.Lists;
using Coreutil.Fleetctl.Loading;
using Coreutil.Fleetctl.Operations;
using Coreutil.Fleetctl.Sessions;
using Coreutil.Fleetctl.Shipping;

namespace Coreutil.Fleetctl.Commands;

/// <summary>Gives running units new files, one instance after the other. This command is an addition of coreutil.</summary>
internal static class DeployCommand
{
    public static Command Create(FleetctlSession session)
    {
        var paths = new Argument<string[]>("FILE...") { Arity = ArgumentArity.ZeroOrMore };
        var options = new DeployOptions();
        var command = new Command("deploy", "Replace units by these files or directories, one instance after the other") { paths };
        options.AddTo(command);
        var release = new ReleaseOptions(command, "the application's units whose files are gone");
        var values = new ValueOptions(command);
        var isAdopting = new Option<bool>("--adopt") { Description = "With --app: take over the units that run without it" };
        command.Add(isAdopting);
        var pushesImages = new Option<bool>("--push-images") { Description = "Take all images from the local engine, and upload them" };
        command.Add(pushesImages);
        var isStrict = new StrictOption();
        command.Add(isStrict);
        var skipsBuilds = new Option<bool>("--no-build") { Description = "Ship the present image of each .build file, without a build" };
        command.Add(skipsBuilds);
        var labels = new ReleaseLabels(command);
        var output = new OutputOption();
        output.AddTo(command);
        command.SetAction((parsed, cancel) => session.RunAsync(
            parsed,
            api => RunAsync(api, parsed, parsed.GetRequiredValue(paths), cancel),
            message => $"Error deploying units: {message}",
            cancel));
        return command;

        async Task<int> RunAsync(IFleetApi api, ParseResult parsed, string[] given, CancellationToken cancel)
        {
            if (given.Length == 0)
            {
                await session.Context.Error.WriteLineAsync("No files given");
                return ExitCode.Usage;
            }

            var request = release.Apply(options.Read(parsed), parsed) with { IsWhole = given.Any(Directory.Exists) };
            request = labels.Apply(request, parsed, given[0]);
            if (request.App is null && parsed.GetValue(isAdopting))
            {
                throw new FleetApiException("--adopt needs --app");
            }

            var loader = values.CreateLoader(parsed, request.App, session.Context.Error, parsed.GetValue(isStrict));
            var units = await loader.LoadAllAsync(given, cancel);
            if (request.App is { } app)
            {
                var typed = units;
                units = await AppNames.ApplyAsync(api, app, units, parsed.GetValue(isAdopting), cancel);
                foreach (var merged in MergedName.Find(typed, units))
                {
                    await merged.CheckAsync(api, session.Context, cancel);
                }
            }

            var context = output.ForMessages(parsed, session.Context);
            using var shipment = new Shipment(api, context, parsed.GetValue(pushesImages));
            shipment.Pins.SkipsBuilds = parsed.GetValue(skipsBuilds);
            var run = new DeployRun(api, context);
            string[] addresses = [];
            try
            {
                int code = await run.RunAsync(await ShipAsync(api, context, units, shipment, request, cancel), cancel);
                addresses = code == ExitCode.Success && !request.IsDryRun ? await TellResultsAsync(api, context, units, cancel) : [];
                return code;
            }
            finally
            {
                await session.Context.Out.WriteAsync(output.IsJson(parsed) ? run.FormatJson(request.IsDryRun, addresses) : "");
            }
        }
    }

    /// <summary>Returns the addresses that are served.</summary>
    private static async Task<string[]> TellResultsAsync(
        IFleetApi api, AppletContext context, List<LocalUnit> units, CancellationToken cancel)
    {
        string[] addresses = await RouteReport.TellAsync(api, context, units, cancel);
        var backedUp = units.Where(unit => unit.File.Value(XFleetRequirements.Section, "Backup") is { Length: > 0 });
        await FirstBackups.TellAsync(api, context, [.. backedUp.Select(unit => unit.Name)], cancel);
        return addresses;
    }

    /// <summary>Returns the request with its files. All builds end before the first upload, so a failed one changes nothing.</summary>
    private static async Task<DeployRequest> ShipAsync(
        IFleetApi api, AppletContext context, List<LocalUnit> units, Shipment shipment, DeployRequest request, CancellationToken cancel)
    {
        if (request.IsPruning || units.Exists(unit => InstanceCount.Read(unit.File) is not null))
        {
            await new FleetdRevision(api).RequireAsync(Revisions.Release04, request.IsPruning ? "--prune" : "Instances=", cancel);
        }

        if (request is not { Expire: null, Message: null })
        {
            await shipment.Revision.RequireAsync(Revisions.Release06, request.Expire is null ? "--message" : "--expire", cancel);
        }

        await WarnAsync(api, context, units, request.App, cancel);
        var files = new List<DeployFile>();
        foreach (var unit in units)
        {
            files.Add(new(unit.Name, (await shipment.PrepareAsync(unit, cancel)).Serialise()));
        }

        request = request with { Files = [.. files] };
        if (!request.IsDryRun && shipment.HasParcels)
        {
            await new DeployRun(api, context).AskAheadAsync(request, cancel);
            await shipment.UploadAsync(cancel);
        }

        return request;
    }

    private static async Task WarnAsync(IFleetApi api, AppletContext context, List<LocalUnit> units, string? app, CancellationToken cancel)
    {
        // The list of all units is large, so it is read only if it may remove a warning.
        if (!DeployWarnings.Find(units, app, stored: []).Any())
        {
            return;
        }

        foreach (string warning in DeployWarnings.Find(units, app, await api.ListUnitsAsync(cancel)))
        {
            await context.Error.WriteLineAsync($"WARNING: {warning}");
        }
    }
}
