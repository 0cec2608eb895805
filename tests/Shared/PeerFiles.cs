namespace Coreutil.Tests.Shared;

/// <summary>Finds the programs of others that <c>scripts/peers.sh</c> provides. A test is skipped if its program is missing.</summary>
internal static class PeerFiles
{
    public static string Command(string name)
    {
        string[] directories = (Environment.GetEnvironmentVariable("PATH") ?? "").Split(':');
        string? path = directories.Select(directory => Path.Combine(directory, name)).FirstOrDefault(File.Exists);
        Assert.SkipWhen(path is null, $"{name} is not in PATH");
        return path;
    }

    /// <summary>Returns the full path of a file or directory in the cache.</summary>
    public static string Cached(string name)
    {
        string path = CacheDirectory.Of(name);
        Assert.SkipUnless(Path.Exists(path), $"build.sh has not downloaded {path}");
        return path;
    }
}
