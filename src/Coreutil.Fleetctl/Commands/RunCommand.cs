using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleetctl.Apps;
using Coreutil.Fleetctl.Journals;
using Coreutil.Fleetctl.Loading;
using Coreutil.Fleetctl.Operations;
using Coreutil.Fleetctl.Remarks;
using Coreutil.Fleetctl.Selection;
using Coreutil.Fleetctl.Sessions;
using Coreutil.Fleetctl.Shipping;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Commands;

/// <summary>Runs a service once in the cluster, like a local command. This command is an addition of coreutil.</summary>
internal static class RunCommand
{
    private const string Usage = "Give one service, as a file or by its name in the cluster. A template needs an instance.";

    public static Command Create(FleetctlSession session)
    {
        var paths = new Argument<string[]>("FILE") { Arity = ArgumentArity.ZeroOrMore };
        var other = new Option<string?>("--command") { Description = "Run this instead of Exec=, in a new container of the service" };
        var command = new Command("run", "Run a service once, print its output, and exit with its exit code") { paths, other };
        var app = new AppOption();
        app.AddTo(command);
        var values = new ValueOptions(command);
        command.SetAction((parsed, cancel) => session.RunAsync(
            parsed,
            api => ReadAndRunAsync(api, parsed, cancel),
            message => $"Error running the unit: {message}",
            cancel));
        return command;

        async Task<int> ReadAndRunAsync(IFleetApi api, ParseResult parsed, CancellationToken cancel)
        {
            var context = session.Context;
            string[] typed = parsed.GetRequiredValue(paths);
            string[] words = await ContainerPaths.ResolveAsync(api, typed, cancel);
            var own = await app.FindAsync(api, parsed, cancel);

            // The files of an application need their values, so only a word with its ending means a file.
            bool namesFile = typed.Any(File.Exists) && words.Any(UnitName.HasType);
            bool isFilled = values.AreGiven(parsed) || (own is not null && namesFile);
            if (own is not null && !isFilled)
            {
                words = Array.ConvertAll(words, own.ResolveOne);
            }

            string name = UnitName.Mangle(words.FirstOrDefault() ?? "");
            if (words.Length != 1 || UnitName.Suffix(name) != "service" || UnitName.IsTemplate(name))
            {
                context.Error.WriteLine(Usage);
                return ExitCode.Usage;
            }

            string path = Path.Combine(Path.GetDirectoryName(words[0]) ?? "", name);
            var unit = isFilled
                ? await LoadAsync(api, values.CreateLoader(parsed, own?.Name, context.Error), path, own?.Name, cancel)
                : await FindAsync(api, context, path, typed.Any(ContainerPaths.IsContainer), own is not null, cancel);
            using var shipment = new Shipment(api, context);
            if (unit.Path.Length > 0)
            {
                context.Error.Note(await shipment.RefuseNewHarmsAsync([unit], cancel));
            }

            if (parsed.GetValue(other) is { } line)
            {
                unit = unit with { File = OtherCommand.Apply(unit.Name, unit.File, line) };
            }

            if ((own?.Name ?? await FindAppAsync(api, unit.Name, cancel)) is { } owner)
            {
                unit = unit with { File = RunMark.Add(unit.File, owner) };
            }

            return await RunAsync(api, context, shipment, unit, cancel);
        }
    }

    private static async Task<string?> FindAppAsync(IFleetApi api, string unit, CancellationToken cancel)
    {
        var apps = await api.Operations.ListAppsAsync(cancel);
        return Array.Find(apps, app => app.Units.Contains(unit) || app.Units.Contains(Instance.ServiceOf(unit)))?.Name;
    }

    private static async Task<int> RunAsync(
        IFleetApi api, AppletContext context, Shipment shipment, LocalUnit unit, CancellationToken cancel)
    {
        string name = unit.Name;
        string nameOfRun = RunMark.NameFor(name);
        bool isLocal = unit.Path.Length > 0;
        if (isLocal && unit.Build is { } build)
        {
            await shipment.Pins.CheckAsync(build, cancel);
        }

        // A build may take an hour, so the run is judged before it.
        var guessed = isLocal ? await shipment.GuessAsync(unit, keepsImage: false, cancel) : unit.File;
        await AdmitAsync(api, context, name, guessed, nameOfRun, cancel);
        var job = JobOf(name, isLocal ? await shipment.PrepareAsync(unit, cancel) : unit.File);
        await shipment.UploadAsync(cancel);
        return await new JobRun(api, context, nameOfRun).RunAsync(job, cancel);
    }

