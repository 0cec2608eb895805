using System.ComponentModel;
using System.Runtime.InteropServices;
using Coreutil.Core.Linux;
using Microsoft.Win32.SafeHandles;

namespace Coreutil.Etcd.Server.Wal;

/// <summary>A real directory. It calls fdatasync itself, because .NET's flush uses fsync. The first sync of a new file also syncs its name.</summary>
internal sealed class WalDirectory(string path) : IWalDirectory, IDisposable
{
    private readonly Dictionary<string, SafeFileHandle> _open = new(StringComparer.Ordinal);

    /// <summary>Initially true, because the previous process may have ended before it synced the names.</summary>
    private bool _namesChanged = true;

    public IReadOnlyList<string> List() => [.. Directory.EnumerateFiles(path).Select(file => Path.GetFileName(file)!).Order(StringComparer.Ordinal)];

    public byte[] Read(string name) => File.ReadAllBytes(Path.Combine(path, name));

    public void Write(string name, long offset, ReadOnlySpan<byte> bytes)
    {
        if (!_open.TryGetValue(name, out var file))
        {
            string full = Path.Combine(path, name);
            _namesChanged |= !File.Exists(full);
            file = File.OpenHandle(full, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.ReadWrite | FileShare.Delete);
            File.SetUnixFileMode(file, UnixFileMode.UserRead | UnixFileMode.UserWrite);
            _open[name] = file;
        }

        RandomAccess.Write(file, bytes, offset);
    }

    public void Sync(string name)
    {
        if (_open.TryGetValue(name, out var file) && LibC.SyncData(file) != 0)
        {
            throw new IOException($"fdatasync of {Path.Combine(path, name)} failed: {new Win32Exception(Marshal.GetLastPInvokeError()).Message}");
        }

        if (_namesChanged)
        {
            SyncDirectory(path);
            _namesChanged = false;
        }
    }

    public void Delete(string name)
    {
        if (_open.Remove(name, out var file))
        {
            file.Dispose();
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
            return !WriteAheadLog.IsDiskFull(failure);
        }
    }

    public void Dispose()
    {
        foreach (var file in _open.Values)
        {
            file.Dispose();
        }

        _open.Clear();
    }

    /// <summary>Makes created, renamed and deleted names durable.</summary>
    public static void SyncDirectory(string path)
    {
        // .NET cannot open directories.
        int descriptor = LibC.Open(path, LibC.OpenRead | LibC.OpenDirectoryOnly | LibC.OpenCloseOnExec, 0);
        if (descriptor < 0)
        {
            throw new IOException($"cannot open {path}: {new Win32Exception(Marshal.GetLastPInvokeError()).Message}");
        }

        using var directory = new SafeFileHandle(descriptor, ownsHandle: true);
        if (LibC.SyncAll(directory) != 0)
        {
            throw new IOException($"fsync of {path} failed: {new Win32Exception(Marshal.GetLastPInvokeError()).Message}");
        }
    }
}
