using System.CommandLine;
using Coreutil.Applets.Fleetctl.Containers;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Deployments.Planning;
using Coreutil.Units.Files;

namespace Coreutil.Applets.Fleetctl.Apps;

/// <summary>A local unit file as the cluster will get it.</summary>
internal sealed record LocalUnit(string Name, string Path, UnitFile File);

/// <summary>Reads the files of <c>deploy</c>, with the options that fill and rename them.</summary>
internal sealed class DeployInput
{
    private readonly Option<string[]> _values = new("--set") { Description = "NAME=VALUE: replace @NAME@ in the files" };
    private readonly Option<string[]> _valueFiles = new("--set-file") { Description = "A file with lines NAME=VALUE, as for --set" };
    private readonly Option<bool> _isAdopting = new("--adopt") { Description = "With --app: take over the units that run without it" };
    private readonly AppletContext _context;

    public DeployInput(Command command, AppletContext context)
    {
        _context = context;
        Array.ForEach<Option>([_values, _valueFiles, _isAdopting], command.Add);
    }

    /// <exception cref="FleetApiException">A file cannot be read, filled or named.</exception>
    public async Task<List<LocalUnit>> ReadAsync(IFleetApi api, ParseResult parsed, string[] paths, string? app, CancellationToken cancel)
    {
        string? needless = parsed.GetValue(_isAdopting) ? "--adopt needs --app" : null;
        if ((app is null ? needless : AppRules.WhyBadName(app)) is { } refusal)
        {
            throw new FleetApiException(refusal);
        }

        List<LocalUnit> units;
        try
        {
            var directories = new UnitDirectory(readsContainers: app is not null);
            await WarnOfSkippedAsync(directories, paths);
            units = await ReadFilesAsync(paths.SelectMany(directories.Expand), ReadPlaceholders(parsed, app), cancel);
        }
        catch (Exception unreadable) when (unreadable is UnitCreationException or IOException or UnauthorizedAccessException)
        {
            throw new FleetApiException(unreadable is UnitCreationException ? unreadable.Message : unreadable.Reason(), unreadable);
        }

        if (app is null)
        {
            return units;
        }

        var names = await AppNames.ReadAsync(api, app, [.. units.Select(unit => unit.Name)], parsed.GetValue(_isAdopting), cancel);
        return units.ConvertAll(unit => new LocalUnit(names.Of(unit.Name), unit.Path, names.Follow(unit.File)));
    }

    private Placeholders? ReadPlaceholders(ParseResult parsed, string? app)
    {
        string[] files = parsed.GetValue(_valueFiles) ?? [];
        string[] values = parsed.GetValue(_values) ?? [];
        return app is null && files.Length + values.Length == 0 ? null : new(app, files, values);
    }

    private async Task WarnOfSkippedAsync(UnitDirectory directories, string[] paths)
    {
        var named = paths.Where(Path.Exists).Select(FullPathOf);
        var skipped = paths.Where(Directory.Exists).SelectMany(directories.FindSkipped);
        foreach (var (path, reason) in skipped.ExceptBy(named, one => FullPathOf(one.Path)))
        {
            await _context.Error.WriteLineAsync($"WARNING: {path} is skipped, because {reason}");
        }

        static string FullPathOf(string path) => Path.TrimEndingDirectorySeparator(Path.GetFullPath(path));
    }

    private async Task<List<LocalUnit>> ReadFilesAsync(IEnumerable<string> paths, Placeholders? placeholders, CancellationToken cancel)
    {
        var warnings = new UnitFileWarnings(_context);
        var units = new List<LocalUnit>();
        foreach (string path in paths)
        {
            string name = ContainerPaths.AsService(Path.GetFileName(path));
            var source = UnitArguments.ReadLocal(name, path)
                ?? throw new FleetApiException($"{path}: {(Permission.Hides(path) ? Permission.Denied : "no such file")}");
            string typed = source.IsContainer ? TypedUnitFile.Tidy(source.Text!.Text) : source.Text!.WithOwnLineEnds;
            var (file, text) = placeholders?.Fill(source.Path, typed) ?? (source.File, typed);
            if (placeholders is null && file.Serialise().Contains($"@{Placeholders.App}@", StringComparison.Ordinal))
            {
                await _context.Error.WriteLineAsync($"WARNING: {path} has @{Placeholders.App}@, which only --app replaces");
            }

            file = source.IsContainer ? ContainerFile.Convert(source.Path, text) : file;
            await warnings.TellAsync(name, source, cancel, text);
            units.Add(new(name, source.Path, file));
        }

        foreach (string name in placeholders?.Unused ?? [])
        {
            await _context.Error.WriteLineAsync($"WARNING: --set {name} has no effect, because no file has @{name}@");
        }

        return units;
    }
}
