using System.Collections.Immutable;
using System.Globalization;
using System.Runtime.CompilerServices;

namespace Coreutil.Confd.Regexps;

/// <summary>Parses the syntax of Go's regexp package, which is that of RE2.</summary>
internal sealed class RegexpParser
{
    private const int DeepestNesting = 1000;
    private const int MostRepeats = 1000;

    private readonly string _pattern;
    private readonly PatternReader _reader;
    private readonly List<string> _groupNames = [""];
    private Modes _modes;
    private int _depth;

    private RegexpParser(string pattern) => (_pattern, _reader) = (pattern, new PatternReader(pattern));

    [Flags]
    private enum Modes
    {
        None = 0,
        IgnoreCase = 1,
        Multiline = 2,
        DotIsAnything = 4,
        Ungreedy = 8,
    }

    private bool IgnoresCase => _modes.HasFlag(Modes.IgnoreCase);

    /// <summary>Returns the tree, and the name of each group by its number. Group 0 is the whole match.</summary>
    public static (RegexpNode Root, ImmutableArray<string> GroupNames) Parse(string pattern)
    {
        var parser = new RegexpParser(pattern);
        var root = parser.ParseChoice();
        return parser._reader.IsAtEnd ? (root, [.. parser._groupNames]) : throw PatternReader.Error("unexpected )", pattern);
    }

    private RegexpNode ParseChoice()
    {
        List<RegexpNode> alternatives = [ParseSequence()];
        while (_reader.Skip("|"))
        {
            alternatives.Add(ParseSequence());
        }

        return alternatives is [var only] ? only : new RegexpNode.Choice([.. alternatives]);
    }

    private RegexpNode ParseSequence()
    {
        var parts = new List<RegexpNode>();
        int? previousRepeat = null;
        while (_reader.Rest is [not ('|' or ')'), ..])
        {
            int start = _reader.Position;
            if (TryReadBounds() is not var (least, most))
            {
                ParseOperand(parts);
                previousRepeat = null;
                continue;
            }

            bool isGreedy = _reader.Skip("?") == _modes.HasFlag(Modes.Ungreedy);
            if (previousRepeat is { } previous)
            {
                throw _reader.ErrorSince(previous, "invalid nested repetition operator");
            }

            if (parts.Count == 0)
            {
                throw _reader.ErrorSince(start, "missing argument to repetition operator");
            }

            parts[^1] = Repeated(parts[^1], least, most, isGreedy);
            previousRepeat = start;
        }

        return parts is [var only] ? only : new RegexpNode.Sequence([.. parts]);
    }

    /// <summary>Go drops an operator around the same operator, which can change what the groups inside capture.</summary>
    private static RegexpNode.Repeat Repeated(RegexpNode body, int least, int? most, bool isGreedy)
    {
        bool isOperator = (least, most) is (0 or 1, null) or (0, 1);
        if (isOperator && body is RegexpNode.Repeat inner && (inner.Least, inner.Most, inner.IsGreedy) == (least, most, isGreedy))
        {
            return inner;
        }

        return new RegexpNode.Repeat(body, least, most, isGreedy);
    }

    private (int Least, int? Most)? TryReadBounds()
    {
        if (_reader.Skip("*"))
        {
            return (0, null);
        }

        if (_reader.Skip("+"))
        {
            return (1, null);
        }

        return _reader.Skip("?") ? (0, 1) : TryReadCounts();
    }

    /// <summary>Reads <c>{n}</c>, <c>{n,}</c> or <c>{n,m}</c>. Any other brace is a literal.</summary>
    private (int Least, int? Most)? TryReadCounts()
    {
        int start = _reader.Position;
        if (_reader.Skip("{") && TryReadCount() is { } least)
        {
            int? most = _reader.Skip(",") ? TryReadCount() : least;
            if (_reader.Skip("}"))
            {
                bool isValid = least <= (most ?? MostRepeats) && (most ?? least) <= MostRepeats;
                return isValid ? (least, most) : throw _reader.ErrorSince(start, "invalid repeat count");
            }
        }

        _reader.Position = start;
        return null;
    }

    private int? TryReadCount()
    {
        int length = _reader.Rest.IndexOfAnyExceptInRange('0', '9');
        var digits = length < 0 ? _reader.Rest : _reader.Rest[..length];
        if (digits is [] or ['0', _, ..])
        {
            return null;
        }

        _reader.Position += digits.Length;
        return int.TryParse(digits, CultureInfo.InvariantCulture, out int count) ? count : int.MaxValue;
    }

