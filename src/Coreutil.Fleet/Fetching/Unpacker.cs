using System.Text;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Fetching;

/// <summary>Decides by its name what a download is. The first bytes cannot tell, because a .jar is a zip that must stay whole.</summary>
internal static class Unpacker
{
    /// <summary>The last part of the URL's path, or "download" if that is no name for a file.</summary>
    public static string NameOf(FetchItem item)
    {
        string name = Uri.UnescapeDataString(Path.GetFileName(item.Url.AbsolutePath));
        bool isUsable = name is not ("" or "." or "..")
            && !name.Any(character => character == '/' || char.IsControl(character))
            && Encoding.UTF8.GetByteCount(name) <= TreeWriter.MaxNameBytes;
        return isUsable ? name : "download";
    }

    public static void Unpack(FetchItem item, string download, TreeWriter tree)
    {
        string name = NameOf(item);
        bool EndsWith(string extension) => name.EndsWith(extension, StringComparison.OrdinalIgnoreCase);

        using var file = File.OpenRead(download);
        try
        {
            if (EndsWith(".tar.gz") || EndsWith(".tgz"))
            {
                TarUnpacker.Unpack(item, file, tree);
            }
            else if (EndsWith(".zip"))
            {
                ZipUnpacker.Unpack(item, file, tree);
            }
            else
            {
                tree.AddFile(item, new TreeFile(name, file.Length, IsExecutable: true), file);
            }
        }
        catch (Exception failure) when (IsDamage(failure))
        {
            const string Cause = "the archive is damaged, is not what its name says, or has an unusual compression";
            throw FetchException.Final(item, Cause, "Build it again with tar -czf or zip", failure);
        }
    }

    // The runtime's readers report bad input with all of these.
    private static bool IsDamage(Exception failure) => failure is InvalidDataException or EndOfStreamException or FormatException
        or OverflowException or ArgumentException or NotSupportedException or InvalidOperationException;
}
