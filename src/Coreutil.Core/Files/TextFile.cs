using System.Buffers;
using System.Text;
using System.Text.Unicode;

namespace Coreutil.Core.Files;

/// <summary>
/// A text file that a person has saved. All programs read such files here, so a byte order mark, UTF-16, CRLF and a missing last newline
/// give the same text as a clean file. Scripts and other contents that must keep their bytes use <see cref="InputBytes"/>.
/// </summary>
public sealed class TextFile
{
    /// <summary>The limit of a file of settings, a password or a certificate.</summary>
    public const int SettingsLimit = 4 << 20;

    private readonly string _name;
    private readonly int? _invalidLine;

    private TextFile(string name, string text, int? invalidLine) => (_name, WithOwnLineEnds, _invalidLine) = (name, text, invalidLine);

    /// <summary>The text with the line ends of the file, for a reader whose results depend on them.</summary>
    public string WithOwnLineEnds { get; }

    /// <summary>The text, in which each CRLF is a newline.</summary>
    public string Text => WithOwnLineEnds.Replace("\r\n", "\n", StringComparison.Ordinal);

    /// <summary>The lines without their ends.</summary>
    public string[] Lines => Text.Split('\n') is var lines && lines[^1].Length == 0 ? lines[..^1] : lines;

    /// <summary>Names the first line with bytes that are no UTF-8, which the text has as U+FFFD. Null if there is none.</summary>
    public string? Warning => _invalidLine is { } line
        ? $"{_name}:{line}: this line is not UTF-8, so a character is lost: save the file as UTF-8"
        : null;

    /// <inheritdoc cref="InputBytes.Read"/>
    public static TextFile Read(string path, int limit = SettingsLimit) => Decode(InputBytes.Read(path, limit), path);

    /// <param name="bytes">The whole file.</param>
    /// <param name="name">What a message calls the file.</param>
    public static TextFile Decode(ReadOnlySpan<byte> bytes, string name)
    {
        var (encoding, markLength) = Detect(bytes);
        var content = bytes[markLength..];
        return new(name, encoding.GetString(content), encoding is UTF8Encoding ? FindInvalidLine(content) : null);
    }

    /// <summary>Returns the encoding that the first four bytes show, and the length of its byte order mark.</summary>
    public static (Encoding Encoding, int MarkLength) Detect(ReadOnlySpan<byte> start) => start switch
    {
        [0xEF, 0xBB, 0xBF, ..] => (Encoding.UTF8, 3),
        [0xFF, 0xFE, 0, 0, ..] => (Encoding.UTF32, 4),
        [0, 0, 0xFE, 0xFF, ..] => (new UTF32Encoding(bigEndian: true, byteOrderMark: true), 4),
        [0xFF, 0xFE, ..] => (Encoding.Unicode, 2),
        [0xFE, 0xFF, ..] => (Encoding.BigEndianUnicode, 2),

        // Without a mark, UTF-16 shows in the zero bytes of its first two characters, because all our formats begin with ASCII.
        [> 0, 0, > 0, 0, ..] => (Encoding.Unicode, 0),
        [0, > 0, 0, > 0, ..] => (Encoding.BigEndianUnicode, 0),
        _ => (Encoding.UTF8, 0),
    };

    private static int? FindInvalidLine(ReadOnlySpan<byte> bytes)
    {
        if (Utf8.IsValid(bytes))
        {
            return null;
        }

        int valid = 0;
        while (Rune.DecodeFromUtf8(bytes[valid..], out _, out int length) == OperationStatus.Done)
        {
            valid += length;
        }

        return bytes[..valid].Count((byte)'\n') + 1;
    }
}
