using System.Security.Cryptography;

namespace Coreutil.Fleet.Fetching;

/// <summary>The modes of the cache, and operations on directories that the runtime lacks.</summary>
internal static class Disk
{
    public const UnixFileMode Readable = UnixFileMode.UserRead | UnixFileMode.GroupRead | UnixFileMode.OtherRead;
    public const UnixFileMode Executable = UnixFileMode.UserExecute | UnixFileMode.GroupExecute | UnixFileMode.OtherExecute;
    public const UnixFileMode Public = Readable | Executable | UnixFileMode.UserWrite;
    public const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;

    /// <summary>Creates the missing directories of a path so that every user can enter them, whatever the umask.</summary>
    public static void CreatePublic(string directory)
    {
        if (Directory.Exists(directory))
        {
            return;
        }

        if (Path.GetDirectoryName(directory) is { Length: > 0 } parent)
        {
            CreatePublic(parent);
        }

        Directory.CreateDirectory(directory, Public);
        File.SetUnixFileMode(directory, Public);
    }

    /// <summary>Lets other users reach only the entries whose names they know. A shared directory such as /tmp keeps its mode.</summary>
    public static void ForbidListing(string directory)
    {
        const UnixFileMode Listing = UnixFileMode.GroupRead | UnixFileMode.OtherRead;
        var mode = File.GetUnixFileMode(directory);
        if ((mode & Listing) == 0 || mode.HasFlag(UnixFileMode.StickyBit))
        {
            return;
        }

        try
        {
            File.SetUnixFileMode(directory, mode & ~Listing);
        }
        catch (UnauthorizedAccessException)
        {
            // The directory belongs to another user, who has chosen its mode.
        }
    }

    /// <summary>Removes a read-only tree, also for a user who is not root. It follows no link.</summary>
    public static void Remove(DirectoryInfo directory)
    {
        directory.UnixFileMode = Private;
        foreach (var entry in directory.GetFileSystemInfos())
        {
            if (entry is DirectoryInfo { LinkTarget: null } below)
            {
                Remove(below);
            }
            else
            {
                File.Delete(entry.FullName);
            }
        }

        directory.Delete();
    }

    public static bool HaveSameContent(string one, string other)
    {
        using var first = File.OpenRead(one);
        using var second = File.OpenRead(other);
        return first.Length == second.Length && SHA256.HashData(first).AsSpan().SequenceEqual(SHA256.HashData(second));
    }

    public static bool IsFailure(Exception failure) => failure is (IOException and not FetchException) or UnauthorizedAccessException;
}
