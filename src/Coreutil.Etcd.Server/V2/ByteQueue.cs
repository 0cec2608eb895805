namespace Coreutil.Etcd.Server.V2;

/// <summary>
/// A sequence of bytes that grows at its end and shrinks at its start. A position counts all bytes that were ever appended. The blocks are large and are used
/// again, so the garbage collector has no work with them.
/// </summary>
internal sealed class ByteQueue
{
    private const int BlockSize = 128 << 10;
    private readonly List<byte[]> _blocks = [];
    private byte[]? _spare;

    /// <summary>The position of the first block.</summary>
    private long _start;

    public long End { get; private set; }

    public void Append(ReadOnlySpan<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            if (End % BlockSize == 0)
            {
                _blocks.Add(_spare ?? GC.AllocateUninitializedArray<byte>(BlockSize));
                _spare = null;
            }

            var room = PartAt(End, bytes.Length);
            bytes[..room.Length].CopyTo(room);
            bytes = bytes[room.Length..];
            End += room.Length;
        }
    }

    public byte[] Copy(long from, int length)
    {
        byte[] bytes = new byte[length];
        for (int copied = 0; copied < bytes.Length;)
        {
            var part = PartAt(from + copied, bytes.Length - copied);
            part.CopyTo(bytes.AsSpan(copied));
            copied += part.Length;
        }

        return bytes;
    }

    public void DropBefore(long position)
    {
        for (; _start + BlockSize <= position; _start += BlockSize)
        {
            _spare = _blocks[0];
            _blocks.RemoveAt(0);
        }
    }

    private Span<byte> PartAt(long position, int maximum)
    {
        var (block, offset) = Math.DivRem(position - _start, BlockSize);
        return _blocks[(int)block].AsSpan((int)offset, Math.Min(maximum, BlockSize - (int)offset));
    }
}
