using System.Text;
using Coreutil.Core.Terminals;

namespace Coreutil.Core.CommandLine;

/// <summary>Lays out a help for people: paragraphs, and lists of names with their descriptions.</summary>
public sealed class HelpPage(Terminal? terminal)
{
    private const int LeastDescription = 34;
    private const int WidestLabel = 32;
    private const int IndentBelowLabel = 6;
    private readonly Terminal _terminal = terminal ?? new(int.MaxValue, HasColour: false);
    private readonly List<string> _parts = [];

    public void AddText(string text) => _parts.Add(_terminal.Wrap(text) + "\n");

    /// <summary>Adds a list, unless it is empty. A description begins below its label if there is too little room beside it.</summary>
    public void AddList(string heading, IEnumerable<(string Label, string Description)> entries)
    {
        var rows = entries.Select(entry => (Label: $"  {entry.Label}  ", entry.Description)).ToArray();
        int limit = Math.Min(WidestLabel, _terminal.Columns - LeastDescription);
        int indent = rows.Select(row => row.Label.Length).Where(length => length <= limit).DefaultIfEmpty(IndentBelowLabel).Max();
        string nextLine = "\n" + new string(' ', indent);
        var text = new StringBuilder();
        foreach (var (label, description) in rows)
        {
            text.Append(label.Length <= indent ? label.PadRight(indent) : label.TrimEnd() + nextLine)
                .AppendJoin(nextLine, TextWidth.Break(description, _terminal.Columns - indent)).Append('\n');
        }

        if (rows.Length > 0)
        {
            _parts.Add($"{_terminal.Bold(heading + ":")}\n{text}");
        }
    }

    /// <summary>A broken line ends with a backslash, so that a user can still copy it.</summary>
    public void AddExamples(string[] lines)
    {
        var examples = lines.Select(line => string.Join(" \\\n    ", TextWidth.Break(line, _terminal.Columns - @"     \".Length)));
        _parts.AddRange(lines.Length == 0 ? [] : [$"{_terminal.Bold("Examples:")}\n  {string.Join("\n  ", examples)}\n"]);
    }

    public override string ToString() => string.Join('\n', _parts);
}
