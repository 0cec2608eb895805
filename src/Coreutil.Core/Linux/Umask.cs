namespace Coreutil.Core.Linux;

/// <summary>The rights that the new files, directories and sockets of this process do not get.</summary>
public static class Umask
{
    private const uint OthersWrite = (uint)UnixFileMode.OtherWrite;
    private const uint Usual = (uint)(UnixFileMode.GroupWrite | UnixFileMode.OtherWrite);

    /// <summary>The rights of the group stay as they are. Only setting the umask tells the present one.</summary>
    public static void ForbidWritesOfOthers() => _ = LibC.SetFileMask(LibC.SetFileMask(Usual) | OthersWrite);
}
