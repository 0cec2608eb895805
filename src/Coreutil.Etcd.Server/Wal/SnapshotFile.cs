using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Globalization;
using System.Text;
using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Wal;

/// <summary>The two syncs that make a new file durable: first its content, then its name.</summary>
internal sealed record DiskSync(Action<FileStream> File, Action<string> Directory)
{
    public static DiskSync Real { get; } = new(file => file.Flush(flushToDisk: true), WalDirectory.SyncDirectory);
}

/// <summary>Writes and reads snapshot files. Each contains the whole store at one position of the log. README.md describes the format.</summary>
internal static class SnapshotFile
{
    public const string Extension = ".snap";
    private const string StagedExtension = ".tmp";
    private const string MagicWord = "coreutil snap ";
    private const int Buffer = 64 << 10;

    /// <summary>The file is synced at each multiple of this size. One large sync at its end would hold up the syncs of the log.</summary>
    private const int SyncStep = 2 << 20;

    /// <summary>The snapshot formats that this release reads.</summary>
    public static FormatRange Formats { get; } = new(2, 3);

    public static string NameOf(LogPosition position) =>
        string.Create(CultureInfo.InvariantCulture, $"{position.Term:x16}-{position.Index:x16}{Extension}");

    /// <summary>The index in a name that <see cref="NameOf"/> made.</summary>
    public static ulong IndexOf(string path) =>
        ulong.TryParse(Path.GetFileNameWithoutExtension(path).Split('-')[^1], NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out ulong index) ? index : 0;

    public static void Write(string directory, ISnapshot snapshot) => Write(directory, snapshot, DiskSync.Real);

    public static void Write(string directory, ISnapshot snapshot, DiskSync sync)
    {
        string path = Path.Combine(directory, NameOf(snapshot.Position));
        string staged = path + StagedExtension;
        try
        {
            using (var file = new FileStream(staged, FileMode.Create, FileAccess.Write, FileShare.Read, Buffer))
            {
                WriteParts(snapshot, part =>
                {
                    file.Write(part);
                    if (file.Position % SyncStep < part.Length)
                    {
                        sync.File(file);
                    }
                });
                sync.File(file);
            }

            File.Move(staged, path, overwrite: true);
        }
        finally
        {
            // After a failure, for example on a full disk, remove the incomplete file to free its space.
            File.Delete(staged);
        }

        sync.Directory(directory);
    }

    /// <summary>The checksum with which the file of this snapshot would end.</summary>
    public static string ChecksumOf(ISnapshot snapshot) => WriteParts(snapshot, _ => { }).ToString("x8", CultureInfo.InvariantCulture);

    /// <summary>The newest undamaged snapshot, and the damaged files that are newer. Nothing is changed.</summary>
    public static (T? Snapshot, ImmutableArray<string> Damaged) ReadNewest<T>(string directory, Func<LogPosition, Stream, T> parse)
        where T : class
    {
        ImmutableArray<string> damaged = [];
        foreach (string path in Files(directory))
        {
            if (Read(path, parse) is { } snapshot)
            {
                return (snapshot, damaged);
            }

            damaged = damaged.Add(path);
        }

        return (null, damaged);
    }

    /// <summary>Deletes unfinished snapshots. Damaged ones are renamed to <c>.broken</c>, as in upstream etcd.</summary>
    public static void CleanUp(string directory, ImmutableArray<string> damaged)
    {
        foreach (string staged in Directory.EnumerateFiles(directory, "*" + Extension + StagedExtension))
        {
            File.Delete(staged);
        }

        foreach (string path in damaged)
        {
            File.Move(path, path + ".broken", overwrite: true);
        }
    }

    /// <summary>The snapshot files, newest first.</summary>
    public static IEnumerable<string> Files(string directory) =>
        Directory.EnumerateFiles(directory, "*" + Extension).OrderDescending(StringComparer.Ordinal);

