using System.Text;
using Coreutil.Confd.Settings;
using Coreutil.Confd.Templates;
using Coreutil.Core.Files;
using Coreutil.Core.Go;

namespace Coreutil.Confd.Resources;

/// <summary>Loads a resource's template, the partials that every template can call by their file name, and included files.</summary>
internal static class TemplateFile
{
    private const int Limit = 128 << 20;

    public static Template Parse(string path, IEnumerable<TemplateFunction> functions, Delimiters delimiters, ConfdSettings settings)
    {
        string directory = Path.GetFullPath(Path.Combine(settings.ConfigDirectory, "templates"));
        var files = new IncludedFiles(name => FindIncluded(directory, name), ComeFirst: settings.IsForkForm);
        try
        {
            var partials = Partials(settings.ConfigDirectory);
            return Template.Parse(Path.GetFileName(path), Read(path), functions, delimiters, partials, files, VersionOf(settings));
        }
        catch (TemplateException bad)
        {
            throw new ConfdException($"Unable to process template {path}, {bad.Message}", bad);
        }
    }

    public static GoVersion VersionOf(ConfdSettings settings) => settings.IsForkForm ? GoVersion.OfFork : GoVersion.OfUpstream;

    /// <summary>Returns the files in CONFDIR/partials, in order of their paths.</summary>
    public static IEnumerable<TemplateSource> Partials(string configDirectory)
    {
        string directory = Path.Combine(configDirectory, "partials");
        return !Directory.Exists(directory)
            ? []
            : Directory.EnumerateFiles(directory, "*", SearchOption.AllDirectories)
                .Where(path => !Path.GetFileName(path).StartsWith('.'))
                .Order(StringComparer.Ordinal)
                .Select(path => new TemplateSource(Path.GetRelativePath(directory, path), Read(path)));
    }

    private static TemplateSource? FindIncluded(string directory, string name)
    {
        string path = GoPath.Join(directory, name);
        if (!path.StartsWith(directory + "/", StringComparison.Ordinal))
        {
            throw new FunctionException(GoText.FromUtf16($"{GoQuote.Quote(name)} is not below {directory}, so it cannot be included"));
        }

        try
        {
            return File.Exists(path) || Permission.Hides(path) ? new TemplateSource(path[(directory.Length + 1)..], Read(path)) : null;
        }
        catch (ConfdException unreadable)
        {
            throw new FunctionException(GoText.FromUtf16(unreadable.Message), unreadable);
        }
    }

    private static byte[] Read(string path)
    {
        try
        {
            return AsUtf8(InputBytes.Read(path, Limit), path);
        }
        catch (InputTooLargeException large)
        {
            throw new ConfdException(large.Message, large);
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            throw new ConfdException($"open {path}: {unreadable.Reason()}", unreadable);
        }
    }

    /// <summary>Converts UTF-16, in which no action would be found. Other templates keep their bytes, which are the output.</summary>
    private static byte[] AsUtf8(byte[] bytes, string path)
    {
        if (TextFile.EncodingOf(bytes) is UTF8Encoding && !TextFile.LacksMark(bytes))
        {
            return bytes;
        }

        var file = TextFile.Decode(bytes, path);
        if (file.Warning is not { } damage)
        {
            return Encoding.UTF8.GetBytes(file.WithOwnLineEnds);
        }

        // The first bytes of a binary file can look like a mark, but hardly like both a mark and an ASCII character.
        return char.IsAscii(file.WithOwnLineEnds[0]) ? throw new ConfdException(damage) : bytes;
    }
}
