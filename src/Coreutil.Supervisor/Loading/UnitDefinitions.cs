using Coreutil.Units;
using Coreutil.Units.Files;

namespace Coreutil.Supervisor.Loading;

/// <summary>Reads the files of units.</summary>
internal sealed class UnitDefinitions(UnitFiles files, UnitDefinitionLoader loader)
{
    /// <summary>Returns null if the unit has no file.</summary>
    public UnitDefinition? Read(string name)
    {
        try
        {
            return UnitName.IsTemplate(name) || files.IsOfHost(name) || files.Find(name) is not { } sources ? null : Define(name, sources);
        }
        // The list includes errors of values that no rule checks. One unit file must not end the supervisor, which would read the file again at its next start.
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException
            or ArithmeticException or ArgumentException or FormatException or InvalidOperationException)
        {
            return new UnitDefinition { Name = name, Description = name, LoadState = "error", LoadError = $"Unit {name} failed to load: {unreadable.Message}" };
        }
    }

    /// <summary>True if the unit's files on disk have changed since they were read.</summary>
    public bool IsStale(UnitDefinition definition) =>
        definition.Path is not null && definition.Loading != LoadStatus.Masked && (files.Find(definition.Name) is not { } sources || sources.Fingerprint != definition.Fingerprint);

    private UnitDefinition Define(string name, UnitSources sources)
    {
        if (new FileInfo(sources.Path).LinkTarget == "/dev/null")
        {
            return new UnitDefinition { Name = name, Description = name, Path = sources.Path, LoadState = "masked", LoadError = $"Unit {name} is masked." };
        }

        // Mounts on the way to a path count only if they have a unit file.
        var definition = loader.Load(name, sources);
        string[] mounts = [.. definition.Dependencies.MountsFor.Where(mount => files.Find(mount) is not null)];
        return definition with
        {
            Dependencies = definition.Dependencies with
            {
                Requires = [.. definition.Dependencies.Requires, .. mounts],
                After = [.. definition.Dependencies.After, .. mounts],
            },
        };
    }
}