    /// <summary>A change of the flags adds no part, and a quoted text adds one for each rune.</summary>
    private void ParseOperand(List<RegexpNode> parts)
    {
        if (_reader.Rest is ['(', ..])
        {
            if (ParseGroup() is { } group)
            {
                parts.Add(group);
            }
        }
        else if (_reader.Skip(@"\Q"))
        {
            while (!_reader.IsAtEnd && !_reader.Skip(@"\E"))
            {
                parts.Add(new RegexpNode.OneOf(PatternReader.Literal(_reader.ReadRune(), IgnoresCase)));
            }
        }
        else if (_reader.Skip("."))
        {
            parts.Add(new RegexpNode.OneOf(_modes.HasFlag(Modes.DotIsAnything) ? RuneSet.Any : RuneSet.Range('\n', '\n').Negated()));
        }
        else
        {
            parts.Add(TryReadAnchor() is { } anchor ? new RegexpNode.At(anchor) : new RegexpNode.OneOf(_reader.ReadSet(IgnoresCase)));
        }
    }

    private Anchor? TryReadAnchor()
    {
        bool isMultiline = _modes.HasFlag(Modes.Multiline);
        (Anchor? Anchor, int Length) found = _reader.Rest switch
        {
            ['^', ..] => (isMultiline ? Anchor.LineStart : Anchor.TextStart, 1),
            ['$', ..] => (isMultiline ? Anchor.LineEnd : Anchor.TextEnd, 1),
            ['\\', 'A', ..] => (Anchor.TextStart, 2),
            ['\\', 'z', ..] => (Anchor.TextEnd, 2),
            ['\\', 'b', ..] => (Anchor.WordBoundary, 2),
            ['\\', 'B', ..] => (Anchor.NoWordBoundary, 2),
            _ => (null, 0),
        };
        _reader.Position += found.Length;
        return found.Anchor;
    }

    /// <summary>Returns null for <c>(?flags)</c>, which applies until the enclosing group ends.</summary>
    private RegexpNode? ParseGroup()
    {
        int start = _reader.Position;
        var outer = _modes;
        if (_reader.Skip("(?P<") || _reader.Skip("(?<"))
        {
            return ParseCapture(ReadGroupName(start));
        }

        if (_reader.Skip("(?"))
        {
            return ReadFlags(start) == ':' ? ParseBody(outer) : null;
        }

        _reader.Position++;
        return ParseCapture("");
    }

    private RegexpNode.Group ParseCapture(string name)
    {
        _groupNames.Add(name);
        return new RegexpNode.Group(_groupNames.Count - 1, ParseBody(_modes));
    }

    private RegexpNode ParseBody(Modes outer)
    {
        if (++_depth > DeepestNesting || !RuntimeHelpers.TryEnsureSufficientExecutionStack())
        {
            throw PatternReader.Error("expression nests too deeply", _pattern);
        }

        var body = ParseChoice();
        _depth--;
        _modes = outer;
        return _reader.Skip(")") ? body : throw PatternReader.Error("missing closing )", _pattern);
    }

    private string ReadGroupName(int start)
    {
        const string BadName = "invalid named capture";
        string name = _reader.ReadUntil(">") ?? throw PatternReader.Error(BadName, _pattern[start..]);
        return name.Length > 0 && name.All(c => RuneSet.Word.Contains(c)) ? name : throw _reader.ErrorSince(start, BadName);
    }

    /// <summary>Applies flags such as <c>i-s</c>, and returns the colon or parenthesis behind them.</summary>
    private int ReadFlags(int start)
    {
        _modes |= ReadModes();
        bool isComplete = true;
        if (_reader.Skip("-"))
        {
            var cleared = ReadModes();
            _modes &= ~cleared;
            isComplete = cleared != Modes.None;
        }

        int end = _reader.ReadRune();
        return isComplete && end is ':' or ')' ? end : throw _reader.ErrorSince(start, "invalid or unsupported Perl syntax");
    }

    private Modes ReadModes()
    {
        var modes = Modes.None;
        while (_reader.Rest is ['i' or 'm' or 's' or 'U', ..])
        {
            modes |= _reader.ReadRune() switch
            {
                'i' => Modes.IgnoreCase,
                'm' => Modes.Multiline,
                's' => Modes.DotIsAnything,
                _ => Modes.Ungreedy,
            };
        }

        return modes;
    }
}
