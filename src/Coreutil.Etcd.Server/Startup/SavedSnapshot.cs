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
    public const int Sector = 512;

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

    /// <summary>Returns the checksum at the end of the file, or null if it does not fit. The file is left at its beginning.</summary>
    public static byte[]? Verify(FileStream file)
    {
        if (file.Length < Sector || file.Length % Sector != SHA256.HashSizeInBytes)
        {
            return null;
        }

        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        byte[] buffer = new byte[64 << 10];
        for (long left = file.Length - SHA256.HashSizeInBytes; left > 0; left -= buffer.Length)
        {
            var part = buffer.AsSpan(0, (int)Math.Min(left, buffer.Length));
            file.ReadExactly(part);
            hash.AppendData(part);
        }

        byte[] stored = new byte[SHA256.HashSizeInBytes];
        file.ReadExactly(stored);
        file.Position = 0;
        return stored.AsSpan().SequenceEqual(hash.GetHashAndReset()) ? stored : null;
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
