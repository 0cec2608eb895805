using System.Globalization;
using System.Security.Cryptography;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;

namespace Coreutil.Fleet.Fetching;

/// <summary>What a tree had when it was unpacked. A file that somebody has added since is no damage.</summary>
internal sealed class TreeManifest(TreeManifest.Entry[] entries)
{
    private const long OfDirectory = -1;
    private const long OfLink = -2;

    /// <summary>Reads all files. A directory comes before its content.</summary>
    public static TreeManifest Of(string root, CancellationToken cancel) => new([.. List(new(root), "", cancel)]);

    /// <summary>Returns null if the file is missing or empty. A damaged line becomes an entry that no tree has.</summary>
    public static TreeManifest? Read(string path)
    {
        string[] lines = SmallFile.TryReadText(path)?.Split('\0', StringSplitOptions.RemoveEmptyEntries) ?? [];
        return lines.Length == 0 ? null : new(Array.ConvertAll(lines, Parse));
    }

    public void Write(string path)
    {
        var lines = entries.Select(entry => string.Create(CultureInfo.InvariantCulture, $"{entry.Length} {entry.Sum} {entry.Name}\0"));
        AtomicFile.WriteAllText(path, string.Concat(lines), Durability.OldOrNew);
    }

    /// <summary>Returns the names that are missing or differ. It looks at each only after the caller has dealt with the last.</summary>
    /// <param name="readsContent">False: a file of the right length counts as whole.</param>
    public IEnumerable<string> FindDamaged(string root, bool readsContent, CancellationToken cancel)
    {
        foreach (var entry in entries)
        {
            cancel.ThrowIfCancellationRequested();
            if (!IsWhole(entry, new FileInfo(Path.Join(root, entry.Name)), readsContent))
            {
                yield return entry.Name;
            }
        }
    }

    private static Entry Parse(string line) =>
        line.Split(' ', 3) is [var length, var sum, var name] && long.TryParse(length, CultureInfo.InvariantCulture, out long bytes)
            ? new(name, bytes, sum)
            : new("", Length: 0, Sum: "");

    private static bool IsWhole(Entry entry, FileInfo found, bool readsContent)
    {
        if (found.LinkTarget is { } target)
        {
            return entry.Length == OfLink && entry.Sum == Uri.EscapeDataString(target);
        }

        if (!found.Exists)
        {
            return entry.Length == OfDirectory && Directory.Exists(found.FullName);
        }

        try
        {
            return entry.Length == found.Length && (!readsContent || entry.Sum == SumOf(found));
        }
        catch (IOException)
        {
            // The disk cannot read a sector of the file.
            return false;
        }
    }

    private static IEnumerable<Entry> List(DirectoryInfo directory, string prefix, CancellationToken cancel)
    {
        foreach (var found in directory.EnumerateFileSystemInfos())
        {
            cancel.ThrowIfCancellationRequested();
            string name = prefix + found.Name;
            if (found.LinkTarget is { } target)
            {
                yield return new(name, OfLink, Uri.EscapeDataString(target));
            }
            else if (found is DirectoryInfo below)
            {
                foreach (var entry in List(below, $"{name}/", cancel).Prepend(new(name, OfDirectory, "-")))
                {
                    yield return entry;
                }
            }
            else if (found is FileInfo file && FileStatus.Of(file.FullName) is { IsRegular: true })
            {
                yield return new(name, file.Length, SumOf(file));
            }
        }
    }

    private static string SumOf(FileInfo file)
    {
        using var content = file.Open(FileMode.Open, FileAccess.Read, FileShare.ReadWrite);
        return Convert.ToHexStringLower(SHA256.HashData(content));
    }

    /// <param name="Sum">The SHA-256 of a file, or the escaped target of a link.</param>
    internal sealed record Entry(string Name, long Length, string Sum);
}
