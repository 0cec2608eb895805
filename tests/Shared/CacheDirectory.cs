namespace Coreutil.Tests.Shared;

/// <summary>The directory in which <c>scripts/debian.sh</c> keeps root directories and unpacked packages.</summary>
internal static class CacheDirectory
{
    public static string Of(string name)
    {
        string home = Environment.GetFolderPath(Environment.SpecialFolder.UserProfile);
        string cache = Environment.GetEnvironmentVariable("XDG_CACHE_HOME") is { Length: > 0 } set ? set : Path.Combine(home, ".cache");
        return Path.Combine(cache, "coreutil", name);
    }
}
