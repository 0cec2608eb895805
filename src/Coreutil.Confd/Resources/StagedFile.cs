using System.Globalization;
using System.Runtime.InteropServices;
using Coreutil.Confd.Settings;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;

namespace Coreutil.Confd.Resources;

/// <summary>
/// A rendered file that has not replaced the destination yet. It is in the same directory, so that the rename is atomic. It is completely written to disk
/// before the rename. A file that replaces nothing does not wait for the disk.
/// </summary>
internal sealed class StagedFile : IDisposable
{
    private const int DeviceOrResourceBusy = 16;
    private readonly bool _isKept;
    private readonly string _destination;
    private readonly FileStream _stream;

    private StagedFile(FileStream stream, string path, string destination, bool isKept)
    {
        _stream = stream;
        Path = path;
        _destination = destination;
        _isKept = isKept;
    }

    public string Path { get; }

    /// <summary>Writes the file under a new hidden name. Its mode and owner are those that the destination will have.</summary>
    public static StagedFile Write(string destination, ReadOnlySpan<byte> content, UnixFileMode mode, FileOwner owner, bool isKept)
    {
        string directory = System.IO.Path.GetDirectoryName(destination) is { Length: > 0 } parent ? parent : ".";
        string path = System.IO.Path.Combine(
            directory, string.Create(CultureInfo.InvariantCulture, $".{System.IO.Path.GetFileName(destination)}{Random.Shared.Next(100_000_000, int.MaxValue)}"));
        try
        {
            var options = new FileStreamOptions
            {
                Mode = FileMode.CreateNew,
                Access = FileAccess.Write,
                BufferSize = 0,
                UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite,
            };
            var staged = new StagedFile(new FileStream(path, options), path, destination, isKept);
            staged.Fill(content, mode, owner);
            return staged;
        }
        catch (DirectoryNotFoundException missing)
        {
            throw new ConfdException($"open {path}: no such file or directory", missing);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new ConfdException($"open {path}: {(failure is UnauthorizedAccessException ? "permission denied" : failure.Message)}", failure);
        }
    }

    /// <summary>Waits until the file is on the disk, and closes it. A check command can execute only a closed file.</summary>
    public void Complete()
    {
        using var stream = _stream;
        try
        {
            if (stream.CanWrite)
            {
                stream.Flush(flushToDisk: true);
            }
        }
        catch (IOException failure)
        {
            throw new ConfdException($"sync {Path}: {failure.Reason()}", failure);
        }
    }

    /// <summary>
    /// Replaces the destination. A mount point cannot be replaced by a rename. Its content is then overwritten in place, and its mode is set, or every later
    /// run would find a difference. Returns true in this case.
    /// </summary>
    public bool Replace(UnixFileMode mode, FileOwner owner, int backups = 0)
    {
        Complete();
        if (backups > 0 && FileOwner.IsFile(_destination))
        {
            Backup.Keep(_destination, backups);
        }

        if (LibC.Rename(Path, _destination) == 0)
        {
            return false;
        }

        int error = Marshal.GetLastPInvokeError();
        if (error != DeviceOrResourceBusy)
        {
            // Go checks the destination first. Its error text does not contain the actual reason.
            string reason = Directory.Exists(_destination) ? "file exists" : Marshal.GetPInvokeErrorMessage(error);
            throw new ConfdException($"rename {Path} {_destination}: {char.ToLowerInvariant(reason[0])}{reason[1..]}");
        }

        WriteInPlace(mode, owner);
        return true;
    }

    /// <summary>Overwrites the content, mode and owner of the existing destination.</summary>
    internal void WriteInPlace(UnixFileMode mode, FileOwner owner)
    {
        try
        {
            using (var target = new FileStream(_destination, FileMode.Truncate, FileAccess.Write))
            using (var source = File.OpenRead(Path))
            {
                source.CopyTo(target);
                target.Flush(flushToDisk: true);
            }

            owner.TryApply(_destination);
            File.SetUnixFileMode(_destination, mode);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new ConfdException($"write {_destination}: {failure.Reason()}", failure);
        }
    }

    public void Dispose()
    {
        _stream.Dispose();
        if (!_isKept)
        {
            File.Delete(Path);
        }
    }

    private void Fill(ReadOnlySpan<byte> content, UnixFileMode mode, FileOwner owner)
    {
        try
        {
            _stream.Write(content);

            // Set the owner first, because changing it may clear bits of the mode. If it is not permitted, the comparison shows the difference.
            owner.TryApply(Path);
            File.SetUnixFileMode(Path, mode);
        }
        catch
        {
            // Delete the incomplete file. On a full disk it would take space that the next attempt needs.
            _stream.Dispose();
            File.Delete(Path);
            throw;
        }
    }
}
