using System.Text;
using Coreutil.Core.Files;
using Coreutil.Core.Go;

namespace Coreutil.CloudInit;

/// <summary>Reads a file whose bytes must come back unchanged, also those that are no UTF-8 (<see cref="RawText"/>).</summary>
internal static class KeptBytes
{
    /// <summary>Returns the text of <see cref="TextFile"/> with such bytes kept.</summary>
    /// <exception cref="IOException">The file is UTF-16 without a mark.</exception>
    public static string DecodeFile(ReadOnlySpan<byte> bytes, string name)
    {
        TextFile.RefuseMissingMark(bytes, name);
        int markLength = bytes.StartsWith(Encoding.UTF8.Preamble) ? Encoding.UTF8.Preamble.Length : 0;
        if (TextFile.EncodingOf(bytes) is not UTF8Encoding)
        {
            return TextFile.Decode(bytes.ToArray(), name).Text;
        }

        return RawText.Decode(bytes[markLength..]).Replace("\r\n", "\n", StringComparison.Ordinal);
    }
}
