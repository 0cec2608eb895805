using System.ComponentModel;
using System.Runtime.InteropServices;
using Coreutil.Core.Linux;
using Microsoft.Win32.SafeHandles;

namespace Coreutil.Etcd.Server.Wal;

/// <summary>
/// A real directory. It calls fdatasync itself, because .NET's flush uses fsync. The first sync of a new file also syncs its name. It holds
/// two file descriptors, so that a write and its sync need no further one: the directory's, and that of the file that was written last.
/// </summary>
internal sealed class WalDirectory(string path) : IWalDirectory, IDisposable
{
    private (string Name, SafeFileHandle Handle)? _open;
    private SafeFileHandle? _directory;

    /// <summary>Initially true, because the previous process may have ended before it synced the names.</summary>
    private bool _namesChanged = true;

    public string Location => path;

    public IReadOnlyList<string> List() => [.. Directory.EnumerateFiles(path).Select(file => Path.GetFileName(file)!).Order(StringComparer.Ordinal)];

    public byte[] Read(string name) => File.ReadAllBytes(Path.Combine(path, name));

    public void Write(string name, long offset, ReadOnlySpan<byte> bytes) => RandomAccess.Write(Open(name), bytes, offset);

    public void Sync(string name)
    {
        if (LibC.SyncData(Open(name)) != 0)
        {
            throw new IOException($"fdatasync of {Path.Combine(path, name)} failed: {new Win32Exception(Marshal.GetLastPInvokeError()).Message}");
        }

        if (_namesChanged)
        {
            SyncNames(_directory ??= OpenDirectory(path), path);
            _namesChanged = false;
        }
    }

    public void Delete(string name)
    {
        if (_open?.Name == name)
        {
            CloseFile();
        }

        File.Delete(Path.Combine(path, name));
        _namesChanged = true;
    }

    public bool HasRoomFor(int bytes)
    {
        try
        {
            // The figure alone can be too low, because root may use reserved blocks, and some file systems always report 0.
            if (new DriveInfo(path).AvailableFreeSpace < bytes)
            {
                string probe = Path.Combine(path, $"room-{Guid.NewGuid():N}.tmp");
                using var file = File.OpenHandle(probe, FileMode.CreateNew, FileAccess.Write);
                File.Delete(probe);
                RandomAccess.Write(file, new byte[bytes], fileOffset: 0);
            }

            return true;
        }
        catch (IOException failure)
        {
            // Any other failure is not about room. It ends the member at the next write of the log.
            return !Shortage.IsOfSpace(failure);
        }
    }

    public void Dispose()
    {
        CloseFile();
        _directory?.Dispose();
    }

    /// <summary>Makes created, renamed and deleted names durable.</summary>
    public static void SyncDirectory(string path)
    {
        using var directory = OpenDirectory(path);
        SyncNames(directory, path);
    }

    /// <summary>.NET cannot open directories.</summary>
    private static SafeFileHandle OpenDirectory(string path)
    {
        int descriptor = LibC.Open(path, LibC.OpenRead | Abi.Current.OpenDirectoryOnly | LibC.OpenCloseOnExec, 0);
        if (descriptor < 0)
        {
            int error = Marshal.GetLastPInvokeError();
            throw new IOException($"cannot open {path}: {new Win32Exception(error).Message}", error);
        }

        return new SafeFileHandle(descriptor, ownsHandle: true);
    }

    private static void SyncNames(SafeFileHandle directory, string path)
    {
        if (LibC.SyncAll(directory) != 0)
        {
            throw new IOException($"fsync of {path} failed: {new Win32Exception(Marshal.GetLastPInvokeError()).Message}");
        }
    }

    private SafeFileHandle Open(string name)
    {
        if (_open is { } open && open.Name == name)
        {
            return open.Handle;
        }

        // Close first, so that the next segment can take this descriptor if the process has no other.
        CloseFile();
        string full = Path.Combine(path, name);
        _namesChanged |= !File.Exists(full);
        var file = File.OpenHandle(full, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.ReadWrite | FileShare.Delete);
        _open = (name, file);
        File.SetUnixFileMode(file, UnixFileMode.UserRead | UnixFileMode.UserWrite);
        return file;
    }

    private void CloseFile()
    {
        _open?.Handle.Dispose();
        _open = null;
    }
}
