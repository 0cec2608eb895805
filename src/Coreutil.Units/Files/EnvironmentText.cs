using System.Text;

namespace Coreutil.Units.Files;

/// <summary>Parses Environment= values and environment files (systemd.exec(5)).</summary>
public static class EnvironmentText
{
    /// <summary>
    /// Parses the <c>NAME=value</c> words of an Environment= line. Words without a valid name are left out. <paramref name="expand"/> replaces the specifiers
    /// of each word. It returns null if a specifier is unknown, and the word is then left out too.
    /// </summary>
    public static IEnumerable<KeyValuePair<string, string>> ParseAssignments(string value, Func<string, string?> expand) =>
        (UnitWords.Split(value) ?? []).Select(word => expand(word.Text) is { } text ? ParseAssignment(text) : null).OfType<KeyValuePair<string, string>>();

    /// <summary>Parses the assignments of an environment file, in order. Those without a valid name are left out. Nothing is expanded.</summary>
    /// <param name="text">The file.</param>
    /// <param name="remark">Gets each line that is ignored or misleading, with a reason that shows no secret value.</param>
    /// <param name="remarksOnBackslash">The values may be passwords, in which an unquoted backslash is hardly meant to vanish.</param>
    /// <param name="note">Gets each line whose value counts as it is written, although its author may expect something else.</param>
    /// <param name="notesRepeats">A name that the file sets again gets a note too. A machine's files often do that on purpose.</param>
    public static IEnumerable<KeyValuePair<string, string>> ParseFile(
        string text,
        Action<int, string>? remark = null,
        bool remarksOnBackslash = false,
        Action<int, string>? note = null,
        bool notesRepeats = false)
    {
        var reader = new EnvironmentFileReader(text, remark, remarksOnBackslash);
        var notes = note is null ? null : new VariableNotes(note, notesRepeats);
        while (reader.TryRead(out var assignment))
        {
            if (IsName(assignment.Key))
            {
                notes?.Check(reader.Line, assignment.Key, reader.WrittenValue);
                yield return assignment;
            }
            else if (assignment.Key.Split([' ', '\t'], StringSplitOptions.RemoveEmptyEntries) is [var command, var name] && IsName(name)
                && command is "export" or "set" or "declare" or "readonly")
            {
                reader.Remark($"{name} is not set, because no shell reads this file: remove \"{command}\"");
            }
            else
            {
                reader.Remark("the line is ignored: a name has only letters, digits and _, and begins with no digit");
            }
        }

        reader.RemarkOnRest();
    }

    /// <summary>Writes an assignment of an environment file, with its line end.</summary>
    public static string FormatLine(string name, string value)
    {
        // The quotes after a CR keep it apart from a LF, because unitd takes that pair for one line end.
        string escaped = string.Concat(value.Select(letter => letter switch
        {
            '"' or '\\' or '`' or '$' => $"\\{letter}",
            '\r' => "\r\"\"",
            _ => $"{letter}",
        }));
        return $"{name}=\"{escaped}\"\n";
    }

    /// <summary>True for a valid variable name: letters, digits and underscores, not starting with a digit.</summary>
    public static bool IsName(ReadOnlySpan<char> name) =>
        !name.IsEmpty && !char.IsAsciiDigit(name[0]) && !name.ContainsAnyExcept("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_");

    /// <summary>Parses one <c>NAME=value</c> word. Returns null if it is invalid.</summary>
    public static KeyValuePair<string, string>? ParseAssignment(string word)
    {
        int equals = word.IndexOf('=', StringComparison.Ordinal);
        return equals > 0 && IsName(word.AsSpan(0, equals)) ? new(word[..equals], word[(equals + 1)..]) : null;
    }
}

/// <summary>
/// Reads an environment file like systemd 252. Comments start with # or ;, and a backslash at their end continues them. Quoted parts at the start of a value
/// may span several lines. Quotes in the middle of an unquoted value are kept.
/// </summary>
internal sealed class EnvironmentFileReader(string text, Action<int, string>? remark, bool remarksOnBackslash)
{
    private const int MostRemarks = 100;

    private int _position;
    private int _remarks;

    // Where the present assignment or comment begins.
    private int _start;
    private int _valueStart;

    /// <summary>The line in which the present assignment begins.</summary>
    public int Line { get; private set; } = 1;

    /// <summary>The value of the present assignment, with its quotes and backslashes.</summary>
    public ReadOnlySpan<char> WrittenValue => text.AsSpan(_valueStart, _position - _valueStart).Trim();

    /// <summary>Reports a problem of the present assignment or comment.</summary>
    public void Remark(string what)
    {
        if (++_remarks <= MostRemarks)
        {
            remark?.Invoke(Line, what);
        }
    }

    /// <summary>Reports the number of the problems that were too many to name.</summary>
    public void RemarkOnRest()
    {
        if (_remarks > MostRemarks)
        {
            remark?.Invoke(Line, $"and {_remarks - MostRemarks} more problems up to this line");
        }
    }

