using System.Text;

namespace Coreutil.Core.Files;

/// <summary>
/// A text file that a person has saved. All programs read such files here, so a byte order mark, UTF-16 with one, CRLF and a missing last
/// newline give the same text as a clean file. Scripts and other contents that must keep their bytes use <see cref="InputBytes"/>.
/// </summary>
public sealed class TextFile
{
    /// <summary>The limit of a file of settings, a password or a certificate.</summary>
    public const int SettingsLimit = 64 << 20;

    /// <summary>What is said of a text for which <see cref="LacksMark"/> is true.</summary>
    public const string MissingMark = "this is UTF-16 without a byte order mark: save it as UTF-8";

    /// <summary>What is said of a line with U+FFFD.</summary>
    public const string LostCharacter = "this line is not UTF-8 or is cut off, so a character is lost: save the file as UTF-8";

    /// <summary>The lowest character of a text.</summary>
    private const byte Tab = (byte)'\t';

    private TextFile(string text) => WithOwnLineEnds = text;

    /// <summary>The text with the line ends of the file, for a reader whose results depend on them.</summary>
    public string WithOwnLineEnds { get; }

    /// <summary>The text, in which each CRLF is a newline.</summary>
    public string Text => WithOwnLineEnds.Replace("\r\n", "\n", StringComparison.Ordinal);

    /// <summary>The lines without their ends.</summary>
    public string[] Lines => Text.Split('\n') is var lines && lines[^1].Length == 0 ? lines[..^1] : lines;

    /// <summary>Names the first line with U+FFFD, which stands for bytes that are no character, or a missing mark. Else null.</summary>
    public string? Warning { get; private init; }

    /// <summary>The file is in UTF-16, and lacks its mark or half of a character. So more than a letter can be wrong.</summary>
    public bool IsDamaged { get; private init; }

    public TextFile Edit(Func<string, string> change) => new(change(WithOwnLineEnds)) { Warning = Warning, IsDamaged = IsDamaged };

    /// <exception cref="InputTooLargeException">The file has more than <paramref name="limit"/> bytes.</exception>
    /// <exception cref="IOException">The file cannot be read, or is UTF-16 without a mark.</exception>
    public static TextFile Read(string path, int limit = SettingsLimit)
    {
        byte[] bytes = InputBytes.Read(path, limit);
        RefuseMissingMark(bytes, path);
        return Decode(bytes, path);
    }

    /// <summary>Accepts any bytes, so the caller must heed <see cref="IsDamaged"/>.</summary>
    /// <param name="bytes">The whole file.</param>
    /// <param name="name">What a message calls the file.</param>
    public static TextFile Decode(byte[] bytes, string name)
    {
        using var reader = new StreamReader(new MemoryStream(bytes));
        string text = reader.ReadToEnd();
        if (LacksMark(bytes))
        {
            return new(text) { IsDamaged = true, Warning = $"{name}: {MissingMark}" };
        }

        int lost = text.IndexOf('\uFFFD', StringComparison.Ordinal);
        if (lost < 0)
        {
            return new(text);
        }

        int line = text.AsSpan(0, lost).Count('\n') + 1;
        return new(text) { IsDamaged = reader.CurrentEncoding is not UTF8Encoding, Warning = $"{name}:{line}: {LostCharacter}" };
    }

    /// <summary>Returns the text of an input whose reader cannot show a warning, such as a secret.</summary>
    /// <exception cref="InvalidDataException">The input is damaged.</exception>
    public static string DecodeWhole(byte[] bytes, string name)
    {
        var file = Decode(bytes, name);
        return file.IsDamaged ? throw new InvalidDataException(file.Warning) : file.Text;
    }

    /// <summary>Returns the encoding that <see cref="Decode"/> would use, for a reader that keeps the bytes of UTF-8.</summary>
    public static Encoding EncodingOf(ReadOnlySpan<byte> start)
    {
        const int LongestMark = 4;
        using var reader = new StreamReader(new MemoryStream(start[..Math.Min(start.Length, LongestMark)].ToArray()));
        reader.Peek();
        return reader.CurrentEncoding;
    }

    /// <summary>True for UTF-16 without a byte order mark, which would pass for UTF-8 with a zero beside each letter.</summary>
    public static bool LacksMark(ReadOnlySpan<byte> start) => start is [>= Tab, 0, >= Tab, 0, ..] or [0, >= Tab, 0, >= Tab, ..];

    /// <exception cref="IOException">The bytes are UTF-16 without a mark.</exception>
    public static void RefuseMissingMark(ReadOnlySpan<byte> bytes, string name)
    {
        if (LacksMark(bytes))
        {
            throw new IOException($"{name}: {MissingMark}");
        }
    }
}
