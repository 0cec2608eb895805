using Coreutil.Core.Files;
using Coreutil.Core.Portable;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleetctl.Remarks;
using Coreutil.Fleetctl.Selection;
using Coreutil.Supervisor.Loading;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Loading;

/// <summary>A local unit file as the cluster will get it, except that its paths and its image have no checksums yet.</summary>
public sealed record LocalUnit(string Name, string Path, UnitFile File, BuildFile? Build = null)
{
    /// <summary>The file before its names got the prefix of an application. Advice quotes this one, because the user edits it.</summary>
    public UnitFile Written { get; init; } = File;

    /// <summary>Why the file is refused. A harm of the whole command belongs to each unit.</summary>
    public Harm[] Harms { get; init; } = [];
}

/// <summary>Turns local files into units for every command: it fills placeholders, converts containers, and finds mistakes.</summary>
/// <param name="placeholders">Null leaves each <c>@NAME@</c> as it is.</param>
public sealed class UnitLoader(TextWriter warnings, Placeholders? placeholders = null, string? app = null)
{
    private const string LineAdvice = "Correct each of these lines. If one is meant to have no effect, begin it with #.";

    private readonly UnitVerifier _verifier = new(ReadSpecifiers()) { IsForOtherMachines = true };
    private readonly UnitDirectory _directories = new(readsContainers: app is not null);

    // Several instances may be links to the same template.
    private readonly HashSet<string> _warnedFiles = new(StringComparer.Ordinal);

    /// <summary>With <c>--strict</c>, a line without effect counts as a harm even if none is known.</summary>
    public bool IsStrict { get; init; }

    /// <summary>Reads the files of <see cref="LoadAll"/>. Null: they count as they are.</summary>
    public Func<string, TextFile>? ReadText { get; set; }

    /// <summary>Loads files and directories with their harms, and prints their notes.</summary>
    /// <exception cref="FleetApiException">A file cannot be read, filled or converted.</exception>
    public List<LocalUnit> LoadAll(string[] paths)
    {
        if (paths is [var first, ..] && paths.All(UnitDirectory.IsBuild))
        {
            throw new FleetApiException($"{first} is no unit: name the .container file that has it in Image=, or their directory");
        }

        List<LocalUnit> units;
        Harm[] ofDirectories;
        try
        {
            ofDirectories = JudgeSkipped(paths);
            units = [.. paths.Where(one => !UnitDirectory.IsBuild(one)).SelectMany(_directories.Expand).Select(LoadFile)];
        }
        catch (Exception unreadable) when (unreadable is UnitCreationException or IOException or UnauthorizedAccessException)
        {
            throw new FleetApiException(unreadable is UnitCreationException ? unreadable.Message : unreadable.Reason(), unreadable);
        }

        warnings.Note(placeholders?.Notes);
        Harm[] ofCommand = [.. ofDirectories.Concat(placeholders?.Harms ?? []).Select(harm => harm with { IsOfCommand = true })];

        // A unit that names the tag of a build would otherwise get the image from before that build.
        var builds = units.Where(unit => unit.Build is not null).ToLookup(unit => PinnedImage.Read(unit.File)?.Name, unit => unit.Build);
        return units.ConvertAll(unit => unit with
        {
            Build = unit.Build ?? builds[PinnedImage.Read(unit.File)?.Name].FirstOrDefault(),
            Harms = [.. unit.Harms, .. ofCommand],
        });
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

    /// <summary>Like <see cref="Load"/>, with the harms of its lines.</summary>
    /// <param name="printsNotes">False if <see cref="WarnAsync"/> follows.</param>
    public LocalUnit Judge(UnitSource source, bool printsNotes = true)
    {
        var unit = Load(source);
        var remarks = FindRemarks(unit.Name, source).ToLookup(remark => remark.IsHarm, remark => remark.Text);
        if (printsNotes && IsFirstUse(source))
        {
            warnings.Note(remarks[false]);
        }

        return unit with { Harms = [.. remarks[true].Select(text => new Harm(text, LineAdvice))] };
    }

    /// <summary>Names the lines that will have no effect, once for each file. As in fleet 1.0, the unit is still created.</summary>
    public async Task WarnAsync(string name, UnitSource source, CancellationToken cancel)
    {
        foreach (var (text, _) in source.Text is not null && IsFirstUse(source) ? FindRemarks(name, source) : [])
        {
            await warnings.WriteLineAsync(text.AsMemory(), cancel);
        }
    }

    private bool IsFirstUse(UnitSource source) => _warnedFiles.Add(FinalTargetOf(Path.GetFullPath(source.Path)));

    private IEnumerable<(string Text, bool IsHarm)> FindRemarks(string name, UnitSource source)
    {
        string settings = source.File.Serialise();
        if (source.Text is { Warning: { } lost, IsDamaged: var isDamaged })
        {
            yield return (lost, isDamaged || settings.Contains('\uFFFD', StringComparison.Ordinal));
        }

        foreach (var problem in UnitFileProblems.Find(_verifier, name, source.Path, Fill(source).Text, source.Text!.WithOwnLineEnds))
        {
            yield return ($"{source.Path}:{problem.Line}: {problem.What}", UnitFileProblems.Fails(problem, IsStrict));
        }

        if (placeholders is null && settings.Contains($"@{Placeholders.App}@", StringComparison.Ordinal))
        {
            yield return ($"{source.Path} has @{Placeholders.App}@, which only --app replaces", IsHarm: true);
        }
    }

    private static string FinalTargetOf(string path) => File.ResolveLinkTarget(path, returnFinalTarget: true)?.FullName ?? path;

    private (UnitFile File, string Text) Fill(UnitSource source)
    {
        string typed = source.IsContainer ? TypedUnitFile.Tidy(source.Text!.Text) : source.Text!.WithOwnLineEnds;
        return placeholders?.Fill(source.Path, typed) ?? (source.File, typed);
    }

    private LocalUnit LoadFile(string path) => Judge(UnitSource.Read(ContainerPaths.AsService(Path.GetFileName(path)), path, ReadText)
        ?? throw new FleetApiException($"{path}: {(Permission.Hides(path) ? Permission.Denied : "no such file")}"));

    /// <summary>Prints the notes about the entries that only look like units, and returns their harms.</summary>
    private Harm[] JudgeSkipped(string[] paths)
    {
        const string Advice = "To skip a file or directory on purpose, begin its name with a dot.";
        var named = paths.Where(Path.Exists).Select(FullPathOf);
        var skipped = paths.Where(Directory.Exists).SelectMany(_directories.FindSkipped).ExceptBy(named, one => FullPathOf(one.Path))
            .ToLookup(one => one.IsHarm, one => $"{one.Path} is skipped, because {one.Reason}");
        warnings.Note(skipped[false]);
        return [.. skipped[true].Select(text => new Harm(text, Advice))];

        static string FullPathOf(string path) => Path.TrimEndingDirectorySeparator(Path.GetFullPath(path));
    }

    /// <summary>A Mac lacks these facts. The verifier needs only values of the right form, because each machine has its own.</summary>
    private static SpecifierContext ReadSpecifiers() => ClientBuild.IsOn
        ? new() { HostName = "host", MachineId = new('1', 32), BootId = new('1', 32), KernelRelease = "6.1.0" }
        : HostFacts.Specifiers();
}
