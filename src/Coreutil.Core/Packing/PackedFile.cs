using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;

namespace Coreutil.Core.Packing;

/// <summary>Tells how to unpack a backup that a command cannot read. Calling it damaged would send the user to an older one.</summary>
public static class PackedFile
{
    /// <summary>Returns null unless the path is a readable file in one of the formats of <see cref="PackedFormat"/>.</summary>
    /// <param name="path">What the command has refused.</param>
    /// <param name="holdsDirectory">The command reads a directory, so a compressed file has a tar archive inside.</param>
    public static string? Explain(string path, bool holdsDirectory = false)
    {
        if (FormatOf(path) is not { } format)
        {
            return null;
        }

        string word = ShellWord.QuoteIfNeeded(path.StartsWith('-') ? $"./{path}" : path);
        bool hasTar = holdsDirectory || path.EndsWith($".tar.{format.Ending}", StringComparison.Ordinal)
            || path.EndsWith($".t{format.Ending}", StringComparison.Ordinal);
        string command = $"{format.Program} -dc <{word} >unpacked";
        if (format == PackedFormat.Zip)
        {
            command = $"unzip {word}";
        }
        else if (format == PackedFormat.Tar || hasTar)
        {
            command = $"tar -xf {word}";
        }

        return $"{path} is {Describe(format)}: unpack it with '{command}', and name the result";
    }

    /// <summary>Returns the words that follow "is".</summary>
    public static string Describe(PackedFormat format) =>
        format == PackedFormat.Tar ? "an archive of tar" : $"compressed with {format.Program}";

    private static PackedFormat? FormatOf(string path)
    {
        if (FileKinds.Of(path) != FileKind.Regular)
        {
            return null;
        }

        try
        {
            using var file = File.OpenHandle(path);
            Span<byte> head = stackalloc byte[PackedFormat.HeadLength];
            return PackedFormat.Of(head[..RandomAccess.Read(file, head, fileOffset: 0)]);
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            // The caller reports its own failure.
            return null;
        }
    }
}
