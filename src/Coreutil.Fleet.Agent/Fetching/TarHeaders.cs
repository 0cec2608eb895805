using System.Globalization;
using System.Text;

namespace Coreutil.Fleet.Fetching;

/// <param name="Type">Each kind of file is a <see cref="TarType.File"/>.</param>
internal sealed record TarHeader(TarType Type, TreeFile File, string LinkName);

/// <summary>
/// Reads the headers of the formats in tar(5). It skips the fields that fleet does not need. The runtime's reader parses them all, and so
/// refuses large user IDs and binary attributes, and it knows no sparse files.
/// </summary>
internal sealed class TarHeaders(Stream tar)
{
    public const int BlockBytes = 512;
    public const int MaxBytes = 1024 * 1024;

    private static readonly Range _name = ..100;
    private static readonly Range _mode = 100..108;
    private static readonly Range _size = 124..136;
    private static readonly Range _modified = 136..148;
    private static readonly Range _checksum = 148..156;
    private static readonly Index _type = 156;
    private static readonly Range _linkName = 157..257;
    private static readonly Range _magic = 257..263;
    private static readonly Range _prefix = 345..500;

    private readonly byte[] _block = new byte[BlockBytes];
    private int _padding;

    /// <summary>Reads an octal field, or GNU's binary form of a large number.</summary>
    public static long NumberOf(ReadOnlySpan<byte> field)
    {
        if (field[0] < 0x80)
        {
            return Convert.ToInt64($"0{TextOf(field.TrimStart("\0 "u8)).Trim()}", 8);
        }

        long number = field[0] == 0xFF ? -1 : field[0] - 0x80;
        foreach (byte digit in field[1..])
        {
            number = checked((number * 256) + digit);
        }

        return number;
    }

    public static long DecimalOf(string text) => long.Parse(text, NumberStyles.None, CultureInfo.InvariantCulture);

    /// <summary>Returns null at the end of the archive. The caller reads the content of a file before it asks again.</summary>
    public TarHeader? Next()
    {
        var records = new List<(string Key, string Value)>();
        while (TryReadBlock())
        {
            switch ((TarType)_block[_type])
            {
                case TarType.Records:
                    records.AddRange(RecordsOf(ReadData()));
                    break;
                case TarType.LongName:
                    records.Add(("path", TextOf(ReadData())));
                    break;
                case TarType.LongLinkName:
                    records.Add(("linkpath", TextOf(ReadData())));
                    break;
                default:
                    return ReadEntry(records.Where(pair => pair.Value.Length > 0).ToLookup(pair => pair.Key, pair => pair.Value));
            }
        }

        return null;
    }

    private static string TextOf(ReadOnlySpan<byte> field) =>
        Encoding.UTF8.GetString(field.IndexOf((byte)0) is >= 0 and int end ? field[..end] : field);

    private static int PaddingOf(long size) => (int)((BlockBytes - (size % BlockBytes)) % BlockBytes);

    /// <summary>A record of pax is "LENGTH KEY=VALUE\n". Only the length shows its end, because the value may have any byte.</summary>
    private static List<(string Key, string Value)> RecordsOf(ReadOnlySpan<byte> data)
    {
        var records = new List<(string Key, string Value)>();
        while (data is [not 0, ..])
        {
            int blank = data.IndexOf((byte)' ');
            int equals = data.IndexOf((byte)'=');
            long length = blank > 0 ? DecimalOf(TextOf(data[..blank])) : 0;
            if (equals < blank || length <= equals + 1 || length > data.Length)
            {
                throw new InvalidDataException("a record of a header has a wrong length");
            }

            var record = data[..(int)length];
            records.Add((TextOf(record[(blank + 1)..equals]), TextOf(record[(equals + 1)..^1])));
            data = data[record.Length..];
        }

        return records;
    }

    private bool TryReadBlock()
    {
        tar.ReadExactly(_block.AsSpan(0, _padding));
        _padding = 0;
        tar.ReadExactly(_block);
        if (!_block.AsSpan().ContainsAnyExcept((byte)0))
        {
            return false;
        }

        // The value does not matter, because the download has a checksum of its own. The field only tells a header from other data.
        if (NumberOf(_block.AsSpan(_checksum)) <= 0)
        {
            throw new InvalidDataException("a header has no checksum");
        }

        return true;
    }

    private byte[] ReadData()
    {
        long size = NumberOf(_block.AsSpan(_size));
        byte[] data = size is >= 0 and <= MaxBytes ? new byte[size] : throw new InvalidDataException("a header is too long");
        tar.ReadExactly(data);
        _padding = PaddingOf(size);
        return data;
    }

    private TarHeader ReadEntry(ILookup<string, string> records)
    {
        var type = (TarType)_block[_type];
        string name = records["GNU.sparse.name"].LastOrDefault() ?? records["path"].LastOrDefault() ?? ReadName();
        string linkName = records["linkpath"].LastOrDefault() ?? TextOf(_block.AsSpan(_linkName));
        long size = records["size"].LastOrDefault() is { } large ? DecimalOf(large) : NumberOf(_block.AsSpan(_size));
        bool isExecutable = ((UnixFileMode)NumberOf(_block.AsSpan(_mode)) & Disk.Executable) != 0;
        var file = new TreeFile(name, size, isExecutable, ReadTime(records["mtime"].LastOrDefault()));
        if (type is TarType.GlobalRecords or TarType.VolumeLabel or TarType.DirectoryList)
        {
            ReadData();
        }

        if (type is not (TarType.File or TarType.OldFile or TarType.ContiguousFile or TarType.SparseFile))
        {
            return new(type, file, linkName);
        }

        // Before ustar, only a slash marked a directory.
        if (size == 0 && name.EndsWith('/'))
        {
            return new(TarType.Directory, file, linkName);
        }

        _padding = PaddingOf(size);
        var whole = type == TarType.SparseFile ? SparseMaps.ReadGnu(file, _block, tar) : SparseMaps.ReadPax(file, records, tar);
        return new(TarType.File, whole, linkName);
    }

    private string ReadName()
    {
        string name = TextOf(_block.AsSpan(_name));
        bool isUstar = _block.AsSpan(_magic).SequenceEqual("ustar\0"u8);
        return isUstar && TextOf(_block.AsSpan(_prefix)) is { Length: > 0 } prefix ? $"{prefix}/{name}" : name;
    }

    private DateTimeOffset? ReadTime(string? exact)
    {
        if (!decimal.TryParse(exact, NumberStyles.Float, CultureInfo.InvariantCulture, out decimal seconds))
        {
            seconds = NumberOf(_block.AsSpan(_modified));
        }

        bool isDate = seconds > DateTimeOffset.MinValue.ToUnixTimeSeconds() && seconds < DateTimeOffset.MaxValue.ToUnixTimeSeconds();
        return isDate ? DateTimeOffset.UnixEpoch.AddTicks((long)(seconds * TimeSpan.TicksPerSecond)) : null;
    }
}
