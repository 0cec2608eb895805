using Coreutil.Core.Files;
using Coreutil.Core.Linux;

namespace Coreutil.Fleet.Fetching;

/// <summary>
/// Moves the files that a tree lacks into it from a new copy. The tree itself stays, because running units have it as their working
/// directory or as a mount.
/// </summary>
internal static class TreeRepair
{
    /// <summary>Returns false if only the manifest was damaged.</summary>
    public static bool Run(CacheEntry tree, CacheEntry fresh, CancellationToken cancel)
    {
        var manifest = TreeManifest.Of(fresh.Content, cancel);
        bool wasDamaged = false;
        foreach (string name in manifest.FindDamaged(tree.Content, readsContent: true, cancel))
        {
            wasDamaged = true;
            Replace(Path.Join(tree.Content, name), Path.Join(fresh.Content, name));
        }

        manifest.Write(tree.ManifestFile);
        return wasDamaged;
    }

    private static void Replace(string path, string source)
    {
        string parent = Path.GetDirectoryName(path)!;
        bool isDirectory = IsDirectory(source);

        // Only root may change a read-only directory, or rename one.
        File.SetUnixFileMode(parent, Disk.Public);
        File.SetUnixFileMode(Path.GetDirectoryName(source)!, Disk.Public);
        if (isDirectory)
        {
            File.SetUnixFileMode(source, Disk.Public);
        }

        if (IsDirectory(path))
        {
            Disk.Remove(new DirectoryInfo(path));
        }
        else if (isDirectory)
        {
            File.Delete(path);
        }

        // A program that is running keeps its old file.
        SystemError.Check(LibC.Rename(source, path), $"the rename of {path}");
        File.SetUnixFileMode(parent, Disk.Readable | Disk.Executable);
        if (isDirectory)
        {
            File.SetUnixFileMode(path, Disk.Readable | Disk.Executable);
        }

        Durable.SyncNames(parent);
    }

    private static bool IsDirectory(string path) => new DirectoryInfo(path) is { Exists: true, LinkTarget: null };
}
