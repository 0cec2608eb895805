using System.Buffers;
using System.Text;
using System.Text.Encodings.Web;
using Coreutil.Core.Go;

namespace Coreutil.Etcd.Api;

/// <summary>
/// Escapes text like Go's encoding/json, because clients may compare answers byte by byte. Escapes such as <c>\u003c</c> are in lower case. U+2028 and U+2029
/// are escaped, and other text is not. A byte that was no UTF-8 becomes <c>\ufffd</c>. It is a lone surrogate here (<see cref="RawText"/>).
/// </summary>
public sealed class GoJsonEncoder : JavaScriptEncoder
{
    /// <summary>The ASCII characters that need no escape. A vector search skips them.</summary>
    private const string Plain = " !#$%'()*+,-./0123456789:;=?@ABCDEFGHIJKLMNOPQRSTUVWXYZ[]^_`abcdefghijklmnopqrstuvwxyz{|}~";

    private static readonly SearchValues<char> _plainCharacters = SearchValues.Create(Plain);
    private static readonly SearchValues<byte> _plainBytes = SearchValues.Create(Encoding.ASCII.GetBytes(Plain));

    public static GoJsonEncoder Instance { get; } = new();

    public override int MaxOutputCharactersPerInputCharacter => 6;

    public override bool WillEncode(int unicodeScalar) =>
        unicodeScalar is < 0x20 or '"' or '\\' or '<' or '>' or '&' or 0x2028 or 0x2029;

    public override int FindFirstCharacterToEncodeUtf8(ReadOnlySpan<byte> utf8Text) =>
        utf8Text.ContainsAnyExcept(_plainBytes) ? base.FindFirstCharacterToEncodeUtf8(utf8Text) : -1;

    /// <summary>Handles plain text, quotes and backslashes quickly, because many values are JSON themselves. The base class takes over at any other byte.</summary>
    public override OperationStatus EncodeUtf8(ReadOnlySpan<byte> utf8Source, Span<byte> utf8Destination, out int bytesConsumed, out int bytesWritten, bool isFinalBlock = true)
    {
        var (read, written) = (0, 0);
        for (; read < utf8Source.Length && written + 2 <= utf8Destination.Length; read++)
        {
            byte next = utf8Source[read];
            if (next is (byte)'"' or (byte)'\\')
            {
                utf8Destination[written++] = (byte)'\\';
            }
            else if (!char.IsAscii((char)next) || WillEncode(next))
            {
                break;
            }

            utf8Destination[written++] = next;
        }

        var status = base.EncodeUtf8(utf8Source[read..], utf8Destination[written..], out bytesConsumed, out bytesWritten, isFinalBlock);
        bytesConsumed += read;
        bytesWritten += written;
        return status;
    }

    public override unsafe int FindFirstCharacterToEncode(char* text, int textLength)
    {
        if (!new ReadOnlySpan<char>(text, textLength).ContainsAnyExcept(_plainCharacters))
        {
            return -1;
        }

        for (int i = 0; i < textLength; i++)
        {
            char c = text[i];
            if (char.IsHighSurrogate(c) && i + 1 < textLength && char.IsLowSurrogate(text[i + 1]))
            {
                i++;
            }
            else if (char.IsSurrogate(c) || WillEncode(c))
            {
                return i;
            }
        }

        return -1;
    }

    public override unsafe bool TryEncodeUnicodeScalar(int unicodeScalar, char* buffer, int bufferLength, out int numberOfCharactersWritten)
    {
        var output = new Span<char>(buffer, bufferLength);
        return unicodeScalar switch
        {
            '"' or '\\' => output.TryWrite($"\\{(char)unicodeScalar}", out numberOfCharactersWritten),
            '\n' => output.TryWrite($"\\n", out numberOfCharactersWritten),
            '\r' => output.TryWrite($"\\r", out numberOfCharactersWritten),
            '\t' => output.TryWrite($"\\t", out numberOfCharactersWritten),
            _ when unicodeScalar == Rune.ReplacementChar.Value || WillEncode(unicodeScalar) => output.TryWrite($"\\u{unicodeScalar:x4}", out numberOfCharactersWritten),
            _ => new Rune(unicodeScalar).TryEncodeToUtf16(output, out numberOfCharactersWritten),
        };
    }
}
