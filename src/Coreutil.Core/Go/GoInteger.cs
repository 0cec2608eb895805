using System.Globalization;

namespace Coreutil.Core.Go;

/// <summary>
/// Reads an integer like Go's flags, which accept the literals of the language: decimal, <c>0x</c>, <c>0b</c>, <c>0o</c> or a leading zero for octal, and
/// underscores between the digits.
/// </summary>
public static class GoInteger
{
    public const string ParseError = "parse error";

    /// <summary>Returns Go's error, or null if the text is a valid number of 64 bits.</summary>
    public static string? Read(string text, out long value)
    {
        value = 0;
        // An underscore needs a digit on both sides. A prefix such as 0x counts as a digit.
        if (text is ['_', ..] or ['+' or '-', '_', ..] || Parse(text) is not { } number)
        {
            return ParseError;
        }

        if (number < long.MinValue || number > long.MaxValue)
        {
            return "value out of range";
        }

        value = (long)number;
        return null;
    }

    /// <summary>Returns null if the text is no integer. The magnitude stops at 2^64, which exceeds all of Go's types.</summary>
    public static Int128? Parse(string text)
    {
        bool isNegative = text.StartsWith('-');
        string literal = text[(isNegative || text.StartsWith('+') ? 1 : 0)..];
        var (digits, radix) = Split(literal);
        if (digits.Length == 0 || digits.EndsWith('_') || digits.Contains("__", StringComparison.Ordinal))
        {
            return null;
        }

        Int128 sum = 0;
        foreach (char digit in digits.Where(digit => digit != '_'))
        {
            int number = char.IsAsciiHexDigit(digit) ? int.Parse([digit], NumberStyles.HexNumber, CultureInfo.InvariantCulture) : radix;
            if (number >= radix)
            {
                return null;
            }

            sum = Int128.Min((sum * radix) + number, Int128.One << 64);
        }

        return isNegative ? -sum : sum;
    }

    private static (string Digits, int Radix) Split(string literal) => literal switch
    {
        ['0', 'x' or 'X', .. var digits] => (digits, 16),
        ['0', 'b' or 'B', .. var digits] => (digits, 2),
        ['0', 'o' or 'O', .. var digits] => (digits, 8),
        ['0', _, ..] => (literal[1..], 8),
        _ => (literal, 10),
    };
}
