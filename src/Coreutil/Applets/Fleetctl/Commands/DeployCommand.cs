using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Operations;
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
        command.SetAction((parsed, cancel) => session.RunAsync(
            parsed,
            api => RunAsync(api, session.Context, parsed.GetRequiredValue(paths), options.Read(parsed), cancel),
            message => $"Error deploying units: {message}",
            cancel));
        return command;
    }

    private static async Task<int> RunAsync(
        IFleetApi api, AppletContext context, string[] paths, DeployRequest request, CancellationToken cancel)
    {
        if (paths.Length == 0)
        {
            await context.Error.WriteLineAsync("No files given");
            return ExitCode.Usage;
        }

        var warnings = new UnitFileWarnings(context);
        var files = new List<DeployFile>();
        try
        {
            foreach (string path in paths.SelectMany(Expand))
            {
                string name = Path.GetFileName(path);
                var source = UnitArguments.ReadLocal(name, path) ?? throw new FleetApiException($"{path}: {(Permission.Hides(path) ? Permission.Denied : "no such file")}");
                await warnings.TellAsync(name, source, cancel);
                files.Add(new(name, source.File.Serialise()));
            }
        }
        catch (Exception unreadable) when (unreadable is UnitCreationException or IOException or UnauthorizedAccessException)
        {
            throw new FleetApiException(unreadable is UnitCreationException ? unreadable.Message : unreadable.Reason(), unreadable);
        }

        await CheckFilesAsync(api, context, files, cancel);
        return await new DeployRun(api.Operations, context).RunAsync(request with { Files = [.. files] }, cancel);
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

    private static string[] Expand(string path) => !Directory.Exists(path) ? [Path.Combine(Path.GetDirectoryName(path) ?? "", UnitName.Mangle(path))]
        : Directory.GetFiles(path).Where(file => UnitName.HasType(file) && !Path.GetFileName(file).StartsWith('.')).Order(StringComparer.Ordinal).ToArray() is [_, ..] found ? found
        : throw new FleetApiException($"the directory {path} has no unit files");
}
