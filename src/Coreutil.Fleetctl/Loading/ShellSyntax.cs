using System.Text.RegularExpressions;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Loading;

/// <summary>Finds the words of a command that only a shell understands. The program gets them as arguments (systemd.service(5)).</summary>
internal static partial class ShellSyntax
{
    /// <summary>Returns a note about the first such word of a setting, or null. Text in quotes is meant as it is.</summary>
    public static string? FindNote(UnitOption option)
    {
        bool isCommand = KnownSettings.HasSection(option.Section) && KnownSettings.IsCommand(option.Name);
        if (!isCommand && option is not { Section: ContainerSection.Stored, Name: "Exec" })
        {
            return null;
        }

        // From systemd 258 on, the prefix | gives the line to a shell.
        if (ShellPrefix().IsMatch(option.Value) || UnitWords.Split(option.Value) is not { } words)
        {
            return null;
        }

        foreach (var (index, word) in words.Index())
        {
            string bare = UnquotedStart().Match(option.Value, word.Start).Value;
            if (Describe(bare, isLast: index == words.Length - 1) is { } note)
            {
                return $"{option.Name}= passes {word.Text} to the program as it is, because {note}";
            }
        }

        return null;
    }

    /// <summary>True if a command needs this word in quotes, to show that it is meant as it is.</summary>
    public static bool IsIn(string word) => Describe(word, isLast: false) is not null;

    /// <param name="bare">A word as it is written, up to its first quote or backslash.</param>
    private static string? Describe(string bare, bool isLast)
    {
        if (bare.StartsWith('#'))
        {
            return "a comment needs its own line: move it there, or put the word in quotes";
        }

        if (bare.AsSpan().ContainsAny("“‘„"))
        {
            return "curly quotes join no words: write straight ones";
        }

        // A semicolon alone is systemd's own, and divides two commands.
        bool endsCommand = !isLast && bare is [_, .., ';'];
        if (endsCommand || OfShell().IsMatch(bare))
        {
            return "no shell reads the line: use /bin/sh -c '...', or put the word in quotes";
        }

        // Programs such as java, find and rsync expand a pattern themselves, and a shell would break their command.
        return bare.StartsWith('/') && bare.Contains('*', StringComparison.Ordinal)
            ? "no shell expands it: put the word in quotes if the program takes patterns, and use /bin/sh -c '...' only if it does not"
            : null;
    }

    [GeneratedRegex(@"\A[-@:+!]*\|")]
    private static partial Regex ShellPrefix();

    [GeneratedRegex(@"\G[^ \t""'\\]*")]
    private static partial Regex UnquotedStart();

    /// <summary>A word such as <c>&lt;image&gt;</c> is a placeholder, and no redirection.</summary>
    [GeneratedRegex(
        """
        \A[0-9&]?>  |  \A[0-9]?<[^>]*\z    # redirections
        | \A[|&]  |  &&  |  &\z            # pipes, lists and the background
        | \$\(  |  `                       # the output of a command
        | \A~/                             # the home directory
        """,
        RegexOptions.IgnorePatternWhitespace)]
    private static partial Regex OfShell();
}
