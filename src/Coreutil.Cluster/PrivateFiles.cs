using Coreutil.Core.Files;

namespace Coreutil.Cluster;

/// <summary>Copies and moves files that only their owner may read, so that the result outlasts a loss of power.</summary>
internal static class PrivateFiles
{
    public const UnixFileMode FileMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
    public const UnixFileMode DirectoryMode = FileMode | UnixFileMode.UserExecute;

    /// <summary>Returns the sorted paths of all files below a directory, relative to it.</summary>
    public static string[] List(string directory) => Directory.Exists(directory)
        ? [.. Directory.EnumerateFiles(directory, "*", SearchOption.AllDirectories)
            .Select(path => Path.GetRelativePath(directory, path)).Order(StringComparer.Ordinal)]
        : [];

    public static void CopyFile(string source, string target, Durability durability = Durability.New)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(target)!, DirectoryMode);
        AtomicFile.Write(target, File.ReadAllBytes(source), durability: durability);
    }

    /// <summary>The caller syncs the names afterwards.</summary>
    public static void CopyAll(string source, string target)
    {
        foreach (string name in List(source))
        {
            CopyFile(Path.Combine(source, name), Path.Combine(target, name), Durability.OldOrNew);
        }
    }

    /// <summary>Takes all rights from other users, and waits until the names in the directory and below it are on the disk.</summary>
    public static void Seal(string directory)
    {
        Array.ForEach(Directory.GetFiles(directory), file => File.SetUnixFileMode(file, FileMode));
        Array.ForEach(Directory.GetDirectories(directory), Seal);
        File.SetUnixFileMode(directory, DirectoryMode);
        Durable.SyncNames(directory);
    }

    public static void Move(string directory, string target)
    {
        Directory.Move(directory, target);
        Durable.SyncNames(Path.GetDirectoryName(target)!);
    }
}
