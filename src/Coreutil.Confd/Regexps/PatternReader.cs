using System.Globalization;
using System.Text;
using Coreutil.Confd.Templates;
using Coreutil.Core.Go;

namespace Coreutil.Confd.Regexps;

/// <summary>Reads the parts of a regular expression that stand for one rune: literals, escapes and classes.</summary>
/// <param name="pattern">A byte string (<see cref="GoText"/>).</param>
internal sealed class PatternReader(string pattern)
{
    private const string BadRange = "invalid character class range";
    private const string BadEscape = "invalid escape sequence";
    private const int LastRune = 0x10FFFF;

    private readonly int _lastPosixEnd = pattern.LastIndexOf(":]", StringComparison.Ordinal);

    public int Position { get; set; }

    public ReadOnlySpan<char> Rest => pattern.AsSpan(Position);

    public bool IsAtEnd => Position == pattern.Length;

    /// <summary>Creates an error in the form of Go's, which shows the offending part.</summary>
    public static FunctionException Error(string reason, string part) => new($"error parsing regexp: {reason}: `{part}`");

    /// <summary>Creates an error that shows the text from <paramref name="start"/> to the present position.</summary>
    public FunctionException ErrorSince(int start, string reason) => Error(reason, pattern[start..Position]);

    public bool Skip(string text)
    {
        bool isThere = Rest.StartsWith(text, StringComparison.Ordinal);
        Position += isThere ? text.Length : 0;
        return isThere;
    }

    /// <summary>Reads the text before the next <paramref name="end"/>, and skips that. Without an end it reads nothing.</summary>
    public string? ReadUntil(string end)
    {
        int length = Rest.IndexOf(end, StringComparison.Ordinal);
        if (length < 0)
        {
            return null;
        }

        string text = pattern.Substring(Position, length);
        Position += length + end.Length;
        return text;
    }

    /// <summary>Reads a rune as it stands. At the end it returns <see cref="GoText.EndOfText"/>.</summary>
    public int ReadRune()
    {
        if (IsAtEnd)
        {
            return GoText.EndOfText;
        }

        var rune = GoText.RuneAt(Rest, out int width);
        if (rune == Rune.ReplacementChar && width == 1)
        {
            throw Error("invalid UTF-8", Rest.ToString());
        }

        Position += width;
        return rune.Value;
    }

    /// <summary>Reads a class in brackets, a class such as <c>\d</c>, or a literal.</summary>
    public RuneSet ReadSet(bool ignoresCase)
    {
        if (Rest is ['[', ..])
        {
            return ReadBrackets(ignoresCase);
        }

        return TryReadEscapedClass(ignoresCase) ?? Literal(ReadLiteral(), ignoresCase);
    }

    public static RuneSet Literal(int rune, bool ignoresCase) => Adapted(RuneSet.Range(rune, rune), ignoresCase, isNegated: false);

    /// <summary>The cases are added before the negation, so <c>(?i)\W</c> does not accept the k for the sake of the Kelvin sign.</summary>
    private static RuneSet Adapted(RuneSet set, bool ignoresCase, bool isNegated)
    {
        var folded = ignoresCase ? set.InAnyCase() : set;
        return isNegated ? folded.Negated() : folded;
    }

    private RuneSet ReadBrackets(bool ignoresCase)
    {
        int start = Position++;
        bool isNegated = Skip("^");
        var members = new List<RuneSet>();

        // A closing bracket in the first place is a literal.
        while (members.Count == 0 || !Skip("]"))
        {
            if (IsAtEnd)
            {
                throw ErrorSince(start, "missing closing ]");
            }

            members.Add(TryReadPosixClass(ignoresCase) ?? TryReadEscapedClass(ignoresCase) ?? ReadRange(ignoresCase));
        }

        return Adapted(RuneSet.Union([.. members]), ignoresCase: false, isNegated);
    }

    private RuneSet ReadRange(bool ignoresCase)
    {
        int start = Position;
        int low = ReadLiteral();
        int high = low;
        if (Rest is ['-', not ']', ..])
        {
            Position++;
            high = ReadLiteral();
        }

        return low <= high ? Adapted(RuneSet.Range(low, high), ignoresCase, isNegated: false) : throw ErrorSince(start, BadRange);
    }

    private RuneSet? TryReadPosixClass(bool ignoresCase)
    {
        int start = Position;
        if (_lastPosixEnd < start + 2 || !Skip("[:"))
        {
            return null;
        }

        bool isNegated = Skip("^");
        var set = RuneSet.Posix(ReadUntil(":]")!) ?? throw ErrorSince(start, BadRange);
        return Adapted(set, ignoresCase, isNegated);
    }

    private RuneSet? TryReadEscapedClass(bool ignoresCase)
    {
        if (Rest is ['\\', 'p' or 'P', ..])
        {
            return ReadUnicodeClass(ignoresCase);
        }

        if (Rest is not ['\\', var letter, ..] || RuneSet.Perl(char.ToLowerInvariant(letter)) is not { } set)
        {
            return null;
        }

        Position += 2;
        return Adapted(set, ignoresCase, isNegated: char.IsAsciiLetterUpper(letter));
    }

    private RuneSet ReadUnicodeClass(bool ignoresCase)
    {
        int start = Position;
        bool isNegated = Rest[1] == 'P';
        Position += 2;
        string name;
        if (Skip("{"))
        {
            isNegated ^= Skip("^");
            name = ReadUntil("}") ?? throw Error(BadRange, pattern[start..]);
        }
        else
        {
            ReadRune();
            name = pattern[(start + 2)..Position];
        }

        var set = RuneSet.Unicode(name)
            ?? throw ErrorSince(start, "no category such as L or Nd; write a script as a range such as [\\x{370}-\\x{3ff}]");
        return Adapted(set, ignoresCase, isNegated);
    }

    private int ReadLiteral()
    {
        int start = Position;
        if (!Skip("\\"))
        {
            return ReadRune();
        }

        int escaped = ReadRune();
        return escaped switch
        {
            GoText.EndOfText => throw Error("trailing backslash at end of expression", ""),
            'a' => '\a',
            'f' => '\f',
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            'v' => '\v',
            'x' => ReadHexadecimal() ?? throw ErrorSince(start, BadEscape),

            // A single digit other than 0 would be a back reference.
            '0' => ReadOctal(0),
            >= '1' and <= '7' when Rest is [>= '0' and <= '7', ..] => ReadOctal(escaped - '0'),
            < 0x80 when !char.IsAsciiLetterOrDigit((char)escaped) => escaped,
            _ => throw ErrorSince(start, BadEscape),
        };
    }

    private int ReadOctal(int value)
    {
        for (int digits = 1; digits < 3 && Rest is [>= '0' and <= '7', ..]; digits++)
        {
            value = (value * 8) + (ReadRune() - '0');
        }

        return value;
    }

    /// <summary>Reads two digits, or any number of them in braces.</summary>
    private int? ReadHexadecimal()
    {
        if (!Skip("{"))
        {
            var (high, low) = (ReadHexDigit(), ReadHexDigit());
            return (high * 16) + low;
        }

        int? value = ReadHexDigit();
        while (value <= LastRune && !Skip("}"))
        {
            value = (value * 16) + ReadHexDigit();
        }

        return value <= LastRune ? value : null;
    }

    private int? ReadHexDigit()
    {
        int rune = ReadRune();
        bool isDigit = rune is > 0 and < 0x80 && char.IsAsciiHexDigit((char)rune);
        return isDigit ? int.Parse([(char)rune], NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture) : null;
    }
}
