using System.Collections.Immutable;
using System.Text;

namespace Coreutil.Units.Files;

/// <summary>
/// Parses unit files exactly like the library of upstream fleet (units.md §1). The hash of a unit depends on every detail, such as kept continuation lines and
/// comments that continue on the next line.
/// </summary>
public static class UnitFileParser
{
    /// <summary>The maximum length of a line in bytes, including its newline, that upstream fleet accepts.</summary>
    public const int LongestLine = 2048;

    public static UnitFileResult Parse(string text)
    {
        var parser = new Parser(text);
        return parser.Parse() is { } failure
            ? new UnitFileResult.Refused(failure)
            : new UnitFileResult.Parsed(new UnitFile(parser.Options.ToImmutable()), [.. parser.Lines], [.. parser.CommentedLines]);
    }

    private sealed class Parser(string text)
    {
        private int _position;
        private int _counted;
        private int _line = 1;

        public ImmutableArray<UnitOption>.Builder Options { get; } = ImmutableArray.CreateBuilder<UnitOption>();

        public List<int> Lines { get; } = [];

        public List<int> CommentedLines { get; } = [];

        private bool IsAtEnd => _position >= text.Length;

        public ParseFailure? Parse()
        {
            if (SkipToSection() is { } early)
            {
                return early;
            }

            while (!IsAtEnd)
            {
                if (ReadSectionHeader(out string section) is { } failure)
                {
                    return failure;
                }

                failure = ReadOptions(section);
                if (failure is not null)
                {
                    return failure;
                }
            }

            return null;
        }

        /// <summary>Skips everything before the first section, character by character.</summary>
        private ParseFailure? SkipToSection()
        {
            while (!IsAtEnd && text[_position] != '[')
            {
                if (text[_position] is '#' or ';')
                {
                    if (SkipComment() is { } failure)
                    {
                        return failure;
                    }
                }
                else
                {
                    _position++;
                }
            }

            return null;
        }

        private ParseFailure? ReadSectionHeader(out string section)
        {
            section = "";
            int start = ++_position;
            int end = text.IndexOf(']', start);
            if (end < 0)
            {
                _position = text.Length;
                return FailAt(start, "unable to find end of section");
            }

            section = text[start..end];
            _position = end + 1;
            int restStart = _position;
            if (ReadLine(out string rest) is { } failure)
            {
                return failure;
            }

            string garbage = rest.Trim();
            if (garbage.Length == 0)
            {
                return null;
            }

            return FailAt(restStart, $"found garbage after section name : [{string.Join(' ', Encoding.UTF8.GetBytes(garbage))}]") with
            {
                Advice = $"\"{garbage}\" follows [{section}]: move it to a line of its own",
            };
        }

        private ParseFailure? ReadOptions(string section)
        {
            for (; ; )
            {
                while (!IsAtEnd && char.IsWhiteSpace(text[_position]))
                {
                    _position++;
                }

                if (IsAtEnd || text[_position] == '[')
                {
                    return null;
                }

                var failure = text[_position] is '#' or ';' ? SkipComment() : ReadOption(section);
                if (failure is not null)
                {
                    return failure;
                }
            }
        }

        /// <summary>Skips a comment. Like a value, it continues on the next line after a backslash at its end.</summary>
        private ParseFailure? SkipComment()
        {
            string line;
            do
            {
                int start = _position;
                if (ReadLine(out line) is { } failure)
                {
                    return failure;
                }

                if (line.AsSpan().Trim() is [not ('#' or ';'), ..])
                {
                    CommentedLines.Add(LineOf(start));
                }
            }
            while (!IsAtEnd && line.TrimEnd().EndsWith('\\'));
            return null;
        }

        private ParseFailure? ReadOption(string section)
        {
            int start = _position;
            int stop = text.AsSpan(start).IndexOfAny('=', '\n');
            if (stop < 0)
            {
                _position = text.Length;
                return FailAt(start, "EOF");
            }

            if (text[start + stop] == '\n')
            {
                return FailAt(start, "unexpected newline encountered while parsing option name");
            }

            string name = text[start..(start + stop)].Trim();
            _position = start + stop + 1;
            if (ReadValue(out string value) is { } failure)
            {
                return failure;
            }

            Options.Add(new(section, name, value));
            Lines.Add(LineOf(start));
            return null;
        }

        /// <summary>
        /// Reads a value. After a backslash at the end of a line, the value contains the backslash, the newline and the next line. A blank line ends the value.
        /// </summary>
        private ParseFailure? ReadValue(out string value)
        {
            var gathered = new StringBuilder();
            value = "";
            for (; ; )
            {
                if (ReadLine(out string line) is { } failure)
                {
                    return failure;
                }

                bool endsWithNewline = line.EndsWith('\n');
                string content = endsWithNewline ? line[..^1] : line;
                bool isContinuation = gathered.Length > 0;
                if (isContinuation && content.Trim().Length == 0)
                {
                    // Keep the newline before the blank line. It is part of the value and therefore of the hash.
                    value = gathered.ToString().TrimStart();
                    return null;
                }

                gathered.Append(content);
                if (!content.EndsWith('\\') || !endsWithNewline)
                {
                    value = gathered.ToString().Trim();
                    return null;
                }

                gathered.Append('\n');
            }
        }

        /// <summary>Reads the rest of the line, including its newline.</summary>
        private ParseFailure? ReadLine(out string line)
        {
            int start = _position;
            int newline = text.IndexOf('\n', start);
            _position = newline < 0 ? text.Length : newline + 1;
            line = text[start.._position];
            int lineStart = start == 0 ? 0 : text.LastIndexOf('\n', start - 1) + 1;
            int length = Encoding.UTF8.GetByteCount(text.AsSpan(lineStart, _position - lineStart)) + (newline < 0 ? 1 : 0);
            return length > LongestLine ? FailAt(start, $"line too long (max {LongestLine} bytes)") : null;
        }

        /// <summary>The positions must come in ascending order, so that each character is counted once.</summary>
        private int LineOf(int position)
        {
            _line += text.AsSpan(_counted, position - _counted).Count('\n');
            _counted = position;
            return _line;
        }

        private ParseFailure FailAt(int position, string what)
        {
            var before = text.AsSpan(0, Math.Min(position, text.Length));
            int lineStart = before.LastIndexOf('\n') + 1;
            return new(before.Count('\n') + 1, before.Length - lineStart + 1, what);
        }
    }
}
