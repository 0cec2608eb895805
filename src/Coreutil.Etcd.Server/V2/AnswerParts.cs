using System.Text.Json;
using Coreutil.Etcd.Api;

namespace Coreutil.Etcd.Server.V2;

/// <summary>
/// Writes the JSON of an answer in parts, directly from the values of the store. A client that does not read then holds one part, and no
/// copy of the whole answer.
/// </summary>
internal abstract class AnswerParts : IDisposable
{
    private const int PartSize = 56 << 10;

    private readonly RentedBuffer _part = new();
    private LongValueWriter? _longValue;

    protected AnswerParts(string action) => Writer = EtcdJson.BeginEvent(_part, action);

    public bool IsComplete { get; private set; }

    protected Utf8JsonWriter Writer { get; }

    /// <summary>The result is valid until the next call.</summary>
    /// <param name="size">The part ends with the node or piece that reaches this size.</param>
    public ReadOnlyMemory<byte> NextPart(int size = PartSize)
    {
        while (_part.Length + Writer.BytesPending < size)
        {
            if (_longValue is { IsComplete: false })
            {
                _longValue.WritePiece();
            }
            else if (!WriteNext())
            {
                EtcdJson.EndEvent(Writer, _part);
                IsComplete = true;
                return _part.WrittenMemory;
            }
        }

        Writer.Flush();
        var part = _part.WrittenMemory;
        _part.Clear();
        return part;
    }

    public void Dispose() => _part.Dispose();

    /// <summary>Writes at most one node. False if all nodes were already written.</summary>
    protected abstract bool WriteNext();

    /// <summary>Writes a node without children. A long value is finished before the next call of <see cref="WriteNext"/>.</summary>
    protected void WriteLeaf(KeyNode node)
    {
        if (node.Content?.Length > LongValueWriter.PieceBytes)
        {
            _longValue = new LongValueWriter(Writer, node);
            return;
        }

        EtcdJson.BeginNode(Writer, node, hasChildren: false);
        EtcdJson.EndNode(Writer, node, hasChildren: false);
    }
}

/// <summary>An event with large values.</summary>
internal sealed class EventParts : AnswerParts
{
    private KeyNode? _previous;

    public EventParts(KeyEvent occurred)
        : base(occurred.Action)
    {
        _previous = occurred.PrevNode;
        WriteLeaf(occurred.Node);
    }

    /// <summary>A smaller event is written in one step.</summary>
    public static bool IsLarge(KeyEvent occurred) => occurred.ValueBytes > 16 << 10;

    protected override bool WriteNext()
    {
        if (_previous is null)
        {
            return false;
        }

        Writer.WritePropertyName("prevNode"u8);
        WriteLeaf(_previous);
        _previous = null;
        return true;
    }
}
