using Coreutil.Units.Files;

namespace Coreutil.Supervisor.Loading;

/// <summary>Finds existing paths for the paths that units name. The last part may contain <c>*</c> and <c>?</c>.</summary>
internal static class HostPaths
{
    /// <summary>Returns the matching paths, sorted by name.</summary>
    public static string[] Matching(string pattern) => [.. Find(pattern, int.MaxValue).Order(StringComparer.Ordinal)];

    public static bool IsAnyMatching(string pattern) => Find(pattern, 1).Length > 0;

    /// <summary>Returns true if the directory is not empty. It reads one entry only, because a service's directory may have a million files.</summary>
    public static bool HoldsAnything(string directory) => Find(directory, _ => true, 1).Length > 0;

    /// <summary>Returns true if a file is in the place of a parent directory, so that the path cannot exist.</summary>
    public static bool IsBelowFile(string path)
    {
        string? above = Path.GetDirectoryName(path);
        while (above is not null && !Path.Exists(above))
        {
            above = Path.GetDirectoryName(above);
        }

        return File.Exists(above);
    }

    private static string[] Find(string pattern, int most)
    {
        string name = Path.GetFileName(pattern);

        // Only a dot matches a leading dot (glob(7)).
        return Path.GetDirectoryName(pattern) is { } directory
            ? Find(directory, found => (found[0] != '.' || name.StartsWith('.')) && ShellPattern.IsMatch(name, found), most)
            : [];
    }

    /// <summary>Returns an empty list if the directory does not exist, or disappears during the search.</summary>
    private static string[] Find(string directory, Func<string, bool> isWanted, int most)
    {
        try
        {
            return Directory.Exists(directory) ? [.. Directory.EnumerateFileSystemEntries(directory).Where(path => isWanted(Path.GetFileName(path))).Take(most)] : [];
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            return [];
        }
    }
}
