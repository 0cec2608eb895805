using System.Text.RegularExpressions;
using Coreutil.Core.Files;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Loading;

/// <summary>A <c>.build</c> file of Quadlet (podman-systemd.unit(5)). Only fleetctl reads it, and the cluster gets the image.</summary>
public sealed partial class BuildFile
{
    public const string Section = "Build";
    public const string Extension = ".build";

    private static readonly ContainerKey[] _keys =
    [
        new("ImageTag", KeyForm.Lines), new("SetWorkingDirectory", KeyForm.One), new("File", KeyForm.One), new("Pull", KeyForm.One),
        new("Target", KeyForm.One), new("BuildArg", KeyForm.Words), new("Secret", KeyForm.Words), new("PodmanArgs", KeyForm.Words),
    ];

    private readonly UnitFile _file;

    /// <exception cref="FleetApiException">The file is missing or invalid.</exception>
    internal BuildFile(string path, Placeholders? placeholders, Func<string, TextFile>? readText)
    {
        Name = Path.GetRelativePath(".", path);
        string text = QuadletFiles.Read(path, readText) ?? throw Refusal("no such file: write it, or name an image in Image=");
        var parsed = QuadletFiles.Parse(Name, text);
        _file = placeholders?.Fill(Name, TypedUnitFile.Tidy(text)).File ?? parsed.File;
        foreach (var (option, line) in _file.Options.Zip(parsed.Lines))
        {
            if (FindError(option) is { } error)
            {
                throw new FleetApiException($"{Name}:{line}: {option.Name}= {error}");
            }
        }

        // The name of an application may have capitals, and that of an image may not.
        Tags = [.. All("ImageTag").Select(tag => ImageName.Parse(tag) is null ? tag.ToLowerInvariant() : tag)];
        if (Tags.Length == 0 || Tags.Any(tag => ImageName.Parse(tag) is not { Digest: null }))
        {
            throw Refusal("[Build] needs a valid ImageTag=, such as localhost/web. Only --app replaces @APP@");
        }

        (Directory, Context) = FindContext(UnitSource.DirectoryOf(path));
        Dockerfile = FindDockerfile(UnitSource.DirectoryOf(path));
    }

    /// <summary>The path from the current directory.</summary>
    public string Name { get; }

    /// <summary>The first one names the image in the units.</summary>
    public string[] Tags { get; }

    /// <summary>The engine runs here, so the relative paths of its arguments begin here.</summary>
    public string Directory { get; }

    /// <summary>A full path or a URL.</summary>
    public string Context { get; }

    public string? Dockerfile { get; }

    /// <summary>The arguments whose values come from the user's shell.</summary>
    public IEnumerable<string> Variables => All("BuildArg").Where(argument => !argument.Contains('='));

    /// <summary>The names of the arguments whose values look as if a shell would fill them in.</summary>
    public IEnumerable<string> ArgumentsWithVariables => AsWritten("BuildArg")
        .Where(argument => argument.Contains('=') && Variable().IsMatch(Escape().Replace(argument, "")))
        .Select(argument => argument.Split('=')[0]);

    /// <summary>The full paths of the files in <c>Secret=</c>.</summary>
    public HashSet<string> SecretFiles => field ??=
    [
        .. from option in All("Secret").SelectMany(secret => secret.Split(','))
           let pair = option.Split('=', 2)
           where pair is ["src" or "source", [_, ..]]
           select Path.GetFullPath(pair[1], Directory),
    ];

    public static bool Is(string? path) => Path.GetExtension(path) == Extension;

    internal static bool HasWords(string key) => _keys.Any(one => one.Name == key && one.HasWords);

    /// <summary>Returns the flags of <c>build</c>. Podman keeps SHELL and HEALTHCHECK only in Docker's format.</summary>
    public string[] FlagsFor(ContainerEngine engine) =>
    [
        .. Tags.Select(tag => $"--tag={tag}"),
        .. Dockerfile is null ? [] : (string[])[$"--file={Dockerfile}"],
        .. All("Target").Select(stage => $"--target={stage}"),
        .. All("BuildArg").Select(assignment => $"--build-arg={assignment}"),
        .. All("Secret").Select(secret => $"--secret={secret}"),
        .. engine == ContainerEngine.Podman
            ? All("Pull").Select(policy => $"--pull={policy}").Append("--format=docker")
            : All("Pull").Where(policy => policy is "always" or "newer").Select(_ => "--pull"),
        .. All("PodmanArgs"),
    ];

    private static string? FindError(UnitOption option)
    {
        var key = Array.Find(_keys, one => one.Name == option.Name);
        return option switch
        {
            { Section: "Service", Name: "WorkingDirectory" } => "is not supported: write SetWorkingDirectory= in [Build]",
            { Section: not Section } => key is null ? null : "belongs into [Build]",
            _ when key is null => $"is not among {string.Join(", ", _keys.Select(one => one.Name))}: write its flag into PodmanArgs=",
            _ when key.Split(option.Value) is null => "has a quote that is not closed",
            _ when Escape().Replace(option.Value, "").Contains('%') => "has a specifier other than %h: write %% for the sign itself",
            { Name: "Pull", Value: not ("" or "always" or "newer" or "missing" or "never") } => "is not always, newer, missing or never",
            _ => null,
        };
    }

    private (string Directory, string Context) FindContext(string home)
    {
        string? file = All("File").FirstOrDefault();
        string chosen = All("SetWorkingDirectory").FirstOrDefault() ?? "file";
        if (chosen == "file")
        {
            string full = Path.GetFullPath(file ?? throw Refusal("[Build] needs SetWorkingDirectory=DIRECTORY or File="), home);
            string directory = Path.GetDirectoryName(full) ?? throw Refusal($"File={file} is no Dockerfile: name the file itself");
            return (directory, directory);
        }

        return (home, Url().IsMatch(chosen) ? chosen : Path.GetFullPath(chosen == "unit" ? "." : chosen, home));
    }

    /// <summary>Searches as Podman does, so that Docker builds the same file.</summary>
    private string? FindDockerfile(string home)
    {
        string? file = All("File").FirstOrDefault();
        if (Url().IsMatch(Context))
        {
            return file;
        }

        string[] candidates = file is null ? ["Containerfile", "Dockerfile"] : [Path.Combine(home, file), file];
        return candidates.Select(one => Path.GetFullPath(one, Context)).FirstOrDefault(File.Exists)
            ?? throw Refusal($"{Context} has no {file ?? "Dockerfile"}: correct SetWorkingDirectory= or File=, which begin at this file");
    }

    private IEnumerable<string> All(string name)
    {
        string home = Environment.GetFolderPath(Environment.SpecialFolder.UserProfile);
        return AsWritten(name).Select(value => Escape().Replace(value, found => found.Value == "%h" ? home : found.Value[1..]));
    }

    private IEnumerable<string> AsWritten(string name)
    {
        var key = _keys.First(one => one.Name == name);
        return _file.ListValues(Section, name).TakeLast(key.Form == KeyForm.One ? 1 : int.MaxValue).SelectMany(line => key.Split(line)!);
    }

    private FleetApiException Refusal(string reason) => new($"{Name}: {reason}");

    [GeneratedRegex(@"%[%h]|\$\$")]
    private static partial Regex Escape();

    [GeneratedRegex(@"\$[{(A-Za-z_]")]
    private static partial Regex Variable();

    [GeneratedRegex(@"\A(\w+://|git@)")]
    private static partial Regex Url();
}
