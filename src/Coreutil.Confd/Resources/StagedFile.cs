using System.Globalization;
using System.Runtime.InteropServices;
using Coreutil.Confd.Settings;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;

namespace Coreutil.Confd.Resources;

/// <summary>What has happened to the destination of a staged file.</summary>
internal enum Replacement
{
    Renamed,
    WrittenInPlace,

    /// <summary>A mount point has the right content already, and confd may not set its mode or owner.</summary>
    LeftAsItWas,
}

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

    /// <summary>The owner that the file really has. It is not the wanted one if confd may not set that.</summary>
    public FileOwner Owner { get; private set; }

    /// <summary>The mode that the file really has. Some file systems give all files the same.</summary>
    public UnixFileMode Mode { get; private set; }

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
    /// run would find a difference.
    /// </summary>
    public Replacement Replace(UnixFileMode mode, FileOwner owner, int backups = 0)
    {
        Complete();
        if (backups > 0 && FileOwner.IsFile(_destination))
        {
            Backup.Keep(_destination, backups, _destination);
        }

        if (LibC.Rename(Path, _destination) == 0)
        {
            return Replacement.Renamed;
        }

        int error = Marshal.GetLastPInvokeError();
        if (error != DeviceOrResourceBusy)
        {
            // Go checks the destination first. Its error text does not contain the actual reason.
            string reason = Directory.Exists(_destination) ? "file exists" : Marshal.GetPInvokeErrorMessage(error);
            throw new ConfdException($"rename {Path} {_destination}: {char.ToLowerInvariant(reason[0])}{reason[1..]}");
        }

        var before = FileStatus.Of(_destination);
        bool isWritten = WriteInPlace(mode, owner);
        return isWritten || FileStatus.Of(_destination) != before ? Replacement.WrittenInPlace : Replacement.LeftAsItWas;
    }

    /// <summary>Overwrites the content of the existing destination, and sets its mode and owner as far as confd may.</summary>
    /// <returns>False if the content was right already.</returns>
    internal bool WriteInPlace(UnixFileMode mode, FileOwner owner)
    {
        bool isTruncated = false;
        try
        {
            byte[] content = File.ReadAllBytes(Path);
            if (!content.AsSpan().SequenceEqual(File.ReadAllBytes(_destination)))
            {
                using var target = new FileStream(_destination, FileMode.Truncate, FileAccess.Write);
                isTruncated = true;
                target.Write(content);
                target.Flush(flushToDisk: true);
            }
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new ConfdException($"write {_destination}: {failure.Reason()}", failure) { HasChangedDestination = isTruncated };
        }

        owner.TryApply(_destination);
        TrySetMode(_destination, mode);
        return isTruncated;
    }

    private static void TrySetMode(string path, UnixFileMode mode)
    {
        try
        {
            File.SetUnixFileMode(path, mode);
        }
        catch (Exception refused) when (refused is IOException or UnauthorizedAccessException)
        {
            // The content is in place. The caller warns of the mode that the file has.
            return;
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

            // Set the owner first, because changing it may clear bits of the mode.
            owner.TryApply(Path);
            File.SetUnixFileMode(Path, mode);
            Owner = FileOwner.Of(Path) ?? owner;
            Mode = File.GetUnixFileMode(Path);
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
