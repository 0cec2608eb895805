using System.Runtime.InteropServices;
using Coreutil.Confd.Settings;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;

namespace Coreutil.Confd.Resources;

/// <summary>
/// A destination whose replacement can be undone, also by the next confd after a crash or a power cut. Two files beside it hold the
/// state. Their names are hidden, so that <c>include dir/*</c> does not read them:
/// <list type="bullet">
/// <item><c>.NAME.confd-try</c> exists from the first step to the last, and the confd that works on it holds its lock. It is empty,
/// unless there was no destination.</item>
/// <item><c>.NAME.confd-old</c> is the earlier destination. The replacement is final once this file is gone.</item>
/// </list>
/// </summary>
internal sealed class TrialFile : IDisposable
{
    private const int WouldBlock = 11;
    private const int DeviceOrResourceBusy = 16;

    private readonly string _destination;
    private readonly FileStream _mark;

    private TrialFile(string destination, FileMode mode)
    {
        _destination = destination;
        var options = new FileStreamOptions { Mode = mode, Access = FileAccess.ReadWrite, Share = FileShare.None, BufferSize = 0 };
        if (mode == FileMode.CreateNew)
        {
            options.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        }

        _mark = new FileStream(MarkOf(destination), options);
    }

    private string Old => Beside(_destination, "confd-old");

    /// <summary>Takes the lock. The caller then installs a file, and ends with <see cref="Keep"/> or <see cref="Undo"/>.</summary>
    public static TrialFile Begin(string destination) => new(destination, FileMode.CreateNew);

    /// <summary>True if the destination may be a file that has not passed its check.</summary>
    public static bool IsOpen(string destination)
    {
        string mark = MarkOf(destination);
        if (!File.Exists(mark))
        {
            return false;
        }

        // In a directory such as /tmp, other users could plant both files, and so choose the content of the destination.
        bool isShared = FileStatus.Of(DirectoryOf(destination)) is { IsSticky: true };
        return !isShared || (new FileInfo(mark).LinkTarget is null && FileOwner.Of(mark)?.User == FileOwner.Effective.User);
    }

    /// <summary>Undoes a replacement that an earlier run has left open. Returns false if there is none.</summary>
    public static bool UndoInterrupted(string destination)
    {
        if (!IsOpen(destination))
        {
            return false;
        }

        try
        {
            using var file = new TrialFile(destination, FileMode.Open);
            file.Undo();
            return true;
        }
        catch (IOException locked) when (locked.HResult == WouldBlock)
        {
            throw new ConfdException($"another confd is checking a new {destination}: try again later", locked) { MayPass = true };
        }
    }

    /// <summary>Sets the destination aside, and replaces it.</summary>
    public void Install(ReadOnlySpan<byte> content, UnixFileMode mode, FileOwner owner)
    {
        if (Path.Exists(_destination))
        {
            SetAside();
        }
        else
        {
            _mark.Write("There was no such file.\n"u8);
        }

        _mark.Flush(flushToDisk: true);
        SyncNames();
        using var staged = StagedFile.Write(_destination, content, mode, owner, isKept: false);
        staged.Replace(mode, owner);
    }

    /// <summary>Makes the replacement final.</summary>
    public void Keep(int backups)
    {
        if (backups > 0 && FileOwner.IsFile(Old))
        {
            Backup.Keep(_destination, backups, Old);
        }

        End();
    }

    /// <summary>Puts the earlier file back, or removes the destination if there was none. It can be repeated after any step.</summary>
    public void Undo()
    {
        try
        {
            if (Path.Exists(Old))
            {
                PutBack();
            }
            else if (_mark.Length > 0 && File.Exists(_destination))
            {
                File.Delete(_destination);
            }

            End();
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new ConfdException($"cannot take back {_destination}, which has not passed its check: {failure.Reason()}", failure);
        }
    }

    public void Dispose() => _mark.Dispose();

    private static string MarkOf(string destination) => Beside(destination, "confd-try");

    private static string Beside(string destination, string ending) =>
        Path.Combine(DirectoryOf(destination), $".{Path.GetFileName(destination)}.{ending}");

    private static string DirectoryOf(string destination) => Path.GetDirectoryName(destination) is { Length: > 0 } parent ? parent : ".";

    /// <summary>A hard link keeps all of the file: its owner, mode, times and labels, and that it is a symbolic link.</summary>
    private void SetAside()
    {
        if (LibC.Link(_destination, Old) == 0)
        {
            return;
        }

        // A mount point can have no second name, and some file systems have no hard links.
        if (FileStatus.Of(_destination) is not { IsRegular: true } status)
        {
            throw new ConfdException($"cannot set {_destination} aside, because it is no regular file");
        }

        var (mode, owner) = (File.GetUnixFileMode(_destination), new FileOwner(status.User, status.Group));
        using var copy = StagedFile.Write(_destination, File.ReadAllBytes(_destination), mode, owner, isKept: false);
        copy.Complete();
        File.Move(copy.Path, Old, overwrite: true);
    }

    private void PutBack()
    {
        if (LibC.Rename(Old, _destination) == 0)
        {
            return;
        }

        int error = Marshal.GetLastPInvokeError();
        if (error != DeviceOrResourceBusy || FileOwner.Of(Old) is not { } owner)
        {
            throw new IOException($"rename {Old}: {Marshal.GetPInvokeErrorMessage(error)}");
        }

        var mode = File.GetUnixFileMode(Old);
        using var copy = StagedFile.Write(_destination, File.ReadAllBytes(Old), mode, owner, isKept: false);
        copy.Replace(mode, owner);
    }

    private void End()
    {
        File.Delete(Old);
        SyncNames();

        // Another confd may have opened the mark already, and gets its lock next.
        _mark.SetLength(0);
        File.Delete(MarkOf(_destination));
        SyncNames();
    }

    private void SyncNames() => Durable.SyncNames(DirectoryOf(_destination));
}
