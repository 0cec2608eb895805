using System.Buffers.Binary;
using System.Security.Cryptography;
using Coreutil.Etcd.Server.Wal;

namespace Coreutil.Etcd.Server.Startup;

/// <summary>
/// The file of <c>etcdctl snapshot save</c>. That program takes any content whose length is a multiple of 512, followed by its SHA-256. Our
/// content is a snapshot file, zeros, and the number of these zeros.
/// </summary>
internal static class SavedSnapshot
{
    private const int Sector = 512;
    private const int CountSize = sizeof(ushort);

    public static void Write(Stream output, ISnapshot snapshot)
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        long length = 0;
        SnapshotFile.WriteParts(snapshot, WritePart);
        int zeros = (int)((Sector - ((length + CountSize) % Sector)) % Sector);
        byte[] padding = new byte[zeros + CountSize];
        BinaryPrimitives.WriteUInt16LittleEndian(padding.AsSpan(zeros), (ushort)zeros);
        WritePart(padding);
        output.Write(hash.GetHashAndReset());

        void WritePart(ReadOnlySpan<byte> part)
        {
            hash.AppendData(part);
            output.Write(part);
            length += part.Length;
        }
    }

    /// <summary>Cuts the file down to its snapshot, which has a checksum of its own.</summary>
    /// <exception cref="IOException">The file is incomplete.</exception>
    public static void Unwrap(FileStream file)
    {
        if (file.Length < Sector || file.Length % Sector != SHA256.HashSizeInBytes)
        {
            throw new IOException("the file is incomplete, or is not from 'etcdctl snapshot save'");
        }

        Span<byte> count = stackalloc byte[CountSize];
        long countAt = file.Seek(-(SHA256.HashSizeInBytes + CountSize), SeekOrigin.End);
        file.ReadExactly(count);
        file.SetLength(Math.Max(0, countAt - BinaryPrimitives.ReadUInt16LittleEndian(count)));
    }
}
