using System.CommandLine;
using System.Text.RegularExpressions;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleetctl.Loading;
using Coreutil.Fleetctl.Selection;
using Coreutil.Supervisor.Loading;
using Coreutil.Units.Files;

namespace Coreutil.Applets.Unitctl.Commands;

/// <summary>Checks unit files without unitd, so that errors are found before a unit runs.</summary>
internal static partial class VerifyCommand
{
    /// <summary>Stands for the application if the user names none.</summary>
    private const string AnyApp = "app";

    public static Command Create(UnitctlSession session)
    {
        var files = new Argument<string[]>("FILE") { Arity = ArgumentArity.OneOrMore };
        var command = new Command("verify", "Check unit files or directories, and print each problem with its line") { files };
        var app = new AppOption("Check the files as 'fleetctl deploy --app' would");
        app.AddTo(command);
        var values = new ValueOptions(command);
        var isStrict = new StrictOption();
        command.Add(isStrict);
        command.SetAction(async (parsed, cancel) =>
        {
            string[] paths = parsed.GetRequiredValue(files);
            bool isDeployment = app.Read(parsed) is not null || values.AreGiven(parsed) || paths.Any(Directory.Exists);
            bool isClean = isDeployment || paths.All(BuildFile.Is)
                ? await VerifyDeploymentAsync(parsed, paths, cancel)
                : await VerifyFilesAsync(session.Context, paths, parsed.GetValue(isStrict), cancel);
            return isClean ? ExitCode.Success : ExitCode.Failure;
        });
        return command;

        async Task<bool> VerifyDeploymentAsync(ParseResult parsed, string[] paths, CancellationToken cancel)
        {
            try
            {
                string? name = app.Read(parsed) ?? (paths.Any(HasOnlyContainers) ? AnyApp : null);
                var loader = values.CreateLoader(parsed, name, session.Context.Out, parsed.GetValue(isStrict));
                loader.ReadText = name is null ? ReadForAnyApp : null;
                await DeployTrial.RunAsync(session.Context, loader.LoadAll(paths), name, cancel);
                return true;
            }
            catch (FleetApiException refused)
            {
                session.Context.Error.WriteLine($"unitctl: {refused.Message}\n{refused.Advice}".TrimEnd());
                return false;
            }
        }
    }

    /// <summary>Such a directory can only be deployed with --app.</summary>
    private static bool HasOnlyContainers(string path) => Directory.Exists(path)
        && Directory.GetFiles(path, "*", new EnumerationOptions()) is var files
        && files.Any(ContainerPaths.IsContainer) && !files.Any(UnitName.HasType);

    private static TextFile ReadForAnyApp(string path) => TypedUnitFile.Read(path).Edit(text => AppPlaceholder().Replace(text, AnyApp));

    [GeneratedRegex("(?<!@)@APP@")]
    private static partial Regex AppPlaceholder();

    private static async Task<bool> VerifyFilesAsync(AppletContext context, string[] files, bool isStrict, CancellationToken cancel)
    {
        var verifier = new UnitVerifier(HostFacts.Specifiers());
        var sources = new List<UnitSource>();
        bool isClean = true;
        // A .build file is checked together with the container that names it.
        foreach (string file in files.Where(one => !BuildFile.Is(one) || !files.Any(ContainerPaths.IsContainer)))
        {
            try
            {
                var text = ReadForAnyApp(file);
                isClean &= await VerifyFileAsync(context, verifier, file, text, isStrict);
                if (UnitSource.Parse(file, text) is UnitFileResult.Parsed parsed)
                {
                    sources.Add(new(parsed.File, file, text));
                }
            }
            catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
            {
                isClean = false;
                context.Error.WriteLine($"unitctl: {unreadable.Reason()}");
            }
        }

        bool isForFleet = sources.Exists(source => source.IsContainer || source.File.HasSection(XFleetRequirements.Section));
        if (isClean && isForFleet)
        {
            await WarnOfDeploymentAsync(context, sources, cancel);
        }

        return isClean;
    }

    private static async Task<bool> VerifyFileAsync(AppletContext context, UnitVerifier verifier, string file, TextFile read, bool isStrict)
    {
        bool isClean = true;
        if (read.Warning is { } warning)
        {
            isClean = !read.IsDamaged;
            await context.Out.WriteLineAsync(warning);
        }

        string text = read.WithOwnLineEnds;
        var (name, path) = (Path.GetFileName(file), Path.GetFullPath(file));
        foreach (var problem in UnitFileProblems.Find(verifier, name, path, text))
        {
            isClean &= !UnitFileProblems.Fails(problem, isStrict);
            await context.Out.WriteLineAsync($"{file}:{problem}");
        }

        if (verifier.IgnoredBy(name, path, text) is { IsEmpty: false } ignored)
        {
            string settings = string.Join(", ", ignored.Select(setting => $"{setting}="));
            await context.Out.WriteLineAsync($"{file}: unitd does not carry out {settings}");
        }

        return isClean;
    }

    /// <summary>
    /// Reports a refusal only as a warning, because scripts verify files that they submit, or deploy apart. For the same reason it packs
    /// no local paths, which may not be built yet.
    /// </summary>
    private static async Task WarnOfDeploymentAsync(AppletContext context, List<UnitSource> sources, CancellationToken cancel)
    {
        try
        {
            var units = sources.Select(new UnitLoader(context.Out) { ReadText = ReadForAnyApp }.Load)
                .Select(unit => unit with { File = LocalFetch.AsUploaded(unit.File) });
            await DeployTrial.RunAsync(context, [.. units], app: null, cancel);
        }
        catch (FleetApiException refused)
        {
            context.Error.WriteLine($"WARNING: 'fleetctl deploy' would refuse these files: {refused.Message}");
        }
    }
}