    /// <summary>
    /// Null if the file is damaged or is no snapshot. The file is read twice, so that the checksum is verified before the content is used.
    /// </summary>
    /// <exception cref="WalException">The snapshot has a format that this release does not read.</exception>
    public static T? Read<T>(string path, Func<LogPosition, Stream, T> parse)
        where T : class
    {
        using var file = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.Read, Buffer);
        try
        {
            return ReadPosition(file) is { } position ? parse(position, file) : null;
        }
        catch (Exception malformed) when (malformed is InvalidDataException or EndOfStreamException or ArgumentException)
        {
            return null;
        }
    }

    /// <summary>The position of an undamaged snapshot, or null. The content is not loaded into memory.</summary>
    /// <exception cref="WalException">The snapshot has a format that this release does not read.</exception>
    public static LogPosition? PositionOf(string path)
    {
        using var file = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.Read, Buffer);
        return ReadPosition(file);
    }

    /// <summary>Passes on the parts of a snapshot file. Returns the checksum, which is also the last part.</summary>
    public static uint WriteParts(ISnapshot snapshot, Action<ReadOnlySpan<byte>> write)
    {
        uint crc = 0;
        WriteChecked(MagicOf(snapshot.Format));
        Span<byte> position = stackalloc byte[2 * sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(position, snapshot.Position.Term);
        BinaryPrimitives.WriteUInt64LittleEndian(position[sizeof(ulong)..], snapshot.Position.Index);
        WriteChecked(position);
        snapshot.WriteContent(WriteChecked);
        Span<byte> end = stackalloc byte[sizeof(uint)];
        BinaryPrimitives.WriteUInt32LittleEndian(end, crc);
        write(end);
        return crc;

        void WriteChecked(ReadOnlySpan<byte> part)
        {
            crc = Crc32C.Compute(crc, part);
            write(part);
        }
    }

    /// <summary>Reads the first line and the position of a file that another checksum has verified. Null if it is no snapshot.</summary>
    /// <exception cref="WalException">The snapshot has a format that this release does not read.</exception>
    public static LogPosition? ReadHead(FileStream file)
    {
        using var reader = new BinaryReader(file, Encoding.ASCII, leaveOpen: true);
        if (FormatIn(Encoding.ASCII.GetString(reader.ReadBytes(MagicOf(Formats.Newest).Length))) is not { } format)
        {
            return null;
        }

        return Formats.Contains(format)
            ? new LogPosition(reader.ReadUInt64(), reader.ReadUInt64())
            : throw Formats.Refusal(file.Name, "snapshot", format);
    }

    /// <summary>Verifies the file, and leaves it at the start of the content. Null if it is damaged.</summary>
    private static LogPosition? ReadPosition(FileStream file)
    {
        int magicLength = MagicOf(Formats.Newest).Length;
        if (file.Length < magicLength + sizeof(uint))
        {
            return null;
        }

        using var reader = new BinaryReader(file, Encoding.ASCII, leaveOpen: true);
        byte[] magic = reader.ReadBytes(magicLength);
        if (FormatIn(Encoding.ASCII.GetString(magic)) is not { } format)
        {
            return null;
        }

        if (Formats.Contains(format))
        {
            bool isWhole = magic.SequenceEqual(MagicOf(format)) && IsWhole(file, reader, format);
            file.Position = magicLength;
            return isWhole ? new LogPosition(reader.ReadUInt64(), reader.ReadUInt64()) : null;
        }

        // A newer format may have another checksum. But if the checksum fits a known format, damage has changed the number.
        bool isDamaged = Enumerable.Range(Formats.Oldest, Formats.Newest - Formats.Oldest + 1).Any(known => IsWhole(file, reader, known));
        return isDamaged ? null : throw Formats.Refusal(file.Name, "snapshot", format);
    }

    private static byte[] MagicOf(int format) => Encoding.ASCII.GetBytes($"{MagicWord}{format}\n");

    private static int? FormatIn(string magic)
    {
        bool hasWord = magic.StartsWith(MagicWord, StringComparison.Ordinal);
        return hasWord && int.TryParse(magic.AsSpan(MagicWord.Length), CultureInfo.InvariantCulture, out int format) ? format : null;
    }

    /// <summary>Whether the checksum fits the first line of this format and the bytes after the file's own.</summary>
    private static bool IsWhole(FileStream file, BinaryReader reader, int format)
    {
        byte[] buffer = new byte[Buffer];
        uint crc = Crc32C.Compute(0, MagicOf(format));
        file.Position = MagicOf(format).Length;
        long left = file.Length - file.Position - sizeof(uint);
        while (left > 0)
        {
            int count = file.Read(buffer, 0, (int)Math.Min(left, buffer.Length));
            if (count == 0)
            {
                return false;
            }

            crc = Crc32C.Compute(crc, buffer.AsSpan(0, count));
            left -= count;
        }

        return reader.ReadUInt32() == crc;
    }
}
