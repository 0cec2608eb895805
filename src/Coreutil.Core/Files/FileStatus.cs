using System.Buffers.Binary;
using Coreutil.Core.Linux;

namespace Coreutil.Core.Files;

/// <summary>The owner, the type and the inode of a file, which .NET does not provide.</summary>
public readonly record struct FileStatus(uint User, uint Group, int Mode, ulong Inode)
{
    private const int TypeModeOwnerAndInode = 0x11B;
    private const int SizeOfStatus = 256;
    private const int UserOffset = 20;
    private const int GroupOffset = 24;
    private const int ModeOffset = 28;
    private const int InodeOffset = 32;

    public bool IsRegular => (Mode & 0xF000) == 0x8000;

    public bool IsSocket => (Mode & 0xF000) == 0xC000;

    /// <summary>Whether the group or all other users can write to the file.</summary>
    public bool IsWritableByOthers => (Mode & 0x12) != 0;

    /// <summary>In a sticky directory users can remove and rename only their own files.</summary>
    public bool IsSticky => (Mode & 0x200) != 0;

    /// <summary>The status of a file, or of the target of a link. Null if it does not exist.</summary>
    public static unsafe FileStatus? Of(string path)
    {
        byte* status = stackalloc byte[SizeOfStatus];
        if (LibC.Status(LibC.WorkingDirectory, path, 0, TypeModeOwnerAndInode, status) != 0)
        {
            return null;
        }

        var fields = new ReadOnlySpan<byte>(status, SizeOfStatus);
        return new(
            BinaryPrimitives.ReadUInt32LittleEndian(fields[UserOffset..]),
            BinaryPrimitives.ReadUInt32LittleEndian(fields[GroupOffset..]),
            BinaryPrimitives.ReadUInt16LittleEndian(fields[ModeOffset..]),
            BinaryPrimitives.ReadUInt64LittleEndian(fields[InodeOffset..]));
    }
}
