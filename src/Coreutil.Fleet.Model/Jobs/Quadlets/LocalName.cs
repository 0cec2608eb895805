namespace Coreutil.Fleet.Jobs.Quadlets;

/// <summary>The name of a container, a volume or a network in the engine of one machine.</summary>
public static class LocalName
{
    /// <summary>Begins the names that Quadlet derives from those of files. So a machine that comes from there keeps its data.</summary>
    public const string DerivedPrefix = "systemd-";

    /// <summary>Continues a sentence about a name that Docker or Podman would refuse, or returns null.</summary>
    public static string? FindError(string name) => name is [var first, _, ..] && char.IsAsciiLetterOrDigit(first) && name.All(IsAllowed)
        ? null
        : $"has the name '{name}': use at least two letters, digits, dots, dashes and underscores";

    internal static string Derive(string stem) => DerivedPrefix + string.Concat(stem.Select(letter => IsAllowed(letter) ? letter : '_'));

    private static bool IsAllowed(char letter) => char.IsAsciiLetterOrDigit(letter) || letter is '_' or '.' or '-';
}
