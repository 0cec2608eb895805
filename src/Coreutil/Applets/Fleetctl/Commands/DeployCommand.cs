using System.CommandLine;
using Coreutil.Applets.Fleetctl.Apps;
using Coreutil.Applets.Fleetctl.Containers;
using Coreutil.Applets.Fleetctl.Shipping;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Units.Files;

namespace Coreutil.Applets.Fleetctl.Commands;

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
        var input = new DeployInput(command, session.Context);
        var pushesImages = new Option<bool>("--push-images") { Description = "Take all images from the local engine, and upload them" };
        command.Add(pushesImages);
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
            var units = await input.ReadAsync(api, parsed, given, request.App, cancel);
            using var shipment = new Shipment(api, session.Context, parsed.GetValue(pushesImages));
            int code = await DeployAsync(api, session.Context, units, shipment, request, cancel);
            if (code == ExitCode.Success && !request.IsDryRun)
            {
                await RouteReport.TellAsync(api, session.Context, units, cancel);
            }

            return code;
        }
    }

    private static async Task<int> DeployAsync(
        IFleetApi api, AppletContext context, List<LocalUnit> units, Shipment shipment, DeployRequest request, CancellationToken cancel)
    {
        if (request.IsPruning || units.Exists(unit => InstanceCount.Read(unit.File) is not null))
        {
            await AppUnits.ListAsync(api.Operations, request.IsPruning ? "--prune" : "Instances=", cancel);
        }

        if (request.App is not null)
        {
            await WarnOfIdleTemplatesAsync(api, context, units, cancel);
        }

        await WarnOfMissingRestartAsync(context, units);
        var files = new List<DeployFile>();
        foreach (var unit in units)
        {
            var packed = shipment.Pack(unit.File, Shipment.DirectoryOf(unit.Path), cancel);
            files.Add(new(unit.Name, (await shipment.PinAsync(unit.Name, packed, cancel)).Serialise()));
        }

        await CheckFilesAsync(api, context, files, cancel);
        if (!request.IsDryRun)
        {
            await shipment.UploadAsync(cancel);
        }

        return await new DeployRun(api, context).RunAsync(request with { Files = [.. files] }, cancel);
    }

    private static async Task WarnOfIdleTemplatesAsync(
        IFleetApi api, AppletContext context, List<LocalUnit> units, CancellationToken cancel)
    {
        var uncounted = units.FindAll(unit => UnitName.IsTemplate(unit.Name) && InstanceCount.Read(unit.File) is null);
        var present = uncounted.Count == 0 ? [] : await api.ListUnitsAsync(cancel);
        var used = present.Select(unit => unit.Name).Concat(units.Select(unit => unit.Name)).Select(UnitName.Template);
        foreach (var template in uncounted.ExceptBy(used, unit => unit.Name))
        {
            await context.Error.WriteLineAsync($"WARNING: {template.Path} has no instance, so nothing runs: add Instances=1 to [X-Fleet]");
        }
    }

    private static async Task WarnOfMissingRestartAsync(AppletContext context, List<LocalUnit> units)
    {
        var unsettled =
            from unit in units
            where ContainerPaths.IsContainer(unit.Path) && unit.File.Value("Service", "Restart") is null
            where unit.File.Value("Service", "Type") != "oneshot" && !XFleetRequirements.Read(unit.Name, unit.File).IsOneTime
            select unit;
        var triggered = units.Select(unit => XFleetRequirements.Read(unit.Name, unit.File).Triggered);
        foreach (var unit in unsettled.Any() ? unsettled.ExceptBy(triggered, unit => unit.Name) : [])
        {
            await context.Error.WriteLineAsync(
                $"WARNING: {unit.Path} stays down after a crash, or a restart of the engine: add Restart=always to [Service]");
        }
    }

    /// <summary>Warns of files that would not work as their author expects. Refuses settings that this fleetd would ignore.</summary>
    private static async Task CheckFilesAsync(IFleetApi api, AppletContext context, List<DeployFile> files, CancellationToken cancel)
    {
        var units = files.Select(file => (file.Name, Rules: UnitText.ReadRequirements(file.Name, UnitText.Read(file.Text!)))).ToList();
        string? newer = units.Select(unit => unit.Rules.Application.Used).FirstOrDefault(setting => setting is not null);
        await UnitArguments.RefuseOlderFleetdAsync(api, newer, cancel);

        foreach (var socket in files.Where(file => IsAccepting(file, files)))
        {
            await context.Error.WriteLineAsync(
                $"WARNING: {socket.Name} has Accept=yes, but fleet loads no templates: install it on the hosts, or use Accept=no");
        }

        var commands = units.Where(unit => unit.Rules is { IsOneTime: true, IsGlobal: false, Application.IsJob: false })
            .Select(unit => unit.Name).Except(units.Select(unit => unit.Rules.Triggered)).ToList();
        var present = commands.Count == 0 ? [] : await api.ListUnitsAsync(cancel);
        foreach (string? name in commands.Except(present.Select(unit => XFleetRequirements.Read(unit.Name, unit.File).Triggered)))
        {
            await context.Error.WriteLineAsync(
                $"WARNING: {name} has Type=oneshot, so each reboot or failover runs it again: add Once=true to [X-Fleet], or a timer");
        }
    }

    /// <summary>True for a socket that would start instances of a template among the files.</summary>
    private static bool IsAccepting(DeployFile socket, List<DeployFile> files) =>
        files.Exists(file => file.Name == $"{UnitName.WithoutSuffix(socket.Name)}@.service")
        && new UnitFile(UnitText.Read(socket.Text!)).Value("Socket", "Accept") is "yes" or "true" or "on" or "1";
}
