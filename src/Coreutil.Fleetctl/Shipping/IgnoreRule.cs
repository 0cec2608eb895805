using System.Text.RegularExpressions;
using Coreutil.Core.Files;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Shipping;

/// <summary>A line of a <c>.fleetignore</c>, with the meaning that it has in gitignore(5).</summary>
internal sealed partial class IgnoreRule
{
    public const string FileName = ".fleetignore";

    private const string AnyDepth = "**";
    private const int MaxBytes = 1 << 20;

    private readonly string _base;
    private readonly string[] _parts;
    private readonly bool _needsDirectory;
    private readonly bool _isAnchored;

    private IgnoreRule(string directory, string line)
    {
        _base = $"{directory.TrimEnd('/')}/";
        IsException = line.StartsWith('!');
        _needsDirectory = line.EndsWith('/');
        string pattern = line[(IsException ? 1 : 0)..].TrimEnd('/');
        _isAnchored = pattern.Contains('/', StringComparison.Ordinal);

        // Unlike in git, "./name" matches, because a rule that fails silently would ship a file.
        string[] parts = [.. pattern.Split('/').Where(part => part is not ("" or "."))];
        _parts = _isAnchored && parts is [.., AnyDepth] ? [.. parts, "*"] : parts;
    }

    /// <summary>The rule ships what an earlier one leaves out.</summary>
    public bool IsException { get; }

    public static IgnoreRule[] ReadIn(string directory)
    {
        string path = Path.Join(directory, FileName);
        string[] lines = File.Exists(path) ? TextFile.Read(path, MaxBytes).Lines : [];
        return [.. lines.Select(TrimEnd).Where(line => line is [not '#', ..]).Select(line => new IgnoreRule(directory, line))];
    }

    /// <summary>Reads the rules from the unit's directory down to the parent of a path. There are none for a path outside it.</summary>
    public static IgnoreRule[] ReadAbove(string path, string unitDirectory) =>
        path.StartsWith($"{unitDirectory.TrimEnd('/')}/", StringComparison.Ordinal) && Path.GetDirectoryName(path) is { } parent
            ? [.. ReadAbove(parent, unitDirectory), .. ReadIn(parent)]
            : [];

    /// <summary>Returns the pattern that matches only this path.</summary>
    public static string Escape(string path) => Special().Replace(path, @"\$0");

    /// <summary>Reads a <c>.dockerignore</c>, in which each pattern begins at the top of the context.</summary>
    public static IgnoreRule[] ReadForBuild(string path, string context) =>
    [
        .. from line in File.Exists(path) ? TextFile.Read(path, MaxBytes).Lines : []
           let pattern = line.Trim()
           where pattern is [not '#', ..]
           select ForBuild(pattern, context),
    ];

    public static IgnoreRule ForBuild(string pattern, string context) => new(context, pattern.Insert(pattern.StartsWith('!') ? 1 : 0, "/"));

    /// <summary>True if the rule matches the entry, and spells its name out.</summary>
    public bool Names(FileSystemInfo entry) =>
        _parts is [.., var last] && (last == entry.Name || last == Escape(entry.Name)) && Matches(entry, isDirectory: true);

    /// <summary>True if the rule matches the entry, or a directory around it.</summary>
    public bool Covers(FileSystemInfo? entry) =>
        entry is not null && (Matches(entry, isDirectory: true) || Covers(Directory.GetParent(entry.FullName)));

    public bool Matches(FileSystemInfo entry, bool isDirectory)
    {
        if ((_needsDirectory && !isDirectory) || !entry.FullName.StartsWith(_base, StringComparison.Ordinal))
        {
            return false;
        }

        return Matches(_isAnchored ? entry.FullName[_base.Length..].Split('/') : [entry.Name]);
    }

    [GeneratedRegex(@"[*?[\\]| \z")]
    private static partial Regex Special();

    private static string TrimEnd(string line) => line.EndsWith("\\ ", StringComparison.Ordinal) ? line : line.TrimEnd();

    /// <summary>After a mismatch only the last ** takes another name, so many of them cost no more than one.</summary>
    private bool Matches(string[] names)
    {
        (int Part, int Name)? retry = null;
        var (part, name) = (0, 0);
        while (name < names.Length)
        {
            if (part < _parts.Length - 1 && _parts[part] == AnyDepth)
            {
                part++;
                retry = (part, name + 1);
            }
            else if (part < _parts.Length && ShellPattern.IsMatch(_parts[part], names[name]))
            {
                (part, name) = (part + 1, name + 1);
            }
            else if (retry is { } next)
            {
                (part, name) = next;
                retry = (part, name + 1);
            }
            else
            {
                return false;
            }
        }

        return part == _parts.Length;
    }
}
