using System.Buffers.Binary;
using Coreutil.Etcd.Server.V2;
using Coreutil.Raft;

namespace Coreutil.Tests.Raft.Simulation;

internal enum RegisterAction : byte
{
    Read,
    Write,
    CompareAndSwap,
}

/// <summary>An operation on one register. All values are unique, so a read shows which write it saw.</summary>
/// <param name="Seen">The value of the register before the operation, or null if the client did not learn it.</param>
internal sealed record RegisterOperation(long Id, RegisterAction Action, int Key, long Value, long Expected, long? Seen)
{
    private const int Size = 34;

    public byte[] Encode()
    {
        byte[] payload = new byte[Size];
        BinaryPrimitives.WriteInt64LittleEndian(payload, Id);
        payload[8] = (byte)Action;
        payload[9] = (byte)Key;
        BinaryPrimitives.WriteInt64LittleEndian(payload.AsSpan(10), Value);
        BinaryPrimitives.WriteInt64LittleEndian(payload.AsSpan(18), Expected);
        return payload;
    }

    public static RegisterOperation Decode(ReadOnlySpan<byte> payload) => new(
        BinaryPrimitives.ReadInt64LittleEndian(payload),
        (RegisterAction)payload[8],
        payload[9],
        BinaryPrimitives.ReadInt64LittleEndian(payload[10..]),
        BinaryPrimitives.ReadInt64LittleEndian(payload[18..]),
        null);

    /// <summary>The behaviour of a single register, for the linearizability checker.</summary>
    public static (bool IsPossible, long Next) Step(long state, RegisterOperation operation) => (
        operation.Seen is null || operation.Seen == state || operation.Action == RegisterAction.Write,
        operation.Action switch
        {
            RegisterAction.Read => state,
            RegisterAction.Write => operation.Value,
            _ => state == operation.Expected ? operation.Value : state,
        });

    public override string ToString() => Action switch
    {
        RegisterAction.Read => $"#{Id} read k{Key}",
        RegisterAction.Write => $"#{Id} k{Key}={Value}",
        _ => $"#{Id} k{Key}={Value} if {Expected}",
    };
}

/// <summary>The state of a state machine, as contained in a snapshot.</summary>
internal sealed record RegisterSnapshot(SnapshotMetadata Metadata, StoreView View, ulong Hash)
{
    public static RegisterSnapshot Empty { get; } = new(SnapshotMetadata.Empty, StoreRegisters.Empty, 0);
}

/// <summary>The replicated state machine: a few registers, and a hash of all applied entries that reveals every difference.</summary>
internal sealed class RegisterMap(RegisterSnapshot start)
{
    public const int Keys = 4;
    private readonly StoreRegisters _registers = new(start.View);

    public ulong Hash { get; private set; } = start.Hash;

    public ulong AppliedIndex { get; private set; } = start.Metadata.Index;

    public long Read(RegisterOperation operation) => _registers.Read(operation);

    /// <summary>Applies an entry. Returns the operation with the value that it saw, or null if the entry is no command.</summary>
    public RegisterOperation? Apply(Entry entry)
    {
        AppliedIndex = entry.Index;
        Hash = HashAfter(Hash, entry);
        if (entry.Kind != EntryKind.Command)
        {
            return null;
        }

        var operation = RegisterOperation.Decode(entry.Payload.Span);
        long before = Read(operation);
        _registers.Write(operation);
        return operation with { Seen = before };
    }

    public RegisterSnapshot Snapshot(SnapshotMetadata metadata) => new(metadata, _registers.View, Hash);

    private static ulong HashAfter(ulong hash, Entry entry)
    {
        hash = (hash ^ entry.Index ^ (entry.Term << 32) ^ ((ulong)entry.Kind << 60)) * 0x9E37_79B9_7F4A_7C15;
        hash ^= hash >> 29;
        foreach (byte part in entry.Payload.Span)
        {
            hash = (hash ^ part) * 0x100_0000_01B3;
        }

        return hash;
    }
}
