using Coreutil.Core.Files;
using Coreutil.Core.Portable;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleetctl.Selection;
using Coreutil.Supervisor.Loading;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Loading;

/// <summary>A local unit file as the cluster will get it, except that its paths and its image have no checksums yet.</summary>
public sealed record LocalUnit(string Name, string Path, UnitFile File, BuildFile? Build = null)
{
    /// <summary>The file before its names got the prefix of an application. Advice quotes this one, because the user edits it.</summary>
    public UnitFile Written { get; init; } = File;
}

/// <summary>Turns local files into units for every command: it fills placeholders, converts containers, and warns of mistakes.</summary>
/// <param name="placeholders">Null leaves each <c>@NAME@</c> as it is.</param>
public sealed class UnitLoader(TextWriter warnings, Placeholders? placeholders = null, string? app = null)
{
    private readonly UnitVerifier _verifier = new(ReadSpecifiers()) { IsForOtherMachines = true };
    private readonly UnitDirectory _directories = new(readsContainers: app is not null);

    // Several instances may be links to the same template.
    private readonly HashSet<string> _warnedFiles = new(StringComparer.Ordinal);

    /// <summary>True once a warning was about an invalid line, and not only advice.</summary>
    public bool HasErrors { get; private set; }

    /// <summary>With <c>--strict</c>, <see cref="LoadAllAsync"/> fails after a warning about a line.</summary>
    public bool IsStrict { get; init; }

    /// <summary>Reads the files of <see cref="LoadAllAsync"/>. Null: they count as they are.</summary>
    public Func<string, TextFile>? ReadText { get; set; }

    /// <summary>Loads files and directories, with all their warnings.</summary>
    /// <exception cref="FleetApiException">A file cannot be read, filled or converted.</exception>
    public async Task<List<LocalUnit>> LoadAllAsync(string[] paths, CancellationToken cancel)
    {
        if (paths is [var first, ..] && paths.All(UnitDirectory.IsBuild))
        {
            throw new FleetApiException($"{first} is no unit: name the .container file that has it in Image=, or their directory");
        }

        var units = new List<LocalUnit>();
        try
        {
            await WarnOfSkippedAsync(paths);
            foreach (string path in paths.Where(one => !UnitDirectory.IsBuild(one)).SelectMany(_directories.Expand))
            {
                units.Add(await LoadFileAsync(path, cancel));
            }
        }
        catch (Exception unreadable) when (unreadable is UnitCreationException or IOException or UnauthorizedAccessException)
        {
            throw new FleetApiException(unreadable is UnitCreationException ? unreadable.Message : unreadable.Reason(), unreadable);
        }

        foreach (string warning in placeholders?.Warnings ?? [])
        {
            await warnings.WriteLineAsync(warning.AsMemory(), cancel);
        }

        foreach (string name in placeholders?.Unused ?? [])
        {
            await warnings.WriteLineAsync($"WARNING: --set {name} has no effect, because no file has @{name}@");
        }

        // A unit that names the tag of a build would otherwise get the image from before that build.
        var builds = units.Where(unit => unit.Build is not null).ToLookup(unit => PinnedImage.Read(unit.File)?.Name, unit => unit.Build);
        units = units.ConvertAll(unit => unit with { Build = unit.Build ?? builds[PinnedImage.Read(unit.File)?.Name].FirstOrDefault() });
        return IsStrict && HasErrors ? throw new FleetApiException("--strict refuses the lines above: correct or remove them") : units;
    }

    /// <summary>Returns the unit of a local file, without warnings.</summary>
    /// <exception cref="FleetApiException">The file cannot be filled or converted.</exception>
    public LocalUnit Load(UnitSource source)
    {
        var (file, text) = Fill(source);
        string? image = source.IsContainer ? ContainerSection.Of(source.Name, ContainerSection.AsStored(file))?.One("Image") : null;
        var build = BuildFile.Is(image)
            ? new BuildFile(Path.Combine(UnitSource.DirectoryOf(source.Path), image!), placeholders, ReadText)
            : null;
        var converted = source.IsContainer ? ContainerFile.Convert(source.Path, text, build) : file;
        return new(source.Name, source.Path, EscapedLineEnds.Separate(converted), build);
    }

    /// <summary>Warns once for each file about lines that will have no effect. As in fleet 1.0, the unit is still created.</summary>
    public async Task WarnAsync(string name, UnitSource source, CancellationToken cancel)
    {
        if (source.Text is not { } text || !_warnedFiles.Add(FinalTargetOf(Path.GetFullPath(source.Path))))
        {
            return;
        }

        if (text.Warning is { } warning)
        {
            HasErrors |= text.IsDamaged;
            await warnings.WriteLineAsync(warning.AsMemory(), cancel);
        }

        foreach (var problem in UnitFileProblems.Find(_verifier, name, source.Path, Fill(source).Text))
        {
            HasErrors |= UnitFileProblems.Fails(problem, IsStrict);
            await warnings.WriteLineAsync($"{source.Path}:{problem.Line}: {problem.What}".AsMemory(), cancel);
        }

        if (placeholders is null && source.File.Serialise().Contains($"@{Placeholders.App}@", StringComparison.Ordinal))
        {
            await warnings.WriteLineAsync($"WARNING: {source.Path} has @{Placeholders.App}@, which only --app replaces");
        }
    }

    private static string FinalTargetOf(string path) => File.ResolveLinkTarget(path, returnFinalTarget: true)?.FullName ?? path;

    private (UnitFile File, string Text) Fill(UnitSource source)
    {
        string typed = source.IsContainer ? TypedUnitFile.Tidy(source.Text!.Text) : source.Text!.WithOwnLineEnds;
        return placeholders?.Fill(source.Path, typed) ?? (source.File, typed);
    }

    private async Task<LocalUnit> LoadFileAsync(string path, CancellationToken cancel)
    {
        var source = UnitSource.Read(ContainerPaths.AsService(Path.GetFileName(path)), path, ReadText)
            ?? throw new FleetApiException($"{path}: {(Permission.Hides(path) ? Permission.Denied : "no such file")}");
        var unit = Load(source);
        await WarnAsync(unit.Name, source, cancel);
        return unit;
    }

    private async Task WarnOfSkippedAsync(string[] paths)
    {
        var named = paths.Where(Path.Exists).Select(FullPathOf);
        var skipped = paths.Where(Directory.Exists).SelectMany(_directories.FindSkipped);
        foreach (var (path, reason) in skipped.ExceptBy(named, one => FullPathOf(one.Path)))
        {
            await warnings.WriteLineAsync($"WARNING: {path} is skipped, because {reason}");
        }

        static string FullPathOf(string path) => Path.TrimEndingDirectorySeparator(Path.GetFullPath(path));
    }

    /// <summary>A Mac lacks these facts. The verifier needs only values of the right form, because each machine has its own.</summary>
    private static SpecifierContext ReadSpecifiers() => ClientBuild.IsOn
        ? new() { HostName = "host", MachineId = new('1', 32), BootId = new('1', 32), KernelRelease = "6.1.0" }
        : HostFacts.Specifiers();
}
