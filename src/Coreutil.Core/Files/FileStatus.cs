using System.Buffers.Binary;
using Coreutil.Core.Linux;

namespace Coreutil.Core.Files;

/// <summary>The owner, the type, the inode and the birth of a file, which .NET does not provide.</summary>
public readonly record struct FileStatus(uint User, uint Group, int Mode, ulong Inode)
{
    private const int TypeModeOwnerAndInode = 0x11B;
    private const int BirthTime = 0x800;
    private const int SizeOfStatus = 256;
    private const int UserOffset = 20;
    private const int GroupOffset = 24;
    private const int ModeOffset = 28;
    private const int InodeOffset = 32;
    private const int BirthOffset = 80;
    private const int DeviceOffset = 136;

    /// <summary>The major and minor number of its file system.</summary>
    public ulong Device { get; init; }

    /// <summary>The time of its creation since 1970. Zero if the file system does not keep it.</summary>
    public (long Seconds, uint Nanoseconds) Birth { get; init; }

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
        if (LibC.Status(LibC.WorkingDirectory, path, 0, TypeModeOwnerAndInode | BirthTime, status) != 0)
        {
            return null;
        }

        var fields = new ReadOnlySpan<byte>(status, SizeOfStatus);
        bool hasBirth = (BinaryPrimitives.ReadUInt32LittleEndian(fields) & BirthTime) != 0;
        long seconds = BinaryPrimitives.ReadInt64LittleEndian(fields[BirthOffset..]);
        uint nanoseconds = BinaryPrimitives.ReadUInt32LittleEndian(fields[(BirthOffset + sizeof(long))..]);
        return new(
            BinaryPrimitives.ReadUInt32LittleEndian(fields[UserOffset..]),
            BinaryPrimitives.ReadUInt32LittleEndian(fields[GroupOffset..]),
            BinaryPrimitives.ReadUInt16LittleEndian(fields[ModeOffset..]),
            BinaryPrimitives.ReadUInt64LittleEndian(fields[InodeOffset..]))
        {
            Device = BinaryPrimitives.ReadUInt64LittleEndian(fields[DeviceOffset..]),
            Birth = hasBirth ? (seconds, nanoseconds) : default,
        };
    }
}
