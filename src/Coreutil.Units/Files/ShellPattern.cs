using Coreutil.Core.Go;

namespace Coreutil.Units.Files;

/// <summary>Patterns like those of fnmatch(3), for unit names and for paths in unit files.</summary>
public static class ShellPattern
{
    public static bool IsPattern(string name) => name.AsSpan().IndexOfAny("*?[") >= 0;

    /// <summary>An exclamation mark negates a class. A pattern with a syntax error matches nothing.</summary>
    public static bool IsMatch(string pattern, string name) => GoPath.IsMatch(pattern.Replace("[!", "[^", StringComparison.Ordinal), name);
}