    public bool TryRead(out KeyValuePair<string, string> assignment)
    {
        while (SkipBlanksAndComments())
        {
            Begin();
            int end = text.AsSpan(_position).IndexOfAny('=', '\n', '\r');
            if (end < 0 || text[_position + end] != '=')
            {
                Remark("the line is ignored: write NAME=value, or # before a comment");
            }

            if (end < 0)
            {
                break;
            }

            string name = text.Substring(_position, end).TrimEnd();
            _position += end + 1;
            if (text[_position - 1] == '=')
            {
                _valueStart = _position;
                assignment = new(name, ReadValue());
                return true;
            }
        }

        assignment = default;
        return false;
    }

    private void Begin()
    {
        Line += text.AsSpan(_start, _position - _start).Count('\n');
        _start = _position;
    }

    private bool SkipBlanksAndComments()
    {
        for (; _position < text.Length; _position++)
        {
            if (text[_position] is '#' or ';')
            {
                SkipComment();
            }
            else if (!IsBlank(text[_position]) && !IsNewline(text[_position]))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Skips a comment, up to but not including its newline.</summary>
    private void SkipComment()
    {
        Begin();
        while (_position < text.Length && !IsNewline(text[_position]))
        {
            if (text.AsSpan(_position).StartsWith("\\\n") && text.AsSpan(_position + 2).TrimStart(" \t") is [not ('#' or ';' or '\n'), ..])
            {
                Remark("this comment also hides the line after its backslash: remove the backslash, or begin that line with #");
            }

            _position += text[_position] == '\\' ? 2 : 1;
        }
    }

    private string ReadValue()
    {
        var value = new StringBuilder();
        while (_position < text.Length)
        {
            char current = text[_position++];
            if (IsNewline(current))
            {
                break;
            }

            if (current is '\'' or '"')
            {
                ReadQuoted(current, value);
            }
            else if (!IsBlank(current))
            {
                _position--;
                ReadUnquoted(value);
                break;
            }
        }

        return value.ToString();
    }

    private void ReadQuoted(char quote, StringBuilder value)
    {
        int start = _position;
        if (quote == '"')
        {
            ReadDoubleQuoted(value);
        }
        else
        {
            ReadSingleQuoted(value);
        }

        // After a forgotten quote, the value ends at the quote that should open a later value.
        var quoted = text.AsSpan(start, _position - start);
        bool endsAtAssignment = quoted.LastIndexOf('\n') is >= 0 and var newline && BeginsWithAssignment(quoted[(newline + 1)..]);
        if (endsAtAssignment && quoted is [.., '=', _] && _position < text.Length && !IsNewline(text[_position]))
        {
            Remark("the quote is not closed in its line, so later assignments are a part of this value: close it");
        }
    }

    private static bool BeginsWithAssignment(ReadOnlySpan<char> line) =>
        line.IndexOfAny('=', '\n') is > 0 and var end && line[end] == '=' && EnvironmentText.IsName(line[..end]);

    /// <summary>Reads to the end of the line. Trailing spaces are removed unless they are escaped.</summary>
    private void ReadUnquoted(StringBuilder value)
    {
        int kept = value.Length;
        while (_position < text.Length && text[_position++] is var current && !IsNewline(current))
        {
            if (current != '\\')
            {
                if (current == '#' && IsBlank(text[_position - 2]))
                {
                    Remark("# and the text after it are a part of the value: move a comment to its own line, or quote the value");
                }

                value.Append(current);
                kept = IsBlank(current) ? kept : value.Length;
                continue;
            }

            // A blank before the backslash shows a list that is continued on purpose.
            if (text.AsSpan(_position) is ['\n', .. var next] && !IsBlank(text[_position - 2]) && BeginsWithAssignment(next))
            {
                Remark("the backslash makes the next assignment a part of this value: put the value in single quotes");
            }

            if (_position < text.Length && text[_position++] is var escaped && !IsNewline(escaped))
            {
                if (remarksOnBackslash)
                {
                    Remark("the backslash would be lost: put the value in single quotes");
                }

                value.Append(escaped);
            }

            kept = value.Length;
        }

        value.Length = kept;
    }

    private void ReadSingleQuoted(StringBuilder value)
    {
        while (HasMoreInQuotes() && text[_position++] is var current && current != '\'')
        {
            value.Append(current);
        }
    }

    private bool HasMoreInQuotes()
    {
        if (_position == text.Length)
        {
            Remark("the quote is not closed, so the rest of the file is a part of this value");
        }

        return _position < text.Length;
    }

    /// <summary>
    /// Reads a double-quoted part. As in a shell, a backslash escapes only certain characters. A backslash before a newline removes the newline.
    /// </summary>
    private void ReadDoubleQuoted(StringBuilder value)
    {
        while (HasMoreInQuotes() && text[_position++] is var current && current != '"')
        {
            if (current != '\\' || _position == text.Length)
            {
                value.Append(current);
                continue;
            }

            char escaped = text[_position++];
            if (escaped is not ('"' or '\\' or '`' or '$' or '\n'))
            {
                value.Append('\\');
            }

            value.Append(escaped == '\n' ? "" : escaped.ToString());
        }
    }

    private static bool IsBlank(char character) => character is ' ' or '\t';

    private static bool IsNewline(char character) => character is '\n' or '\r';
}
