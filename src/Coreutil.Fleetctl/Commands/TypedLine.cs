using System.CommandLine;
using System.CommandLine.Parsing;
using Coreutil.Core.CommandLine;

namespace Coreutil.Fleetctl.Commands;

internal enum NameKind
{
    None,
    Application,
    Machine,
    Secret,
    Unit,
}

/// <summary>A command line up to the cursor, as a shell gives it for completion.</summary>
internal sealed class TypedLine
{
    /// <summary>The options, and the placeholders of the usage lines, that take a name from the cluster.</summary>
    private static readonly Dictionary<string, NameKind> _kinds = new(StringComparer.Ordinal)
    {
        ["--app"] = NameKind.Application,
        ["--machine"] = NameKind.Machine,
        ["MACHINE"] = NameKind.Machine,
        ["MACHINE|UNIT"] = NameKind.Machine,
        ["NAME"] = NameKind.Secret,
        ["SECRET"] = NameKind.Secret,
        ["--unit"] = NameKind.Unit,
        ["--from"] = NameKind.Unit,
        ["UNIT"] = NameKind.Unit,
        ["UNIT|DATA"] = NameKind.Unit,
        ["NUMBER|UNIT"] = NameKind.Unit,
        ["SERVICE"] = NameKind.Unit,
        ["TEMPLATE"] = NameKind.Unit,
    };

    private readonly string[] _finished;

    public TypedLine(string line, Command root)
    {
        string[] words = [.. line.TrimStart().Split(' ').Skip(1).SelectMany(SplitOption)];
        _finished = [.. words.SkipLast(1).Where(word => word.Length > 0).Select(word => word.Trim('\'', '"'))];
        Beginning = words.LastOrDefault();
        Parsed = root.Parse(_finished, new() { ResponseFileTokenReplacer = null });
    }

    /// <summary>The finished words, which may name the cluster with <c>--tunnel</c> or <c>--endpoint</c>.</summary>
    public ParseResult Parsed { get; }

    /// <summary>What the user has typed of the word at the cursor. Null while that word is the program's name.</summary>
    public string? Beginning { get; }

    /// <summary>The value of <c>--app</c>, or null.</summary>
    public string? App => _finished.SkipWhile(word => word != "--app").ElementAtOrDefault(1);

    /// <summary>Returns what the word at the cursor names.</summary>
    public NameKind FindKind()
    {
        if (Beginning is null || Beginning.StartsWith('-'))
        {
            return NameKind.None;
        }

        return _kinds.GetValueOrDefault(FindOpenOption() ?? FindPlaceholder());
    }

    /// <summary>Makes two words of <c>--app=shop</c>.</summary>
    private static string[] SplitOption(string word) => word.StartsWith('-') ? word.Split('=', 2) : [word];

    /// <summary>Returns the name of the option that waits for its value, or null.</summary>
    private string? FindOpenOption()
    {
        string previous = _finished.LastOrDefault("");
        var options = Parsed.CommandResult.Command.Options.Concat(Parsed.RootCommandResult.Command.Options);
        return options.FirstOrDefault(option => !GoFlags.IsBoolean(option) && Listed.Names(option).Contains(previous))?.Name;
    }

    /// <summary>
    /// Returns the placeholder at the cursor. A command has one argument, whose name is its usage line: after one word,
    /// <c>UNIT [MACHINE]</c> gives <c>MACHINE</c>. Three dots repeat the last placeholder.
    /// </summary>
    private string FindPlaceholder()
    {
        // Of several forms, as in "UNIT | --lost [MACHINE...]", the one without an option counts.
        string[] forms = Parsed.CommandResult.Command.Arguments.FirstOrDefault()?.Name.Split(" | ") ?? [""];
        string usage = forms.First(form => !form.StartsWith('-'));
        string[] placeholders = [.. usage.Split(' ').Select(word => word.Trim('[', ']', '.'))];
        int given = Parsed.CommandResult.Children.OfType<ArgumentResult>().Sum(argument => argument.Tokens.Count);
        if (given < placeholders.Length)
        {
            return placeholders[given];
        }

        return usage.Contains("...", StringComparison.Ordinal) ? placeholders[^1] : "";
    }
}
