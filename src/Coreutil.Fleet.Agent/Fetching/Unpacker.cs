using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Fetching;

/// <summary>Puts a download into a tree as its format says.</summary>
internal static class Unpacker
{
    public static void Unpack(FetchItem item, string download, TreeWriter tree)
    {
        string format = item.Format ?? item.FormatByName;
        using var file = File.OpenRead(download);
        try
        {
            if (item.Subdirectory is not null)
            {
                tree.AddDirectory(item, ".");
            }

            Unpack(item, format, file, tree);
        }
        catch (Exception failure) when (IsDamage(failure))
        {
            string cause = $"the archive is damaged, does not have the format {format}, or has an unusual compression";
            throw FetchException.Final(item, cause, "Name its format with format=, or build it again with tar -czf or zip", failure);
        }
    }

    private static void Unpack(FetchItem item, string format, FileStream file, TreeWriter tree)
    {
        switch (format.Split('.'))
        {
            case ["file"]:
                tree.AddProgram(item, item.FileName, file);
                break;
            case ["zip"]:
                ZipUnpacker.Unpack(item, file, tree);
                break;
            case ["tar"]:
                TarUnpacker.Unpack(item, file, tree);
                break;
            case ["tar", var compression]:
                using (var tar = new DecompressedStream(file, compression))
                {
                    TarUnpacker.Unpack(item, tar, tree);
                }

                break;
            default:
                using (var content = new DecompressedStream(file, format))
                {
                    tree.AddProgram(item, WithoutEnding(item.FileName, $".{format}"), content);
                }

                break;
        }
    }

    private static string WithoutEnding(string name, string ending) =>
        name.TrimStart('.').EndsWith(ending, StringComparison.OrdinalIgnoreCase) ? name[..^ending.Length] : name;

    // The readers report bad input with all of these.
    private static bool IsDamage(Exception failure) => failure is InvalidDataException or EndOfStreamException or FormatException
        or OverflowException or ArgumentException or NotSupportedException or InvalidOperationException;
}
