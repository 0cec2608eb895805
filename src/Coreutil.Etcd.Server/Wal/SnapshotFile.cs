using System.Buffers.Binary;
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
    public const string Format = "2";
    private const string MagicWord = "coreutil snap ";
    private const string Magic = MagicWord + Format + "\n";
    private const int Buffer = 64 << 10;

    /// <summary>The file is synced at each multiple of this size. One large sync at its end would hold up the syncs of the log.</summary>
    private const int SyncStep = 2 << 20;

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

    /// <summary>Writes the content of a snapshot file.</summary>
    public static void Write(Stream output, ISnapshot snapshot) => WriteParts(snapshot, output.Write);

    /// <summary>The checksum with which the file of this snapshot would end.</summary>
    public static string ChecksumOf(ISnapshot snapshot) => WriteParts(snapshot, _ => { }).ToString("x8", CultureInfo.InvariantCulture);

    /// <summary>The newest undamaged snapshot. Damaged ones are renamed to <c>.broken</c> and skipped, as in upstream etcd.</summary>
    public static T? ReadNewest<T>(string directory, Func<LogPosition, Stream, T> parse)
        where T : class
    {
        foreach (string staged in Directory.EnumerateFiles(directory, "*" + Extension + StagedExtension))
        {
            File.Delete(staged);
        }

        foreach (string path in Files(directory))
        {
            if (Read(path, parse) is { } snapshot)
            {
                return snapshot;
            }

            File.Move(path, path + ".broken", overwrite: true);
        }

        return null;
    }

    /// <summary>The snapshot files, newest first.</summary>
    public static IEnumerable<string> Files(string directory) =>
        Directory.EnumerateFiles(directory, "*" + Extension).OrderDescending(StringComparer.Ordinal);

    /// <summary>Whether a copy of a snapshot's bytes is undamaged.</summary>
    public static bool IsWhole(ReadOnlySpan<byte> bytes) =>
        bytes.Length >= Magic.Length + sizeof(uint) && Crc32C.Compute(0, bytes[..^sizeof(uint)]) == BinaryPrimitives.ReadUInt32LittleEndian(bytes[^sizeof(uint)..]);

    /// <summary>
    /// Null if the file is damaged or is no snapshot. The file is read twice, so that the checksum is verified before the content is used.
    /// </summary>
    public static T? Read<T>(string path, Func<LogPosition, Stream, T> parse)
        where T : class
    {
        using var file = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.Read, Buffer);
        using var reader = new BinaryReader(file);
        if (file.Length < Magic.Length + sizeof(uint) || !IsWhole(file, reader))
        {
            return null;
        }

        file.Position = 0;
        string magic = Encoding.ASCII.GetString(reader.ReadBytes(Magic.Length));
        if (magic != Magic && magic.StartsWith(MagicWord, StringComparison.Ordinal))
        {
            throw new WalException($"{path} has snapshot format {magic[MagicWord.Length..].Trim()}, this release reads {Magic[MagicWord.Length..].Trim()}: use the release that wrote it");
        }

        return magic == Magic ? Parse(reader, parse) : null;
    }

    /// <summary>The position of an undamaged snapshot, or null. The content is not loaded into memory.</summary>
    public static LogPosition? PositionOf(string path)
    {
        using var file = new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.Read, Buffer);
        using var reader = new BinaryReader(file);
        if (file.Length < Magic.Length + sizeof(uint) || !IsWhole(file, reader))
        {
            return null;
        }

        file.Position = 0;
        return Encoding.ASCII.GetString(reader.ReadBytes(Magic.Length)) == Magic ? new LogPosition(reader.ReadUInt64(), reader.ReadUInt64()) : null;
    }

    /// <summary>Passes on the parts of a snapshot file. Returns the checksum, which is also the last part.</summary>
    private static uint WriteParts(ISnapshot snapshot, Action<ReadOnlySpan<byte>> write)
    {
        uint crc = 0;
        WriteChecked(Encoding.ASCII.GetBytes(Magic));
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

    private static T? Parse<T>(BinaryReader reader, Func<LogPosition, Stream, T> parse)
        where T : class
    {
        try
        {
            return parse(new LogPosition(reader.ReadUInt64(), reader.ReadUInt64()), reader.BaseStream);
        }
        catch (Exception malformed) when (malformed is InvalidDataException or EndOfStreamException or ArgumentException)
        {
            return null;
        }
    }

    private static bool IsWhole(FileStream file, BinaryReader reader)
    {
        byte[] buffer = new byte[Buffer];
        uint crc = 0;
        long left = file.Length - sizeof(uint);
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
