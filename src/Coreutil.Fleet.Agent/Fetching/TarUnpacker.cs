using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Fetching;

internal static class TarUnpacker
{
    private const int MaxPaddingBytes = 16 * 1024 * 1024;

    public static void Unpack(FetchItem item, Stream file, TreeWriter tree)
    {
        using var tar = new MeteredStream(file, () => new InvalidDataException("a header or the padding is too long"));
        var headers = new TarHeaders(tar);
        tar.Allowance = TarHeaders.MaxBytes;
        while (headers.Next() is { } header)
        {
            tar.Allowance = long.MaxValue;
            Add(item, header, tar, tree);
            tar.Allowance = TarHeaders.MaxBytes;
        }

        // A decompressor compares its checksum at the end. Only zeros may follow, because a second archive would get lost.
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

    private static void Add(FetchItem item, TarHeader header, Stream content, TreeWriter tree)
    {
        string name = header.File.Name;
        switch (header.Type)
        {
            case TarType.GlobalRecords or TarType.VolumeLabel:
                tree.Count(item);
                break;
            case TarType.Directory or TarType.DirectoryList:
                tree.AddDirectory(item, name);
                break;
            case TarType.File when item.IsUpload && header.File.Modified == DateTimeOffset.UnixEpoch:
                // fleetctl packs no times. With one time for all versions, a web server would call a changed file "not modified".
                tree.AddFile(item, header.File with { Modified = null }, content);
                break;
            case TarType.File:
                tree.AddFile(item, header.File, content);
                break;
            case TarType.SymbolicLink:
                tree.AddSymbolicLink(item, name, header.LinkName);
                break;
            case TarType.HardLink:
                tree.AddHardLink(item, name, header.LinkName);
                break;
            default:
                throw TreeWriter.Refusal(item, $"the device or special file {FetchException.Quote(name)}");
        }
    }
}
