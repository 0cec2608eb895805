using System.Collections.Immutable;

namespace Coreutil.CloudInit;

/// <summary>Edits files with <c>NAME=value</c> lines, such as /etc/environment.</summary>
public static class VariableLines
{
    /// <summary>Returns the text of such a file. A missing file has no variables.</summary>
    public static string Read(string path) => File.Exists(path) ? File.ReadAllText(path) : "";

    /// <summary>Replaces the lines of the given names, adds missing ones, and keeps all others.</summary>
    public static string Set(string text, ImmutableSortedDictionary<string, string> values)
    {
        var lines = text.Split('\n').Select(line => NameOf(line) is { } name && values.TryGetValue(name, out string? value) ? $"{name}={value}" : line).ToList();
        if (lines[^1].Length == 0)
        {
            lines.RemoveAt(lines.Count - 1);
        }

        var present = lines.Select(NameOf).ToHashSet();
        lines.AddRange(values.Where(pair => !present.Contains(pair.Key)).Select(pair => $"{pair.Key}={pair.Value}"));
        return string.Concat(lines.Select(line => line + "\n"));
    }

    public static string? Get(string text, string name) =>
        text.Split('\n').LastOrDefault(line => NameOf(line) == name)?[(name.Length + 1)..].Trim().Trim('"', '\'') is { Length: > 0 } value ? value : null;

    private static string? NameOf(string line) => line.IndexOf('=', StringComparison.Ordinal) is > 0 and var end ? line[..end] : null;
}
