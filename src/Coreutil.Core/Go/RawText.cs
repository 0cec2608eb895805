using System.Buffers;
using System.Text;
using System.Text.Unicode;

namespace Coreutil.Core.Go;

/// <summary>
/// Converts any bytes to a string and back without a loss, because Go's strings can contain any bytes, such as a value of etcd or Latin-1
/// letters in a file. A byte that is no UTF-8 becomes the lone surrogate U+DC00 + byte, which no valid text has.
/// </summary>
public static class RawText
{
    private const int Escape = 0xDC00;

    public static string Decode(ReadOnlySpan<byte> bytes)
    {
        if (Utf8.IsValid(bytes))
        {
            return Encoding.UTF8.GetString(bytes);
        }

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

            // Go replaces each invalid byte, not each invalid sequence.
            text[length++] = (char)(Escape + bytes[read]);
            bytes = bytes[(read + 1)..];
        }
    }

    public static bool HasInvalidBytes(ReadOnlySpan<char> text) => IndexOfEscape(text) >= 0;

    public static byte[] Encode(string text)
    {
        if (!text.AsSpan().ContainsAnyInRange('\uD800', '\uDFFF'))
        {
            return Encoding.UTF8.GetBytes(text);
        }

        var bytes = new ArrayBufferWriter<byte>(text.Length + 8);
        var rest = text.AsSpan();
        while (!rest.IsEmpty)
        {
            int bad = IndexOfEscape(rest);
            var plain = bad < 0 ? rest : rest[..bad];
            int written = Encoding.UTF8.GetBytes(plain, bytes.GetSpan(Encoding.UTF8.GetMaxByteCount(plain.Length)));
            bytes.Advance(written);
            rest = rest[plain.Length..];
            if (!rest.IsEmpty)
            {
                bytes.GetSpan(1)[0] = (byte)(rest[0] - Escape);
                bytes.Advance(1);
                rest = rest[1..];
            }
        }

        return bytes.WrittenSpan.ToArray();
    }

    private static int IndexOfEscape(ReadOnlySpan<char> text)
    {
        for (int i = 0; i < text.Length; i++)
        {
            if (char.IsHighSurrogate(text[i]))
            {
                i++;
            }
            else if (char.IsLowSurrogate(text[i]))
            {
                return i;
            }
        }

        return -1;
    }
}
