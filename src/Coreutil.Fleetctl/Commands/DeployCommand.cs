using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleetctl.Apps;
using Coreutil.Fleetctl.Data;
using Coreutil.Fleetctl.Following;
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
        var abandons = new Option<string[]>("--abandon") { Description = "Data that the new files may leave behind. No file is deleted" };
        command.Add(abandons);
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
                session.Context.Error.WriteLine("No files given");
                return ExitCode.Usage;
            }

            var request = release.Apply(options.Read(parsed), parsed) with { IsWhole = given.Any(Directory.Exists) };
            request = labels.Apply(request, parsed, given[0]);
            request = request with { Abandons = parsed.GetValue(abandons) is [_, ..] names ? names : null };
            if (request.App is null && parsed.GetValue(isAdopting))
            {
                throw new FleetApiException("--adopt needs --app");
            }

            var loader = values.CreateLoader(parsed, request.App, session.Context.Error, parsed.GetValue(isStrict));
            var units = loader.LoadAll(given);
            if (request.App is { } app)
            {
                var typed = units;
                units = await AppNames.ApplyAsync(api, app, units, parsed.GetValue(isAdopting), cancel);
                foreach (var merged in MergedName.Find(typed, units))
                {
                    await merged.CheckAsync(api, session.Context, cancel);
                }

                await (request.IsWhole ? Task.CompletedTask : MergedName.CheckOthersAsync(api, app, typed, units, cancel));
            }

            var context = output.ForMessages(parsed, session.Context);
            using var shipment = new Shipment(api, context, parsed.GetValue(pushesImages));
            shipment.Pins.SkipsBuilds = parsed.GetValue(skipsBuilds);
            shipment.Pins.App = request.App;
            var run = new DeployRun(api, context) { Units = units };
            try
            {
                if (request.IsDryRun)
                {
                    return await ShipAndDeployAsync();
                }

                int code = await new WaitingLine(api, context).KeepPlaceAsync(TargetOf(request, units), ShipAndDeployAsync, cancel);
                await (code == ExitCode.Success ? TellBackupsAsync(api, context, units, cancel) : Task.CompletedTask);
                return code;
            }
            finally
            {
                session.Context.Out.Write(output.IsJson(parsed) ? run.FormatJson(request.IsDryRun) : "");
            }

            async Task<int> ShipAndDeployAsync()
            {
                var shipping = new DeployShipping(api, context, shipment);
                try
                {
                    return await run.RunAsync(await shipping.RunAsync(units, request, cancel), cancel);
                }
                catch (FleetApiException refused) when (refused.Code == ErrorCode.Cancelled)
                {
                    await shipping.UntagBuildsAsync(cancel);
                    throw;
                }
            }
        }
    }

    private static CommandTarget TargetOf(DeployRequest request, List<LocalUnit> units) => new(request.App ?? "")
    {
        Units = [.. units.Select(unit => Instance.ServiceOf(unit.Name)).Distinct()],
        IsPruning = request.IsPruning,
    };

    private static Task TellBackupsAsync(IFleetApi api, AppletContext context, List<LocalUnit> units, CancellationToken cancel)
    {
        var backedUp = units.Where(unit => unit.File.Value(XFleetRequirements.Section, "Backup") is { Length: > 0 });
        return FirstBackups.TellAsync(api, context, [.. backedUp.Select(unit => unit.Name)], cancel);
    }
}
