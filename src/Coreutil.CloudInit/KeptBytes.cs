using System.Buffers;
using System.Text;
using System.Text.Unicode;
using Coreutil.Core.Files;

namespace Coreutil.CloudInit;

/// <summary>
/// Carries bytes that are no UTF-8, such as Latin-1 letters, through a string and back into a file. Each becomes a lone surrogate, which no
/// valid text has.
/// </summary>
internal static class KeptBytes
{
    private const int FirstSurrogate = 0xDC00;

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

        return Decode(bytes[markLength..]).Replace("\r\n", "\n", StringComparison.Ordinal);
    }

    public static bool AreIn(ReadOnlySpan<char> text)
    {
        while (text.IndexOfAnyInRange('\uDC80', '\uDCFF') is >= 0 and var index)
        {
            if (index == 0 || !char.IsHighSurrogate(text[index - 1]))
            {
                return true;
            }

            text = text[(index + 1)..];
        }

        return false;
    }

    public static string Decode(ReadOnlySpan<byte> bytes)
    {
        char[] text = new char[bytes.Length];
        int length = 0;
        while (true)
        {
            var status = Utf8.ToUtf16(bytes, text.AsSpan(length), out int read, out int written, replaceInvalidSequences: false);
            length += written;
            if (status == OperationStatus.Done)
            {
                return new string(text, 0, length);
            }

            text[length++] = (char)(FirstSurrogate + bytes[read]);
            bytes = bytes[(read + 1)..];
        }
    }

    public static byte[] Encode(ReadOnlySpan<char> text)
    {
        // The count has three bytes for each lone surrogate, so it is enough.
        byte[] bytes = new byte[Encoding.UTF8.GetByteCount(text)];
        int length = 0;
        while (true)
        {
            var status = Utf8.FromUtf16(text, bytes.AsSpan(length), out int read, out int written, replaceInvalidSequences: false);
            length += written;
            if (status == OperationStatus.Done)
            {
                return length == bytes.Length ? bytes : bytes[..length];
            }

            bytes[length++] = (byte)(text[read] - FirstSurrogate);
            text = text[(read + 1)..];
        }
    }
}
