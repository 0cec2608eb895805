using System.Text.Json;
using Coreutil.Core.Go;

namespace Coreutil.Etcd.Api;

/// <summary>Writes a node with a long value piece by piece. The result equals that of <see cref="EtcdJson"/>.</summary>
public sealed class LongValueWriter
{
    /// <summary>The JSON of a piece has at most six times this size.</summary>
    public const int PieceBytes = 4 << 10;

    private const int LongestCharacter = 4;

    private readonly Utf8JsonWriter _writer;
    private readonly KeyNode _node;
    private readonly ByteText _value;
    private readonly bool _isUtf8;
    private int _written;

    /// <summary>Writes the node up to its value.</summary>
    public LongValueWriter(Utf8JsonWriter writer, KeyNode node)
    {
        (_writer, _node, _value) = (writer, node, node.Content.GetValueOrDefault());
        _isUtf8 = System.Text.Unicode.Utf8.IsValid(_value.Span);
        EtcdJson.WriteBeforeValue(writer, node);
        writer.WritePropertyName("value"u8);
    }

    public bool IsComplete => _written == _value.Length;

    /// <summary>The last piece also ends the node.</summary>
    public void WritePiece()
    {
        var rest = _value.Span[_written..];
        var piece = rest[..PieceLength(rest)];
        _written += piece.Length;
        if (_isUtf8)
        {
            _writer.WriteStringValueSegment(piece, IsComplete);
        }
        else
        {
            _writer.WriteStringValueSegment(RawText.Decode(piece), IsComplete);
        }

        if (IsComplete)
        {
            EtcdJson.WriteAfterValue(_writer, _node, hasChildren: false);
            EtcdJson.EndNode(_writer, _node, hasChildren: false);
        }
    }

    /// <summary>A piece does not end inside a character, because both halves would count as invalid bytes.</summary>
    private static int PieceLength(ReadOnlySpan<byte> rest)
    {
        if (rest.Length <= PieceBytes)
        {
            return rest.Length;
        }

        for (int length = PieceBytes; length > PieceBytes - LongestCharacter; length--)
        {
            bool continuesCharacter = rest[length] is >= 0x80 and < 0xC0;
            if (!continuesCharacter)
            {
                return length;
            }
        }

        return PieceBytes;
    }
}
