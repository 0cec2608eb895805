using System.Globalization;
using System.Text;
using DiffPlex;
using DiffPlex.Chunkers;

namespace Coreutil.Confd.Resources;

/// <summary>Creates the output of <c>diff -u</c> for two texts. DiffPlex finds the changes, but its own output has another form.</summary>
internal static class UnifiedDiff
{
    private enum Edit
    {
        Same,
        Remove,
        Add,
    }

    /// <summary>Returns the diff, or an empty text if the texts are equal.</summary>
    public static string Create(string oldName, string oldText, string newName, string newText, int contextLines = 3)
    {
        var edits = Edits(oldText, newText);
        if (edits.TrueForAll(edit => edit.Kind == Edit.Same))
        {
            return "";
        }

        var text = new StringBuilder().Append("--- ").Append(oldName).Append("\n+++ ").Append(newName).Append('\n');
        foreach (var (from, to) in Hunks(edits, contextLines))
        {
            AppendHunk(text, edits, from, to);
        }

        return text.ToString();
    }

    /// <summary>Shows the removed lines of a diff in red, and the added ones in green.</summary>
    public static string Color(string diff) => string.Join('\n', diff.Split('\n').Select(line => line switch
    {
        ['-', ..] => $"\e[31m{line}\e[0m",
        ['+', ..] => $"\e[32m{line}\e[0m",
        _ => line,
    }));

    /// <summary>Splits the text into lines. Each line includes its newline, so that a missing newline at the end of the text is a difference.</summary>
    private static string[] Lines(string text)
    {
        var lines = new List<string>();
        for (int at = 0; at < text.Length;)
        {
            int end = text.IndexOf('\n', at);
            end = end < 0 ? text.Length : end + 1;
            lines.Add(text[at..end]);
            at = end;
        }

        return [.. lines];
    }

    private static List<(Edit Kind, string Line)> Edits(string oldText, string newText)
    {
        var lineByLine = new CustomFunctionChunker(Lines);
        var diff = Differ.Instance.CreateDiffs(oldText, newText, ignoreWhiteSpace: false, ignoreCase: false, lineByLine);
        var edits = new List<(Edit Kind, string Line)>();
        int next = 0;
        foreach (var block in diff.DiffBlocks)
        {
            Add(Edit.Same, diff.PiecesOld, next, block.DeleteStartA - next);
            Add(Edit.Remove, diff.PiecesOld, block.DeleteStartA, block.DeleteCountA);
            Add(Edit.Add, diff.PiecesNew, block.InsertStartB, block.InsertCountB);
            next = block.DeleteStartA + block.DeleteCountA;
        }

        Add(Edit.Same, diff.PiecesOld, next, diff.PiecesOld.Count - next);
        return edits;

        void Add(Edit kind, IReadOnlyList<string> lines, int start, int count) =>
            edits.AddRange(lines.Skip(start).Take(count).Select(line => (kind, line)));
    }

    /// <summary>Returns the ranges of edits with their context. Adjacent ranges are merged.</summary>
    private static List<(int From, int To)> Hunks(List<(Edit Kind, string Line)> edits, int contextLines)
    {
        var hunks = new List<(int From, int To)>();
        for (int i = 0; i < edits.Count; i++)
        {
            if (edits[i].Kind == Edit.Same)
            {
                continue;
            }

            int from = Math.Max(0, i - contextLines);
            int to = i + 1 + Math.Min(edits.Count - i - 1, contextLines);
            if (hunks.Count > 0 && from <= hunks[^1].To)
            {
                hunks[^1] = (hunks[^1].From, to);
            }
            else
            {
                hunks.Add((from, to));
            }
        }

        return hunks;
    }

    private static void AppendHunk(StringBuilder text, List<(Edit Kind, string Line)> edits, int from, int to)
    {
        var hunk = edits[from..to];
        int oldStart = edits[..from].Count(edit => edit.Kind != Edit.Add);
        int newStart = edits[..from].Count(edit => edit.Kind != Edit.Remove);
        text.Append("@@ -").Append(Range(oldStart, hunk.Count(edit => edit.Kind != Edit.Add)))
            .Append(" +").Append(Range(newStart, hunk.Count(edit => edit.Kind != Edit.Remove))).Append(" @@\n");
        foreach (var (kind, line) in hunk)
        {
            text.Append(kind switch { Edit.Same => ' ', Edit.Remove => '-', _ => '+' }).Append(line);
            if (!line.EndsWith('\n'))
            {
                text.Append("\n\\ No newline at end of file\n");
            }
        }
    }

    /// <summary>Formats a range. An empty range is given by the line before it, any other range by its first line.</summary>
    private static string Range(int start, int count) => count == 1
        ? (start + 1).ToString(CultureInfo.InvariantCulture)
        : string.Create(CultureInfo.InvariantCulture, $"{(count == 0 ? start : start + 1)},{count}");
}
