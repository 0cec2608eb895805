using System.CommandLine;
using System.Security.Cryptography;
using Coreutil.Applets.Fleetctl.Containers;
using Coreutil.Applets.Fleetctl.Loading;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Units.Files;

namespace Coreutil.Applets.Fleetctl.Commands;

/// <summary>Runs a service once in the cluster, like a local command. This command is an addition of coreutil.</summary>
internal static class RunCommand
{
    private const int NameBytes = 4;

    public static Command Create(FleetctlSession session)
    {
        var paths = new Argument<string[]>("FILE") { Arity = ArgumentArity.ZeroOrMore };
        var command = new Command("run", "Run a service once, print its output, and exit with its exit code") { paths };
        command.SetAction((parsed, cancel) => session.RunAsync(
            parsed,
            api => RunAsync(api, session.Context, parsed.GetRequiredValue(paths), cancel),
            message => $"Error running the unit: {message}",
            cancel));
        return command;
    }

    private static async Task<int> RunAsync(IFleetApi api, AppletContext context, string[] paths, CancellationToken cancel)
    {
        bool namesContainer = paths.Any(ContainerPaths.IsContainer);
        paths = await ContainerPaths.ResolveAsync(api, paths, cancel);
        string name = UnitName.Mangle(paths.FirstOrDefault() ?? "");
        if (paths.Length != 1 || UnitName.Suffix(name) != "service" || UnitName.IsTemplate(name))
        {
            await context.Error.WriteLineAsync("Give one service, as a file or by its name in the cluster. A template needs an instance.");
            return ExitCode.Usage;
        }

        var file = await ReadAsync(api, context, Path.Combine(Path.GetDirectoryName(paths[0]) ?? "", name), namesContainer, cancel);
        var options = ContainerFile.ForRun(file).Options
            .Select(option => option with { Value = WithPrefix(option.Value, UnitName.Prefix(name)) });
        var job = new UnitFile([.. options, .. JobOutput.Settings, new(XFleetRequirements.Section, "Once", "true")]);
        string nameOfRun = NameOfRun(name);
        var requirements = XFleetRequirements.Read(nameOfRun, job);
        var secrets = await api.Secrets.ListSecretsAsync(cancel);
        string? missing = requirements.Application.SecretNames
            .FirstOrDefault(wanted => !secrets.Any(secret => secret.Name == wanted && secret.Version is not null));
        if ((requirements.FindContradiction() ?? (missing is null ? null : SecretVersion.WhyMissing(missing))) is { } refusal)
        {
            throw new FleetApiException($"{name}: {refusal}");
        }

        return await new JobRun(api, context, nameOfRun).RunAsync(job, cancel);
    }

    /// <summary>Each run has a name of its own, so that it has its own journal and leaves the units of the cluster alone.</summary>
    private static string NameOfRun(string name)
    {
        string prefix = UnitName.Prefix(name);
        return $"{prefix}-run-{Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(NameBytes))}{name[prefix.Length..]}";
    }

    /// <summary>%p keeps the meaning that it has in the file, so that a run finds the same directories and secrets as the unit.</summary>
    private static string WithPrefix(string value, string prefix) =>
        string.Join("%%", value.Split("%%").Select(part => part.Replace("%p", prefix, StringComparison.Ordinal)));

    private static async Task<UnitFile> ReadAsync(
        IFleetApi api, AppletContext context, string path, bool namesContainer, CancellationToken cancel)
    {
        string name = Path.GetFileName(path);
        try
        {
            // A stored service may have been made from the .container file beside it, so that file must be asked for.
            bool prefersFile = (namesContainer || File.Exists(path)) && UnitSource.Read(name, path) is not null;
            if (!prefersFile && await api.FindUnitAsync(name, cancel) is { } stored)
            {
                return stored.File;
            }

            using var arguments = new UnitArguments(api, context);
            var source = await arguments.FindFileAsync(name, path, cancel);
            await new UnitLoader(context.Error).WarnAsync(name, source, cancel);
            return await arguments.ShipAsync(source, cancel);
        }
        catch (UnitCreationException unreadable)
        {
            throw new FleetApiException(unreadable.Message, unreadable);
        }
    }
}
