using System.Formats.Tar;
using System.IO.Compression;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Fetching;

internal static class TarUnpacker
{
    private const int MaxHeaderBytes = 1024 * 1024;
    private const int MaxPaddingBytes = 16 * 1024 * 1024;

    public static void Unpack(FetchItem item, Stream file, TreeWriter tree)
    {
        using var gzip = new GZipStream(file, CompressionMode.Decompress, leaveOpen: true);
        using var tar = new MeteredStream(gzip, () => new InvalidDataException("a header or the padding is too long"));
        using var reader = new TarReader(tar, leaveOpen: true);
        tar.Allowance = MaxHeaderBytes;
        while (reader.GetNextEntry() is { } entry)
        {
            tar.Allowance = long.MaxValue;
            Add(item, entry, tree);
            tar.Allowance = MaxHeaderBytes;
        }

        // gzip compares its checksum at the end. The reader also stops at a header without a checksum, so only zeros may follow.
        tar.Allowance = MaxPaddingBytes;
        byte[] rest = new byte[16 * 1024];
        while (tar.Read(rest) is > 0 and int count)
        {
            if (rest.AsSpan(0, count).ContainsAnyExcept((byte)0))
            {
                throw new InvalidDataException("data follows the end of the archive");
            }
        }
    }

    private static void Add(FetchItem item, TarEntry entry, TreeWriter tree)
    {
        // The reader would return the map of the holes as a part of the content.
        if (entry is PaxTarEntry pax && pax.ExtendedAttributes.Keys.Any(key => key.StartsWith("GNU.sparse.", StringComparison.Ordinal)))
        {
            throw TreeWriter.Refusal(item, "a sparse file");
        }

        switch (entry.EntryType)
        {
            case TarEntryType.GlobalExtendedAttributes:
                tree.Count(item);
                break;
            case TarEntryType.Directory or TarEntryType.DirectoryList:
                tree.AddDirectory(item, entry.Name);
                break;
            case TarEntryType.RegularFile or TarEntryType.V7RegularFile or TarEntryType.ContiguousFile:
                var file = new TreeFile(entry.Name, entry.Length, (entry.Mode & Disk.Executable) != 0, entry.ModificationTime);
                tree.AddFile(item, file, entry.DataStream ?? Stream.Null);
                break;
            case TarEntryType.SymbolicLink:
                tree.AddSymbolicLink(item, entry.Name, entry.LinkName);
                break;
            case TarEntryType.HardLink:
                tree.AddHardLink(item, entry.Name, entry.LinkName);
                break;
            default:
                throw TreeWriter.Refusal(item, $"the device or special file {FetchException.Quote(entry.Name)}");
        }
    }
}
