using System.Formats.Tar;
using System.IO.Compression;
using System.Text;

namespace Coreutil.Tests.Fleet.Fetching;

internal static class Archives
{
    /// <summary>An entry is "directory/", "name -> symbolic target", "name => hard target", or a file that contains its position.</summary>
    public static byte[] Tar(params string[] entries) => Gzip(PlainTar([.. entries.Select(EntryOf)]));

    public static byte[] PlainTar(params TarEntry[] entries)
    {
        using var bytes = new MemoryStream();
        using (var writer = new TarWriter(bytes))
        {
            Array.ForEach(entries, writer.WriteEntry);
        }

        return bytes.ToArray();
    }

    public static PaxTarEntry FileOf(string name, byte[] content) =>
        new(TarEntryType.RegularFile, name) { DataStream = new MemoryStream(content) };

    public static byte[] Gzip(byte[] content)
    {
        using var bytes = new MemoryStream();
        using (var gzip = new GZipStream(bytes, CompressionLevel.Fastest))
        {
            gzip.Write(content);
        }

        return bytes.ToArray();
    }

    /// <summary>The modes are octal. The content is stored without compression.</summary>
    public static byte[] Zip((string Name, string Mode, string Content)[] entries, Encoding? names = null)
    {
        using var bytes = new MemoryStream();
        using (var zip = new ZipArchive(bytes, ZipArchiveMode.Create, leaveOpen: true, names))
        {
            foreach (var (name, mode, content) in entries)
            {
                var entry = zip.CreateEntry(name, CompressionLevel.NoCompression);
                entry.ExternalAttributes = Convert.ToInt32(mode, 8) << 16;
                using var stream = entry.Open();
                stream.Write(Encoding.UTF8.GetBytes(content));
            }
        }

        return bytes.ToArray();
    }

    private static TarEntry EntryOf(string entry, int position) => entry.Split(' ') switch
    {
        [string name, "->", string target] => new PaxTarEntry(TarEntryType.SymbolicLink, name) { LinkName = target },
        [string name, "=>", string target] => new PaxTarEntry(TarEntryType.HardLink, name) { LinkName = target },
        _ when entry.EndsWith('/') => new PaxTarEntry(TarEntryType.Directory, entry),
        _ => FileOf(entry, Encoding.UTF8.GetBytes($"{position}")),
    };
}
