using Coreutil.Core.Linux;

namespace Coreutil.Supervisor.Processes;

/// <summary>
/// Protects the state directory, because anybody who can write unit files can become root. The volume of a container is often writable for everybody.
/// </summary>
internal static class StateDirectory
{
    private const UnixFileMode Ours = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;

    private const uint WrittenByOthers = 0x12;

    /// <summary>Creates the directory, or removes the rights of other users from an existing one.</summary>
    /// <param name="path">The full path.</param>
    /// <param name="rightsOfOthers">The permission bits that other users keep.</param>
    /// <exception cref="UnitdException">Another user owns the directory, or a file in it.</exception>
    public static void Protect(string path, uint rightsOfOthers)
    {
        Directory.CreateDirectory(path, Ours | (UnixFileMode)rightsOfOthers);
        using var directory = HeldPath.Open(path);
        RefuseOthers(directory, path);
        directory.SetMode(directory.Mode & ((uint)Ours | rightsOfOthers));
        if ((directory.Mode & WrittenByOthers) != 0)
        {
            foreach (string entry in Directory.EnumerateFileSystemEntries(path, "*", new EnumerationOptions { RecurseSubdirectories = true, AttributesToSkip = 0 }))
            {
                using var held = HeldPath.OpenItself(entry);
                RefuseOthers(held, entry);
            }
        }
    }

    private static void RefuseOthers(HeldPath held, string path)
    {
        if (!held.IsOurs)
        {
            throw new UnitdException($"{path} belongs to user {held.User}, who could make any unit run as another user. Remove it, or change its owner to the user that runs unitd.");
        }
    }
}
