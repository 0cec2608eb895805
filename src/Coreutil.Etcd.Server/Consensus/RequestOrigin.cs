using System.Buffers.Binary;

namespace Coreutil.Etcd.Server.Consensus;

/// <summary>The member that proposed an entry, and the id of its request that waits for the outcome.</summary>
internal readonly record struct RequestOrigin(ulong Member, ulong Id)
{
    public const int Size = 2 * sizeof(ulong);

    public void WriteTo(Span<byte> output)
    {
        BinaryPrimitives.WriteUInt64LittleEndian(output, Member);
        BinaryPrimitives.WriteUInt64LittleEndian(output[sizeof(ulong)..], Id);
    }

    public static RequestOrigin Read(ReadOnlySpan<byte> input) =>
        new(BinaryPrimitives.ReadUInt64LittleEndian(input), BinaryPrimitives.ReadUInt64LittleEndian(input[sizeof(ulong)..]));
}
