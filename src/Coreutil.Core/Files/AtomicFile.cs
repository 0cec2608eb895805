using Coreutil.Core.Portable;
using Microsoft.Win32.SafeHandles;

namespace Coreutil.Core.Files;

/// <summary>What a power cut leaves of a file that was just written.</summary>
public enum Durability
{
    /// <summary>Anything. The write does not wait for the disk.</summary>
    None,

    /// <summary>The old or the new content. It suits a cache, and a batch whose directory is synced at the end.</summary>
    OldOrNew,

    /// <summary>The new content.</summary>
    New,
}

/// <summary>Replaces a file in one step. A reader sees the old or the new content, but never a part of it, even after a crash.</summary>
public static class AtomicFile
{
    private const UnixFileMode Readable = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead | UnixFileMode.OtherRead;

    public static void WriteAllText(string path, string text, Durability durability = Durability.New) =>
        Write(path, System.Text.Encoding.UTF8.GetBytes(text), Readable, durability);

    /// <summary>Writes data that is not needed after the next boot. It survives a crash of the process. The call does not wait for the disk.</summary>
    public static void WriteForThisBoot(string path, ReadOnlySpan<byte> bytes) => Write(path, bytes, Readable, Durability.None);

    /// <param name="path">The file to replace.</param>
    /// <param name="bytes">Its content.</param>
    /// <param name="mode">Its mode. The umask does not change it.</param>
    /// <param name="durability">What the call waits for.</param>
    /// <param name="prepare">Changes the new file before it gets its name, for example its owner.</param>
    public static void Write(
        string path,
        ReadOnlySpan<byte> bytes,
        UnixFileMode mode = UnixFileMode.UserRead | UnixFileMode.UserWrite,
        Durability durability = Durability.New,
        Action<SafeFileHandle>? prepare = null)
    {
        // The random name prevents other users who can write to the directory from placing a link there.
        string staged = $"{path}.{Guid.NewGuid().ToString("N")[^16..]}.tmp";
        try
        {
            using (var stream = new FileStream(staged, new FileStreamOptions { Mode = FileMode.CreateNew, Access = FileAccess.Write, UnixCreateMode = mode }))
            {
                stream.Write(bytes);
                prepare?.Invoke(stream.SafeFileHandle);
                File.SetUnixFileMode(stream.SafeFileHandle, mode);
                stream.Flush(flushToDisk: durability != Durability.None);
            }

            File.Move(staged, path, overwrite: true);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            // Remove the incomplete file. On a full disk the next attempt needs its space.
            File.Delete(staged);
            throw;
        }

        // The client for macOS makes no native call, and writes only a cache.
        if (!ClientBuild.IsOn && durability == Durability.New)
        {
            Durable.SyncNames(Path.GetDirectoryName(Path.GetFullPath(path))!);
        }
    }
}
