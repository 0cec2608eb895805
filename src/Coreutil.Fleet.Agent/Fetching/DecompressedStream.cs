using System.IO.Compression;
using Coreutil.Core.Files;
using SharpCompress.Compressors.BZip2;
using SharpCompress.Compressors.Xz;
using SharpMode = SharpCompress.Compressors.CompressionMode;

namespace Coreutil.Fleet.Fetching;

/// <summary>The content of a compressed file, which may consist of several streams, as parallel compressors write them.</summary>
/// <param name="compression">gz, xz, zst or bz2.</param>
internal sealed class DecompressedStream(Stream file, string compression) : ForwardStream
{
    private Stream? _decoder;

    public override int Read(Span<byte> buffer)
    {
        try
        {
            _decoder ??= OpenDecoder();
            int count = _decoder.Read(buffer);

            // These decoders stop after one stream. Zeros may follow it, as bsdtar writes them to a pipe.
            while (count == 0 && !buffer.IsEmpty && _decoder is XZStream or BZip2Stream && TrySkipPadding())
            {
                _decoder.Dispose();
                _decoder = OpenDecoder();
                count = _decoder.Read(buffer);
            }

            return count;
        }
        catch (Exception failure) when (failure is not IOException)
        {
            // The library reports bad input with many types, also with an index that is out of range.
            throw new InvalidDataException($"the file is not valid {compression}", failure);
        }
    }

    protected override void Dispose(bool disposing)
    {
        _decoder?.Dispose();
        base.Dispose(disposing);
    }

    private Stream OpenDecoder() => compression switch
    {
        _ when file.Length == 0 => throw new EndOfStreamException(),
        "gz" => new GZipStream(file, CompressionMode.Decompress, leaveOpen: true),
        "xz" => OpenXz(),
        "zst" => new ZstandardStream(file, CompressionMode.Decompress, leaveOpen: true),
        "bz2" => BZip2Stream.Create(file, SharpMode.Decompress, decompressConcatenated: false, leaveOpen: true),
        _ => throw new InvalidOperationException($"unknown compression {compression}"),
    };

    /// <summary>Refuses filters for machine code, because the library decodes them wrongly where one read ends.</summary>
    private XZStream OpenXz()
    {
        // The flags of the first block count the filters before LZMA2 ("The .xz File Format", 3.1.2).
        const int FlagsOffset = 13;
        const int FilterBits = 3;
        byte[] start = new byte[FlagsOffset + 1];
        file.ReadExactly(start);
        file.Position -= start.Length;
        return (start[FlagsOffset] & FilterBits) == 0 ? new XZStream(file) : throw new NotSupportedException("the file has a filter");
    }

    /// <summary>Returns false at the end of the file.</summary>
    private bool TrySkipPadding()
    {
        while (file.ReadByte() is >= 0 and int next)
        {
            if (next != 0)
            {
                file.Position--;
                return true;
            }
        }

        return false;
    }
}
