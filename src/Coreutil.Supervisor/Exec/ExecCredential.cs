using Coreutil.Core.Linux;
using Microsoft.Win32.SafeHandles;

namespace Coreutil.Supervisor.Exec;

/// <summary>A secret that a command reads from its own file (LoadCredential=).</summary>
/// <param name="Path">The path of that file. Its directory exists.</param>
/// <param name="Source">The file that contains the secret.</param>
/// <param name="User">The owner of the file, whichever user runs the command. Null means root.</param>
public sealed record ExecCredential(string Path, string Source, uint? User = null)
{
    /// <summary>systemd's limit.</summary>
    private const int MostBytes = 1 << 20;

    private const int OnlyOwnerWrites = 0x80;

    /// <summary>Copies the secret. Returns the reason if that fails, otherwise null.</summary>
    public string? TryPassOn()
    {
        try
        {
            byte[] content = new byte[MostBytes + 1];
            int length;
            using (var source = new FileStream(new SafeFileHandle(HeldPath.OpenFile(Source, LibC.OpenRead | LibC.OpenNonBlocking, 0), ownsHandle: true), FileAccess.Read))
            {
                length = source.ReadAtLeast(content, content.Length, throwOnEndOfStream: false);
            }

            if (length > MostBytes)
            {
                return $"{Source} is larger than {MostBytes} bytes";
            }

            HeldPath.Delete(Path);
            using var target = new FileStream(
                new SafeFileHandle(HeldPath.OpenFile(Path, LibC.OpenWriteCreate, OnlyOwnerWrites), ownsHandle: true), FileAccess.Write);
            target.Write(content, 0, length);
            File.SetUnixFileMode(target.SafeFileHandle, UnixFileMode.UserRead);
            if (User is not null)
            {
                using var held = HeldPath.Open(Path);
                held.SetOwner(User, null);
            }

            return null;
        }
        catch (Exception refused) when (refused is IOException or UnauthorizedAccessException)
        {
            return refused.Message;
        }
    }
}
