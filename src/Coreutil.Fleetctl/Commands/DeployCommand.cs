using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleetctl.Apps;
using Coreutil.Fleetctl.Data;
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

            using var shipment = new Shipment(api, session.Context, parsed.GetValue(pushesImages));
            int code = await DeployAsync(api, session.Context, units, shipment, request, cancel);
            if (code == ExitCode.Success && !request.IsDryRun)
            {
                await RouteReport.TellAsync(api, session.Context, units, cancel);
                var backedUp = units.Where(unit => unit.File.Value(XFleetRequirements.Section, "Backup") is { Length: > 0 });
                await FirstBackups.TellAsync(api, session.Context, [.. backedUp.Select(unit => unit.Name)], cancel);
            }

            return code;
        }
    }

    private static async Task<int> DeployAsync(
        IFleetApi api, AppletContext context, List<LocalUnit> units, Shipment shipment, DeployRequest request, CancellationToken cancel)
    {
        if (request.IsPruning || units.Exists(unit => InstanceCount.Read(unit.File) is not null))
        {
            await new FleetdRevision(api).RequireAsync(Revisions.Release04, request.IsPruning ? "--prune" : "Instances=", cancel);
        }

        await WarnAsync(api, context, units, request.App, cancel);
        var files = new List<DeployFile>();
        foreach (var unit in units)
        {
            files.Add(new(unit.Name, (await shipment.PrepareAsync(unit, cancel)).Serialise()));
        }

        request = request with { Files = [.. files] };
        var run = new DeployRun(api, context);
        if (!request.IsDryRun && shipment.HasParcels)
        {
            await run.AskAheadAsync(request, cancel);
            await shipment.UploadAsync(cancel);
        }

        return await run.RunAsync(request, cancel);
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
