using System.IO.Compression;
using System.Text;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Fetching;

internal static class ZipUnpacker
{
    private const long MaxIndexBytes = TreeWriter.MaxEntries * 400L;

    // The file types of stat(2). A zip from Unix has the mode in the upper half of the external attributes.
    private const int TypeMask = 0xF000;
    private const int RegularType = 0x8000;
    private const int DirectoryType = 0x4000;
    private const int LinkType = 0xA000;

    private const string UpperHalfOfCodePage437 =
        "ÇüéâäàåçêëèïîìÄÅÉæÆôöòûùÿÖÜ¢£¥₧ƒ"
        + "áíóúñÑªº¿⌐¬½¼¡«»░▒▓│┤╡╢╖╕╣║╗╝╜╛┐"
        + "└┴┬├─┼╞╟╚╔╩╦╠═╬╧╨╤╥╙╘╒╓╫╪┘┌█▄▌▐▀"
        + "αßΓπΣσµτΦΘΩδ∞φε∩≡±≥≤⌠⌡÷≈°∙·√ⁿ²■\u00A0";

    public static void Unpack(FetchItem item, Stream file, TreeWriter tree)
    {
        using var metered = new MeteredStream(file, () => TreeWriter.TooManyEntries(item)) { Allowance = MaxIndexBytes };
        using var zip = new ZipArchive(metered, ZipArchiveMode.Read, leaveOpen: true);
        if (zip.Entries.Count > TreeWriter.MaxEntries)
        {
            throw TreeWriter.TooManyEntries(item);
        }

        tree.CheckRoom(item, zip.Entries.Sum(entry => entry.Length));
        metered.Allowance = long.MaxValue;

        // The whole archive tells, because git archive gives a mode only to programs and links.
        bool isFromWindows = zip.Entries.All(entry => ModeOf(entry) == 0);
        foreach (var (entry, name) in zip.Entries.Zip(NamesOf(zip, file)))
        {
            Add(item, entry, isFromWindows ? name.Replace('\\', '/') : name, isFromWindows, tree);
        }
    }

    /// <summary>macOS writes UTF-8 without saying so. Other bytes are from Windows, whose default for zip is code page 437.</summary>
    private static string[] NamesOf(ZipArchive zip, Stream file)
    {
        static bool IsUtf8(string name) => !name.Contains('\uFFFD', StringComparison.Ordinal);
        static char Decode(char code) => code is >= '\x80' and <= '\xFF' ? UpperHalfOfCodePage437[code - 0x80] : code;

        string[] names = [.. zip.Entries.Select(entry => entry.FullName)];
        if (names.All(IsUtf8))
        {
            return names;
        }

        using var raw = new ZipArchive(file, ZipArchiveMode.Read, leaveOpen: true, Encoding.Latin1);
        return [.. names.Zip(raw.Entries, (name, entry) => IsUtf8(name) ? name : string.Concat(entry.FullName.Select(Decode)))];
    }

    /// <summary>Windows uses the lowest bits there too, as for a pinned file. A mode has a type, or rights of the owner.</summary>
    private static int ModeOf(ZipArchiveEntry entry)
    {
        int upperHalf = entry.ExternalAttributes >>> 16;
        return upperHalf >= (int)UnixFileMode.UserWrite ? upperHalf : 0;
    }

    private static void Add(FetchItem item, ZipArchiveEntry entry, string name, bool isFromWindows, TreeWriter tree)
    {
        int mode = ModeOf(entry);
        int type = mode & TypeMask;
        if (entry.IsEncrypted)
        {
            throw TreeWriter.Refusal(item, $"the encrypted file {FetchException.Quote(name)}");
        }

        // The Finder keeps extended attributes there.
        if (name.StartsWith("__MACOSX/", StringComparison.Ordinal))
        {
            tree.Count(item);
        }
        else if (type == DirectoryType || name.EndsWith('/'))
        {
            tree.AddDirectory(item, name);
        }
        else if (type == LinkType)
        {
            tree.AddSymbolicLink(item, name, ReadTarget(entry));
        }
        else if (type is RegularType or 0)
        {
            // Windows has no execute bits, so any of its files may be the program.
            bool isExecutable = isFromWindows || ((UnixFileMode)mode & Disk.Executable) != 0;
            AddFile(item, entry, new TreeFile(name, entry.Length, isExecutable, entry.LastWriteTime), tree);
        }
        else
        {
            throw TreeWriter.Refusal(item, $"the device or special file {FetchException.Quote(name)}");
        }
    }

    private static string ReadTarget(ZipArchiveEntry entry)
    {
        // One byte more than the limit is enough for the tree to refuse it.
        byte[] target = new byte[Math.Min(entry.Length, TreeWriter.MaxPathBytes + 1)];
        using var content = entry.Open();
        content.ReadExactly(target);
        return Encoding.UTF8.GetString(target);
    }

    private static void AddFile(FetchItem item, ZipArchiveEntry entry, TreeFile file, TreeWriter tree)
    {
        using var content = entry.Open();
        tree.AddFile(item, file, content);

        // ZipArchive compares the CRC-32 when a read meets the end.
        content.ReadByte();
    }
}