    private static UnitFile JobOf(string name, UnitFile file)
    {
        // The backups belong to the unit itself, and a run is gone before it could have one.
        var options = XFleetRequirements.WithoutBackups(name, ContainerFile.ForRun(file))
            .Select(option => option with { Value = WithPrefix(option.Value, UnitName.Prefix(name)) });
        return new([.. options, .. JobOutput.Settings, new(XFleetRequirements.Section, "Once", "true")]);
    }

    private static async Task AdmitAsync(
        IFleetApi api, AppletContext context, string name, UnitFile file, string nameOfRun, CancellationToken cancel)
    {
        var job = JobOf(name, file);
        var requirements = XFleetRequirements.Read(nameOfRun, job);
        var secrets = await api.Secrets.ListSecretsAsync(cancel);
        string? missing = requirements.Application.SecretNames
            .FirstOrDefault(wanted => !secrets.Any(secret => secret.Name == wanted && secret.Version is not null));
        if ((requirements.FindContradiction() ?? (missing is null ? null : SecretVersion.WhyMissing(missing))) is { } refusal)
        {
            throw new FleetApiException($"{name}: {refusal}");
        }

        var ofUnit = XFleetRequirements.Read(name, file);
        if (ofUnit.Application.KeepsImageVolumes)
        {
            context.Error.Note(
                $"{nameOfRun} gets none of the volumes that {name} has by ImageVolumes=keep: for those, use 'fleetctl exec'");
        }

        foreach (var data in ofUnit.Data.Except(requirements.Data))
        {
            context.Error.Note(
                $"{nameOfRun} starts empty, without {data}, because a run has its own name: write %p in place of %n or %N");
        }

        var start = new AdmissionRequest { Units = [nameOfRun], Files = [new(nameOfRun, job.Serialise())], DesiredState = "launched" };
        await AdmissionCheck.AskAsync(api, context, start, cancel);
    }

    /// <summary>%p keeps the meaning that it has in the file, so that a run finds the same directories and secrets as the unit.</summary>
    private static string WithPrefix(string value, string prefix) =>
        string.Join("%%", value.Split("%%").Select(part => part.Replace("%p", prefix, StringComparison.Ordinal)));

    /// <summary>Loads a file as a deployment would.</summary>
    private static async Task<LocalUnit> LoadAsync(IFleetApi api, UnitLoader loader, string path, string? app, CancellationToken cancel)
    {
        var units = loader.LoadAll([path]);
        return app is null ? units[0] : (await AppNames.ApplyAsync(api, app, units, isAdopting: false, cancel))[0];
    }

    /// <summary>Returns a local file, a stored unit, or an instance of a template. The path is empty unless the text is local.</summary>
    private static async Task<LocalUnit> FindAsync(
        IFleetApi api, AppletContext context, string path, bool namesContainer, bool isOfApp, CancellationToken cancel)
    {
        string name = Path.GetFileName(path);
        try
        {
            // A stored service may have been made from the .container file beside it, so that file must be asked for.
            bool prefersFile = !isOfApp && (namesContainer || File.Exists(path)) && UnitSource.Read(name, path) is not null;
            if (!prefersFile && await api.FindUnitAsync(name, cancel) is { } stored)
            {
                return new(name, Path: "", stored.File);
            }

            using var arguments = new UnitArguments(api, context) { IsOfApp = isOfApp };
            var source = await arguments.FindFileAsync(name, path, cancel);
            return source.Text is null
                ? new(name, source.Path, source.File)
                : new UnitLoader(context.Error).Judge(source) with { Name = name };
        }
        catch (UnitCreationException unreadable)
        {
            throw new FleetApiException(unreadable.Message, unreadable);
        }
    }
}
