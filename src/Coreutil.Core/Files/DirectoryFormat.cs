using System.Globalization;

namespace Coreutil.Core.Files;

/// <summary>
/// The format of a state directory whose files have no numbers of their own. It is 1 unless the file <c>format</c> names another one. A
/// release writes that file before it changes the directory in a way that an earlier release would misread.
/// </summary>
public static class DirectoryFormat
{
    private const string Readable = "1";

    /// <summary>The reason why this release must leave the directory alone, or null.</summary>
    /// <exception cref="IOException">The file cannot be read.</exception>
    public static string? Refusal(string directory)
    {
        string file = Path.Combine(directory, "format");
        string format = File.Exists(file) ? File.ReadAllText(file).Trim() : Readable;
        if (format == Readable)
        {
            return null;
        }

        if (!int.TryParse(format, NumberStyles.None, CultureInfo.InvariantCulture, out int number) || number <= 1)
        {
            return $"{file} has no valid format number: restore the file from a backup, or remove it if coreutil did not write it";
        }

        return $"{file} names format {format}, this release reads {Readable}: use the release that wrote it; nothing was changed";
    }
}
