using Coreutil.Core.Linux;

namespace Coreutil.Supervisor.Exec;

/// <summary>A directory that is created before the command runs (RuntimeDirectory= and so on).</summary>
/// <param name="Path">The full path.</param>
/// <param name="Mode">The mode that the directory gets, even if it exists already.</param>
/// <param name="User">The owner of the directory and everything in it. Null keeps the present one.</param>
/// <param name="Group">The group of the directory and everything in it. Null keeps the present one.</param>
/// <param name="IsLeftAsItIs">True if an existing directory is not changed.</param>
/// <param name="ExitCode">The exit code of the executor if the directory cannot be created.</param>
public sealed record ExecDirectory(string Path, uint Mode, uint? User, uint? Group, bool IsLeftAsItIs, int ExitCode)
{
    internal const UnixFileMode ParentMode =
        UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute | UnixFileMode.GroupRead | UnixFileMode.GroupExecute | UnixFileMode.OtherRead | UnixFileMode.OtherExecute;

    /// <summary>Creates the directory. Returns the reason if that fails, otherwise null.</summary>
    public string? TryMake()
    {
        try
        {
            if (IsLeftAsItIs && Directory.Exists(Path))
            {
                return null;
            }

            using var directory = HeldPath.OpenDirectory(Path, ParentMode);
            if (!directory.IsDirectory)
            {
                return $"{Path}: {SystemError.NotADirectory}";
            }

            // If the directory has the right owner, its contents do too. So the commands of a service do not walk through a large tree each time.
            directory.SetMode(Mode);
            if ((User is { } user && user != directory.User) || (Group is { } group && group != directory.Group))
            {
                directory.SetOwnerOfAll(User, Group);
            }

            return null;
        }
        catch (Exception refused) when (refused is IOException or UnauthorizedAccessException)
        {
            return refused.Message;
        }
    }
}
