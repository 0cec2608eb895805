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
    public const int SettingsLimit = 64 << 20;

    private TextFile(string text) => WithOwnLineEnds = text;

    /// <summary>The text with the line ends of the file, for a reader whose results depend on them.</summary>
    public string WithOwnLineEnds { get; }

    /// <summary>The text, in which each CRLF is a newline.</summary>
    public string Text => WithOwnLineEnds.Replace("\r\n", "\n", StringComparison.Ordinal);

    /// <summary>The lines without their ends.</summary>
    public string[] Lines => Text.Split('\n') is var lines && lines[^1].Length == 0 ? lines[..^1] : lines;

    /// <summary>Names the first line with bytes that are no character, which the text has as U+FFFD. Null if there is none.</summary>
    public string? Warning { get; private init; }

    /// <summary>The file is in UTF-16, and has half a character. No editor saves that, so the file was cut off or damaged.</summary>
    public bool IsDamaged { get; private init; }

    public TextFile Edit(Func<string, string> change) => new(change(WithOwnLineEnds)) { Warning = Warning, IsDamaged = IsDamaged };

    /// <inheritdoc cref="InputBytes.Read"/>
    public static TextFile Read(string path, int limit = SettingsLimit) => Decode(InputBytes.Read(path, limit), path);

    /// <param name="bytes">The whole file.</param>
    /// <param name="name">What a message calls the file.</param>
    public static TextFile Decode(ReadOnlySpan<byte> bytes, string name)
    {
        var (encoding, markLength) = Detect(bytes);
        var content = bytes[markLength..];
        string text = encoding.GetString(content);
        if (encoding is UTF8Encoding)
        {
            const string Advice = "this line is not UTF-8, so a character is lost: save the file as UTF-8";
            return new(text) { Warning = FindInvalidLine(content) is { } invalid ? $"{name}:{invalid}: {Advice}" : null };
        }

        int replaced = text.IndexOf('\uFFFD', StringComparison.Ordinal);
        if (replaced < 0 || content.SequenceEqual(encoding.GetBytes(text)))
        {
            return new(text);
        }

        int line = text.AsSpan(0, replaced).Count('\n') + 1;
        return new(text) { IsDamaged = true, Warning = $"{name}:{line}: this line is cut off or damaged UTF-16: copy the file again" };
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
