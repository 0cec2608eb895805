using System.Globalization;
using System.Runtime.InteropServices;
using System.Text;
using Coreutil.Core.Go;
using Coreutil.Yaml;

namespace Coreutil.CloudInit;

/// <summary>Reads the list <c>write_files</c>.</summary>
internal static class WriteFilesReader
{
    /// <summary>Linux allows 255 bytes in a name, and the temporary file of a write adds 21 to it.</summary>
    public const int LongestName = 234;

    private const int LongestPath = 4095;
    private const int AllModeBits = 0xfff;

    /// <summary>0777 is missing, because its decimal form 511 is a sensible mode too.</summary>
    private static readonly string[] _usualModes =
        ["400", "440", "444", "500", "555", "600", "640", "644", "660", "664", "666", "700", "744", "750", "755", "775"];

    public static List<ConfigFile> Read(Section root)
    {
        var files = new List<ConfigFile>();
        var paths = new HashSet<string>(StringComparer.Ordinal);
        var directories = new HashSet<string>(StringComparer.Ordinal);
        var lines = new Dictionary<string, int>(StringComparer.Ordinal);
        foreach (var (file, packed, place) in root.ReadEach("write_files", ReadEntry))
        {
            string path = GoPath.Join("/", file.Path);
            if (Claim(path, paths, directories) is { } both)
            {
                root.Fail(place, $"{file.Path} cannot be written, because write_files has {both} as a file and as a directory");
                continue;
            }

            if (!lines.TryAdd(path, place.Line))
            {
                root.Advise(place, $"{file.Path} is in line {lines[path]} too, so this entry replaces that one: write the path once");
            }

            files.Add(packed is null ? file : file with { Content = ImmutableCollectionsMarshal.AsImmutableArray(packed.Unpack()) });
        }

        return files;
    }

    /// <summary>Adds a path and its directories to the sets. Returns a path that would have to be in both, or null.</summary>
    private static string? Claim(string path, HashSet<string> paths, HashSet<string> directories)
    {
        if (directories.Contains(path))
        {
            return path;
        }

        var added = new List<string>();
        string? parent = Path.GetDirectoryName(path);
        while (parent is not null && !directories.Contains(parent))
        {
            if (paths.Contains(parent))
            {
                return parent;
            }

            added.Add(parent);
            parent = Path.GetDirectoryName(parent);
        }

        directories.UnionWith(added);
        paths.Add(path);
        return null;
    }

    private static Entry? ReadEntry(Section section)
    {
        string path = section.Text("path");
        string owner = section.Text("owner");
        string permissions = section.Text("permissions");
        string encoding = section.Text("encoding");
        var content = section.Scalar("content");
        var file = new ConfigFile { Path = path, Owner = owner.Length > 0 ? FileOwner.Parse(owner) : null };
        if (encoding.Length == 0)
        {
            LostText.WarnOfMissingBar(section, content);
        }

        if (GuessOctal(permissions) is { } meant)
        {
            string message = $"permissions are octal, and {permissions} is the decimal form of 0{meant}: write \"0{meant}\"";
            section.Warn(section.Find("permissions") ?? section.Place, message);
        }

        // A file must not get the default in place of permissions that are written as a list or a map.
        if (permissions.Length > 0 || (section.Find("permissions") is not null && section.Scalar("permissions") is null))
        {
            if (permissions.Length is < 1 or > 5 || permissions.AsSpan().ContainsAnyExceptInRange('0', '7'))
            {
                return section.LeaveOut<Entry>($"permissions \"{permissions}\" are no octal number such as \"0644\"");
            }

            if (permissions.Length < 3)
            {
                section.Warn(section.Place, $"permissions \"{permissions}\" mean \"{permissions.PadLeft(4, '0')}\": write all four digits");
            }

            file = file with { Mode = (UnixFileMode)(Convert.ToInt32(permissions, 8) & AllModeBits) };
        }

        if (RefusePath(path) is { } refusal)
        {
            return section.LeaveOut<Entry>(refusal);
        }

        if (owner.Length > 0 && file.Owner is null)
        {
            return section.LeaveOut<Entry>($"\"{owner}\" is no owner: use {FileOwner.Forms}");
        }

        try
        {
            var (bytes, isPacked) = Decode(content, encoding);
            return isPacked
                ? new(file, section.Budget.AddPacked(bytes, section.Place.Line), section.Place)
                : new(file with { Content = ImmutableCollectionsMarshal.AsImmutableArray(bytes) }, Packed: null, section.Place);
        }
        catch (Exception undecodable) when (undecodable is FormatException or InvalidDataException)
        {
            return section.LeaveOut<Entry>($"the content of {path} cannot be decoded as \"{encoding}\": {undecodable.Message}");
        }
    }

    /// <summary>A program that converts YAML to JSON and back writes 0644 as 420.</summary>
    private static string? GuessOctal(string permissions) =>
        Array.Find(_usualModes, mode => Convert.ToInt32(mode, 8).ToString(CultureInfo.InvariantCulture) == permissions);

    private static string? RefusePath(string path)
    {
        if (path.Length == 0)
        {
            return "a file has no path";
        }

        if (Encoding.UTF8.GetByteCount(path) > LongestPath || path.Split('/').Any(name => Encoding.UTF8.GetByteCount(name) > LongestName))
        {
            return $"a path has at most {LongestPath} bytes, and {LongestName} in each of its names";
        }

        if (path.Contains('\0', StringComparison.Ordinal))
        {
            return "a path cannot have a zero byte";
        }

        return Path.GetFileName(path) is "" or "." or ".." ? $"{path} names a directory" : null;
    }

    private static (byte[] Bytes, bool IsPacked) Decode(YamlNode.Scalar? content, string encoding)
    {
        byte[]? binary = content is not null && Section.IsBinary(content) ? Convert.FromBase64String(content.Value) : null;
        string text = content?.Value ?? "";
        return encoding switch
        {
            "" => (binary ?? RawText.Encode(text), false),
            "b64" or "base64" => (FromBase64(), false),
            "gz" or "gzip" => (binary ?? Encoding.Latin1.GetBytes(text), true),
            "gz+base64" or "gzip+base64" or "gz+b64" or "gzip+b64" => (FromBase64(), true),
            _ => throw new FormatException("use base64, gzip or gzip+base64"),
        };

        byte[] FromBase64() => Convert.FromBase64String(binary is null ? text : Encoding.Latin1.GetString(binary));
    }

    /// <param name="Packed">The content, if it has not been unpacked yet.</param>
    private sealed record Entry(ConfigFile File, Gzip? Packed, YamlPlace Place);
}
