using System.Text;

namespace Coreutil.Tests.Shared;

/// <summary>Writes a clean text in the ways in which editors and shells save it.</summary>
internal static class SavedText
{
    private static readonly (string Name, Encoding Encoding)[] _encodings =
    [
        ("UTF-8", new UTF8Encoding(encoderShouldEmitUTF8Identifier: false)),
        ("UTF-8 with a mark", new UTF8Encoding(encoderShouldEmitUTF8Identifier: true)),
        ("UTF-16LE", new UnicodeEncoding(bigEndian: false, byteOrderMark: true)),
        ("UTF-16BE", new UnicodeEncoding(bigEndian: true, byteOrderMark: true)),
    ];

    /// <param name="clean">Lines that each end with a newline.</param>
    public static IEnumerable<(string Name, byte[] Bytes)> VariantsOf(string clean) =>
        from encoding in _encodings
        from lineEnd in (string[])["\n", "\r\n"]
        from hasLastEnd in (bool[])[true, false]
        let text = (hasLastEnd ? clean : clean[..^1]).Replace("\n", lineEnd, StringComparison.Ordinal)
        let name = $"{encoding.Name}, {(lineEnd == "\n" ? "LF" : "CRLF")}{(hasLastEnd ? "" : ", no last newline")}"
        select (name, (byte[])[.. encoding.Encoding.GetPreamble(), .. encoding.Encoding.GetBytes(text)]);
}
