namespace Coreutil.Fleet.Jobs.Quadlets;

/// <summary>One line <c>Volume=SOURCE:TARGET[:OPTIONS]</c>.</summary>
public sealed record ContainerVolume(string Source, string Target, string Options)
{
    private static readonly string[] _optionsOfBoth =
        ["ro", "rw", "z", "Z", "nocopy", "shared", "rshared", "slave", "rslave", "private", "rprivate", "cached", "delegated"];

    private static readonly string[] _optionsOfPodman =
        ["U", "O", "idmap", "copy", "exec", "noexec", "dev", "nodev", "suid", "nosuid", "bind", "rbind", "unbindable", "runbindable"];

    /// <summary>The source lies beside the unit file.</summary>
    public bool IsRelative => Source.StartsWith('.');

    public bool IsNamed => !IsRelative && !IsMachinePath(Source);

    /// <summary>What a container writes to an overlay does not reach the source.</summary>
    public bool IsWritable => !OptionNames.Any(option => option is "ro" or "O");

    internal bool NeedsPodman => OptionNames.Any(_optionsOfPodman.Contains);

    private IEnumerable<string> OptionNames => Options.Split(',', StringSplitOptions.RemoveEmptyEntries).Select(one => one.Split('=')[0]);

    public static ContainerVolume Parse(string text) => text.Split(':', 3) switch
    {
        [var source, var target, var options] => new(source, target, options),
        [var source, var target] => new(source, target, ""),
        _ => new("", text, ""),
    };

    /// <summary>A variable, or a specifier that is no part of the unit's name, stands for a directory.</summary>
    public static bool IsMachinePath(string path) => path is ['/' or '$', ..] or ['%', not ('n' or 'N' or 'p' or 'i'), ..];

    public override string ToString() => Options.Length == 0 ? $"{Source}:{Target}" : $"{Source}:{Target}:{Options}";

    internal string? FindError()
    {
        if (Source.Length == 0 && IsMachinePath(Target))
        {
            return $"has no name, so each start would get an empty volume: write Volume=NAME:{Target} or Tmpfs={Target}";
        }

        if (!IsMachinePath(Target))
        {
            return "is not SOURCE:TARGET[:OPTIONS] with an absolute target";
        }

        if (OptionNames.Except([.. _optionsOfBoth, .. _optionsOfPodman]).FirstOrDefault() is { } unknown)
        {
            return $"has the unknown option '{unknown}'";
        }

        if (IsWritable && (IsRelative || Source.Contains("FETCH_DIRECTORY", StringComparison.Ordinal)))
        {
            return $"would write to shipped files: add :ro, or keep data in a named volume, as in Volume=data:{Target}";
        }

        if (IsNamed && Source.Contains('/', StringComparison.Ordinal))
        {
            return "has a source that is neither a name nor a path: begin a path with ./ or /";
        }

        return IsNamed ? LocalName.FindError(Source) : null;
    }
}
