using System.Text.RegularExpressions;

namespace Coreutil.Fleet.Jobs;

/// <summary>The paths that fleet writes into the settings of a unit.</summary>
public static partial class SettingPaths
{
    /// <summary>
    /// fleet replaces the variable itself, because the unit manager does that neither in the name of a program nor in paths.
    /// </summary>
    public static string WithFetchDirectory(string text, string directory) => FetchVariable().Replace(text, _ => directory);

    /// <summary>True if the path means the same in each setting, without quotes.</summary>
    public static bool IsPlainPath(string path) => path.All(letter => char.IsLetterOrDigit(letter) || "/._-+@,".Contains(letter));

    // Two dollar signs stand for one that the unit manager leaves to a shell.
    [GeneratedRegex(@"(?<!\$)\$(\{FETCH_DIRECTORY\}|FETCH_DIRECTORY\b)")]
    private static partial Regex FetchVariable();
}
