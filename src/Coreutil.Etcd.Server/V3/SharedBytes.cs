using System.Runtime.InteropServices;
using Google.Protobuf;

namespace Coreutil.Etcd.Server.V3;

/// <summary>Converts between the bytes of messages and those of the store without a copy. Nobody changes these arrays.</summary>
internal static class SharedBytes
{
    public static ByteString ToByteString(this byte[] bytes) => UnsafeByteOperations.UnsafeWrap(bytes);

    public static byte[] ToBytes(this ByteString bytes) =>
        MemoryMarshal.TryGetArray(bytes.Memory, out var part) && part.Array?.Length == part.Count ? part.Array : bytes.ToByteArray();
}
