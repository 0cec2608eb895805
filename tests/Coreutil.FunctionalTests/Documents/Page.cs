using System.Collections.Immutable;
using System.Text.RegularExpressions;

namespace Coreutil.FunctionalTests.Documents;

/// <summary>Finds the commands in a Markdown page.</summary>
internal static partial class Page
{
    public static string Read(string path) => File.ReadAllText(Path.Combine(Published.Root, path));

    /// <summary>Returns each line inside a code block, with the language of the block and the heading above it.</summary>
    public static IEnumerable<(int Number, string Section, string Language, string Text)> CodeLines(string markdown)
    {
        string section = "";
        string? language = null;
        foreach (var (index, line) in markdown.Split('\n').Index())
        {
            if (line.TrimStart().StartsWith("```", StringComparison.Ordinal))
            {
                language = language is null ? line.TrimStart(' ', '`') : null;
            }
            else if (language is not null)
            {
                yield return (index + 1, section, language, line);
            }
            else if (line.StartsWith("## ", StringComparison.Ordinal))
            {
                section = line[3..];
            }
        }
    }

    public static ImmutableArray<Step> Steps(string markdown)
    {
        var steps = new List<Step>();
        foreach (var (number, section, _, text) in CodeLines(markdown).Where(line => line.Language == "console"))
        {
            if (Prompt().Match(text) is { Success: true, Groups: var parts })
            {
                steps.Add(new(number, section, parts[1].Success ? parts[1].Value : "root", parts[2].Value, parts[3].Value, ""));
                continue;
            }

            Assert.True(steps.Count > 0, $"line {number} has no prompt");
            var last = steps[^1];
            steps[^1] = IsUnfinished(last.Command) ? last with { Command = $"{last.Command}\n{text}" } : last with { Output = $"{last.Output}{text}\n" };
        }

        return [.. steps.Concat(SavedFiles(markdown, steps)).OrderBy(step => step.Line)];
    }

    /// <summary>Returns the page without the code blocks that its test saves as files.</summary>
    public static string WithoutSavedFiles(string markdown) => SavedFile().Replace(markdown, "");

    /// <summary>Returns a command for each code block that follows "Save … as `PATH`:".</summary>
    private static IEnumerable<Step> SavedFiles(string markdown, List<Step> typed)
    {
        var sections = CodeLines(markdown).ToDictionary(line => line.Number, line => line.Section);
        foreach (Match file in SavedFile().Matches(markdown))
        {
            var text = file.Groups["text"];
            int number = markdown.AsSpan(0, text.Index).Count('\n') + 1;
            string command = $"install -D -m 644 /dev/stdin {file.Groups["path"].Value} <<'EOF'\n{text.Value}EOF";
            var first = typed.Find(step => step.Section == sections[number]) ?? typed.FirstOrDefault();
            var (user, host) = first is { Host: "laptop" } ? (first.User, first.Host) : ("root", "n1");
            yield return new(number, sections[number], user, host, command, "");
        }
    }

    private static bool IsUnfinished(string command) =>
        command.EndsWith('\\') || (command.Contains("<<", StringComparison.Ordinal) && !command.EndsWith("\nEOF", StringComparison.Ordinal));

    [GeneratedRegex(@"^(?:(\w+)@)?([\w-]+)[#$] (.+)$")]
    private static partial Regex Prompt();

    [GeneratedRegex(@"\b[Ss]ave\s[^.`]*\bas\s`(?<path>[^`]+)`:\n\n```\w+\n(?<text>(?:.*\n)+?)```")]
    private static partial Regex SavedFile();
}
