using System.Collections.Immutable;
using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Fetching;

/// <summary>
/// A directory in the cache. <c>download-SUM</c> holds a checked download, and <c>tree-KEY</c> the files of a unit. Both have a file
/// <c>size</c>, whose time of modification is the last use. An entry is made and removed under the name <c>work-RANDOM</c>, so under its
/// own name it is always whole.
/// </summary>
internal sealed partial record CacheEntry(string Cache, string Name)
{
    private const int KeyDigits = 32;

    public string Location => Path.Join(Cache, Name);

    /// <summary>The downloaded file, or the root of the tree.</summary>
    public string Content => Path.Join(Location, "files");

    public string SizeFile => Path.Join(Location, "size");

    /// <summary>The <see cref="TreeManifest"/>. A tree of release 0.6.0 has none.</summary>
    public string ManifestFile => Path.Join(Location, "manifest");

    public bool IsTree => Name.StartsWith("tree-", StringComparison.Ordinal);

    public bool IsWork => Name.StartsWith("work-", StringComparison.Ordinal);

    public bool IsComplete => !IsWork && File.Exists(SizeFile) && Path.Exists(Content);

    public DateTimeOffset LastUse => File.GetLastWriteTimeUtc(SizeFile);

    public static CacheEntry DownloadOf(string cache, FetchItem item) => new(cache, $"download-{item.Sha256}");

    /// <summary>Loaded units contain this name, so its computation must stay the same in later releases.</summary>
    public static CacheEntry TreeOf(string cache, ImmutableArray<FetchItem> items)
    {
        var lines = items.Select(item => $"{IdentityOf(item)}\n").Distinct().Order(StringComparer.Ordinal);
        string key = Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(string.Concat(lines))));
        return new(cache, $"tree-{key[..KeyDigits]}");
    }

    /// <summary>All that decides which files an item gives. A slash begins the options, because no file name has one.</summary>
    public static string IdentityOf(FetchItem item)
    {
        string options = item is { Format: null, Subdirectory: null } ? "" : $"/{item.Format}/{item.Subdirectory}";
        return $"{item.Sha256} {item.FileName}{options}";
    }

    public static CacheEntry NewWork(string cache) => new(cache, $"work-{RandomNumberGenerator.GetHexString(KeyDigits, lowercase: true)}");

    /// <summary>Lists only what the cache has made.</summary>
    public static CacheEntry[] List(string cache) =>
    [
        .. new DirectoryInfo(cache).EnumerateDirectories()
            .Where(found => OwnName().IsMatch(found.Name) && found.LinkTarget is null)
            .Select(found => new CacheEntry(cache, found.Name)),
    ];

    public void WriteSize(long bytes) => File.WriteAllText(SizeFile, bytes.ToString(CultureInfo.InvariantCulture));

    public ulong ReadSize() => ulong.TryParse(File.ReadAllText(SizeFile), CultureInfo.InvariantCulture, out ulong bytes) ? bytes : 0;

    public void NoteUse(DateTimeOffset now)
    {
        try
        {
            File.SetLastWriteTimeUtc(SizeFile, now.UtcDateTime);
        }
        catch (Exception failure) when (Disk.IsFailure(failure))
        {
            // A cached program must also start from a disk that accepts no writes.
        }
    }

    [GeneratedRegex(@"\A(?:download-[0-9a-f]{64}|(?:tree|work)-[0-9a-f]{32})\z")]
    private static partial Regex OwnName();
}
