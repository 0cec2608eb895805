using System.Collections.Immutable;
using System.Text.RegularExpressions;
using Coreutil.Core.Files;
using Coreutil.Units.Files;

namespace Coreutil.CloudInit;

/// <summary>Edits files with <c>NAME=value</c> lines, such as /etc/environment.</summary>
public static partial class VariableLines
{
    /// <summary>Returns the text of such a file. A missing file has no variables.</summary>
    public static string Read(string path) =>
        File.Exists(path) ? KeptBytes.DecodeFile(InputBytes.Read(path, TextFile.SettingsLimit), path) : "";

    /// <summary>Replaces the lines of the given names, adds missing ones, and keeps all others.</summary>
    public static string Set(string text, ImmutableSortedDictionary<string, string> values)
    {
        var lines = text.Split('\n').SelectMany(line => Update(line, values)).ToList();
        if (lines[^1].Length == 0)
        {
            lines.RemoveAt(lines.Count - 1);
        }

        var present = lines.Select(NameOf).ToHashSet();
        lines.AddRange(values.Where(pair => !present.Contains(pair.Key)).Select(pair => Format(pair.Key, pair.Value)));
        return string.Concat(lines.Select(line => line + "\n"));
    }

    /// <summary>Reads a variable as the unit manager does. An empty value counts as none.</summary>
    public static string? Get(string text, string name) =>
        EnvironmentText.ParseFile(text).LastOrDefault(variable => variable.Key == name).Value is { Length: > 0 } value ? value : null;

    /// <summary>Reads a variable as a shell does, which allows <c>export</c>, indentation and a comment after the value.</summary>
    public static string? GetAsShell(string text, string name)
    {
        var last = text.Split('\n').Select(line => Assignment().Match(line)).LastOrDefault(match => match.Groups["name"].Value == name);
        string? value = last?.Groups["value"].Value.Replace("\"", "", StringComparison.Ordinal).Replace("'", "", StringComparison.Ordinal);
        return string.IsNullOrWhiteSpace(value) ? null : value.Trim().TrimEnd(';');
    }

    /// <summary>A line stays if it gives a unit the new value. A comment moves above it, because systemd adds it to the value.</summary>
    private static string[] Update(string line, ImmutableSortedDictionary<string, string> values)
    {
        if (NameOf(line) is not { } name || !values.TryGetValue(name, out string? value))
        {
            return [line];
        }

        if (EnvironmentText.ParseFile(line).Any(assignment => assignment.Value == value))
        {
            return [line];
        }

        var comment = Assignment().Match(line).Groups["comment"];
        return comment.Success ? [comment.Value, Format(name, value)] : [Format(name, value)];
    }

    /// <summary>Writes quotes only where the value would change without them, because some readers of these files keep them.</summary>
    private static string Format(string name, string value)
    {
        string plain = $"{name}={value}";
        return (Get(plain, name) ?? "") == value ? plain : EnvironmentText.FormatLine(name, value)[..^1];
    }

    [GeneratedRegex("""^\s*(?:export\s+)?(?<name>\w+)=(?<value>(?>"[^"]*"|'[^']*'|(?!\s#).)*)\s?(?<comment>#.*)?""")]
    private static partial Regex Assignment();

    private static string? NameOf(string line) => line.IndexOf('=', StringComparison.Ordinal) is > 0 and var end ? line[..end] : null;
}
