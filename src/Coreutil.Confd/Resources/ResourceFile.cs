using System.Collections.Immutable;
using Coreutil.Confd.Backends;
using Coreutil.Confd.Settings;
using Coreutil.Confd.Templates;
using Coreutil.Core.Files;

namespace Coreutil.Confd.Resources;

/// <summary>
/// A template resource: a <c>[template]</c> table in a file below <c>conf.d</c> (confd.md §3). Mode and owner are parsed only when the resource is processed.
/// </summary>
internal sealed record ResourceFile
{
    public required string Path { get; init; }

    public required string TemplatePath { get; init; }

    public required string Destination { get; init; }

    /// <summary>The keys, with the prefix.</summary>
    public required ImmutableArray<string> Keys { get; init; }

    public required string Prefix { get; init; }

    public string Mode { get; init; } = "";

    public string? Owner { get; init; }

    public string? Group { get; init; }

    public string CheckCommand { get; init; } = "";

    public string ReloadCommand { get; init; } = "";

    /// <summary>Missing keys are no error. The template then uses its defaults.</summary>
    public bool IsOptional { get; init; }

    /// <summary>How long changes are collected. Null: use the general settings.</summary>
    public WaitTimes? Wait { get; init; }

    /// <summary>After this time, check_cmd and all its processes are killed. Null: use the general settings.</summary>
    public TimeSpan? CheckTimeout { get; init; }

    /// <summary>After this time, reload_cmd and all its processes are killed. Null: use the general settings.</summary>
    public TimeSpan? ReloadTimeout { get; init; }

    /// <summary>The shortest time from one successful reload to the next.</summary>
    public TimeSpan LeastReloadInterval { get; init; }

    /// <summary>The syntax that the rendered text must have, one of <see cref="OutputFormats.Names"/>. Empty: any.</summary>
    public string OutputFormat { get; init; } = "";

    /// <summary>The settings of the resource's own backend. Null: it reads the general one.</summary>
    public ConfdSettings? BackendSettings { get; init; }

    /// <summary>The backend for <see cref="BackendSettings"/>, which <see cref="ResourceCatalog"/> opens.</summary>
    public IBackend? OwnBackend { get; init; }

    public bool CreatesDirectories { get; init; }

    /// <summary>The number of earlier versions to keep beside the destination.</summary>
    public int Backups { get; init; }

    /// <summary>If the destination is a symbolic link, replace its target instead of the link.</summary>
    public bool FollowsLinks { get; init; }

    public Delimiters Delimiters { get; init; } = Delimiters.Default;

    /// <summary>Returns the paths of all resource files below conf.d, in order. A file counts if its name ends in "toml", even without a dot.</summary>
    public static IEnumerable<string> Discover(string configDirectory)
    {
        string directory = System.IO.Path.Combine(configDirectory, "conf.d");
        return !Directory.Exists(directory)
            ? throw new ConfdException($"stat {directory}: {Permission.WhyNotFound(directory)}")
            : Directory.EnumerateFiles(directory, "*", SearchOption.AllDirectories)
                .Where(path => path.EndsWith("toml", StringComparison.Ordinal))
                .Order(StringComparer.Ordinal);
    }

    /// <summary>Finds files below conf.d that were probably saved as resources, but whose names do not count.</summary>
    public static IEnumerable<Finding> FindMisnamed(string configDirectory) =>
        from path in Directory.EnumerateFiles(System.IO.Path.Combine(configDirectory, "conf.d"), "*", SearchOption.AllDirectories)
        where !path.EndsWith("toml", StringComparison.Ordinal)
        where path.EndsWith(".toml", StringComparison.OrdinalIgnoreCase) || path.EndsWith(".toml.txt", StringComparison.OrdinalIgnoreCase)
        select new Finding($"{path} is skipped, because its name does not end in .toml: rename it", IsMistake: false);

    /// <summary>Finds resources that write the same file. They undo each other's work, so each pass would replace it and reload.</summary>
    public static IEnumerable<Finding> FindSharedDestinations(IEnumerable<ResourceFile> resources) =>
        from resource in resources
        where resource.Destination.Length > 0 && !resource.Destination.Contains('\0', StringComparison.Ordinal)
        group resource.Path by System.IO.Path.GetFullPath(resource.Destination) into writers
        where writers.Count() > 1
        select new Finding($"{string.Join(" and ", writers)} have the same dest {writers.Key}, so they overwrite each other in each pass");
}
