using System.Runtime.InteropServices;
using Coreutil.Core.Linux;
using Microsoft.Win32.SafeHandles;

namespace Coreutil.Core.Files;

/// <summary>
/// Waits until earlier changes are on the disk, so that they outlast a power cut. Each method throws an <see cref="IOException"/> with the
/// errno if the disk has failed.
/// </summary>
public static class Durable
{
    private const int PermissionDenied = 13;
    private const int InvalidArgument = 22;
    private const int NotSupported = 95;

    /// <summary>Syncs a file, or the names in a directory.</summary>
    public static void Sync(string path) => Call(path, flags: 0, LibC.SyncAll);

    /// <summary>
    /// Syncs the created, renamed and deleted names of a directory, as far as that is possible. A user may be allowed to write to a
    /// directory but not to open it, and some shared folders of virtual machines cannot sync one.
    /// </summary>
    public static void SyncNames(string directory)
    {
        try
        {
            Call(directory, Abi.Current.OpenDirectoryOnly, LibC.SyncAll);
        }
        catch (IOException failure) when (failure.HResult is PermissionDenied or InvalidArgument or NotSupported)
        {
            // The kernel writes the names within seconds by itself.
        }
    }

    /// <summary>Syncs all that any program has written to the file system of a path. That can take long on a busy disk.</summary>
    public static void SyncFileSystemOf(string path) => Call(path, LibC.OpenNonBlocking, LibC.SyncFileSystem);

    /// <summary>The same for several paths. One that is missing or forbidden stands for the nearest directory above it.</summary>
    public static void SyncFileSystemsOf(IEnumerable<string> paths)
    {
        foreach (string directory in paths.Select(FindReadable).OfType<string>().DistinctBy(one => FileStatus.Of(one)?.Device))
        {
            SyncFileSystemOf(directory);
        }
    }

    private static string? FindReadable(string? path)
    {
        for (; path is not null; path = Path.GetDirectoryName(path))
        {
            using var directory = Open(path, Abi.Current.OpenDirectoryOnly);
            if (directory is not null)
            {
                return path;
            }
        }

        return null;
    }

    private static SafeFileHandle? Open(string path, int flags)
    {
        int descriptor = LibC.Open(path, LibC.OpenRead | LibC.OpenCloseOnExec | flags, 0);
        return descriptor < 0 ? null : new(descriptor, ownsHandle: true);
    }

    private static void Call(string path, int flags, Func<SafeFileHandle, int> sync)
    {
        using var handle = Open(path, flags);
        if (handle is null || sync(handle) != 0)
        {
            int error = Marshal.GetLastPInvokeError();
            throw new IOException($"cannot write {path} to the disk: {Marshal.GetPInvokeErrorMessage(error)}", error);
        }
    }
}
