using System.Globalization;
using System.Numerics;
using Coreutil.Core.Go;

namespace Coreutil.Confd.Templates;

/// <summary>An untyped constant. Depending on its value, it can be used as an int, a float or a complex number.</summary>
internal sealed record NumberLiteral(string Text)
{
    public long? Int { get; init; }

    public double? Float { get; init; }

    public Complex? Complex { get; init; }

    private bool LooksLikeFloat => Text.AsSpan().ContainsAny(".eEpP") && !IsHexadecimalInteger && Text[0] != '\'';

    private bool IsHexadecimalInteger => Text.Contains('x', StringComparison.OrdinalIgnoreCase) && !Text.AsSpan().ContainsAny("pP");

    /// <summary>The value if no type is required. Null if it overflows int.</summary>
    public object? Ideal => Complex is { } complex ? complex : Float is { } number && LooksLikeFloat ? number : Int is { } integer ? integer : null;

    /// <summary>Parses a constant. Returns the literal, or Go's error text.</summary>
    public static (NumberLiteral? Literal, string Error) Parse(string text, TokenKind kind)
    {
        if (kind == TokenKind.CharConstant)
        {
            return GoUnquote.Character(text) switch
            {
                null => (null, "invalid syntax"),
                var (_, end) when end != text.Length - 1 => (null, $"malformed character constant: {text}"),
                var (code, _) => (new NumberLiteral(text) { Int = code, Float = code }, ""),
            };
        }

        if (kind == TokenKind.Complex)
        {
            int sign = text.LastIndexOfAny(['+', '-']);
            // Skip the sign of an exponent. It does not separate the two parts.
            while (sign > 0 && text[sign - 1] is 'e' or 'E' or 'p' or 'P')
            {
                sign = text.LastIndexOfAny(['+', '-'], sign - 1);
            }

            return ParseFloat(text[..sign]) is { } real && ParseFloat(text[sign..^1]) is { } imaginary
                ? (Simplify(text, new Complex(real, imaginary)), "")
                : (null, "syntax error scanning complex number");
        }

        if (text[^1] == 'i' && ParseFloat(text[..^1]) is { } alone)
        {
            return (Simplify(text, new Complex(0, alone)), "");
        }

        if ((BigInteger?)GoInteger.Parse(text) is { } big)
        {
            if (big >= long.MinValue && big <= long.MaxValue)
            {
                return (new NumberLiteral(text) { Int = (long)big, Float = (double)big }, "");
            }

            // A value that fits only into an unsigned 64-bit integer can be parsed, but its use fails.
            if (big > 0 && big <= ulong.MaxValue && text[0] != '+')
            {
                return (new NumberLiteral(text) { Float = (double)big }, "");
            }
        }

        if (ParseFloat(text) is not { } value)
        {
            return (null, $"illegal number syntax: {GoText.Quote(text)}");
        }

        if (!text.AsSpan().ContainsAny(".eEpP"))
        {
            return (null, $"integer overflow: {GoText.Quote(text)}");
        }

        // A float without a fraction can also be used as an int: add 1.0 2.
        bool isWhole = value is >= -9223372036854775808.0 and < 9223372036854775808.0 && Math.Truncate(value) == value;
        return (new NumberLiteral(text) { Float = value, Int = isWhole ? (long)value : null }, "");
    }

    private static NumberLiteral Simplify(string text, Complex value) => new(text)
    {
        Complex = value,
        Float = value.Imaginary == 0 ? value.Real : null,
        Int = value.Imaginary == 0 && Math.Truncate(value.Real) == value.Real ? (long)value.Real : null,
    };

    private static double? ParseFloat(string text)
    {
        if (text.Contains('_', StringComparison.Ordinal) && !HasGoodUnderscores(text))
        {
            return null;
        }

        string plain = text.Replace("_", "", StringComparison.Ordinal);
        if (plain.Contains('x', StringComparison.OrdinalIgnoreCase))
        {
            return ParseHexadecimalFloat(plain);
        }

        return double.TryParse(plain, NumberStyles.Float, CultureInfo.InvariantCulture, out double value) && double.IsFinite(value) ? value : null;
    }

    /// <summary>True if each underscore is between two digits or after the prefix.</summary>
    private static bool HasGoodUnderscores(string text)
    {
        bool isHexadecimal = text.Contains('x', StringComparison.OrdinalIgnoreCase);
        bool IsDigit(int at) => at >= 0 && at < text.Length && (char.IsAsciiDigit(text[at]) || (isHexadecimal && char.IsAsciiHexDigit(text[at])));
        return Enumerable.Range(0, text.Length).Where(at => text[at] == '_').All(at => IsDigit(at + 1) && (IsDigit(at - 1) || (at > 0 && text[at - 1] is 'x' or 'X')));
    }

    /// <summary>Parses a number like 0x1.8p4: hexadecimal digits with a mandatory binary exponent.</summary>
    private static double? ParseHexadecimalFloat(string text)
    {
        bool isNegative = text[0] == '-';
        string body = text[0] is '+' or '-' ? text[3..] : text[2..];
        int p = body.IndexOfAny(['p', 'P']);
        if (p < 0 || !int.TryParse(body[(p + 1)..], NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out int exponent))
        {
            return null;
        }

        string mantissa = body[..p];
        int point = mantissa.IndexOf('.', StringComparison.Ordinal);
        int fraction = point < 0 ? 0 : mantissa.Length - point - 1;
        if (!BigInteger.TryParse("0" + mantissa.Replace(".", "", StringComparison.Ordinal), NumberStyles.HexNumber, CultureInfo.InvariantCulture, out var digits))
        {
            return null;
        }

        double value = Math.ScaleB((double)digits, exponent - (4 * fraction));
        return isNegative ? -value : value;
    }
}
