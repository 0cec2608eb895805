using System.Globalization;
using System.Text.RegularExpressions;
using Coreutil.Confd.Templates;
using Coreutil.Core.Go;

namespace Coreutil.Confd.Backends;

/// <summary>Converts a plain scalar of YAML 1.1 to the text that upstream confd produces: <c>yes</c> is true, <c>017</c> is 15, <c>1e3</c> is 1000.</summary>
internal static partial class YamlScalar
{
    /// <summary>Returns null for a null value, which gives no key. A number that is too large for Go stays as it is written.</summary>
    /// <param name="text">The scalar.</param>
    /// <param name="isForkForm">The fork's library follows YAML 1.2, in which yes, no, on and off are texts.</param>
    public static string? Resolve(string text, bool isForkForm) => text switch
    {
        "" or "~" or "null" or "Null" or "NULL" => null,
        "true" or "True" or "TRUE" => "true",
        "false" or "False" or "FALSE" => "false",
        "y" or "Y" or "yes" or "Yes" or "YES" or "on" or "On" or "ON" when !isForkForm => "true",
        "n" or "N" or "no" or "No" or "NO" or "off" or "Off" or "OFF" when !isForkForm => "false",
        ".inf" or ".Inf" or ".INF" or "+.inf" or "+.Inf" or "+.INF" => "+Inf",
        "-.inf" or "-.Inf" or "-.INF" => "-Inf",
        ".nan" or ".NaN" or ".NAN" => "NaN",
        "<<" => text,
        _ => ResolveNumber(text),
    };

    private static string ResolveNumber(string text)
    {
        if (!StartsNumber().IsMatch(text))
        {
            return text;
        }

        string plain = text.Replace("_", "", StringComparison.Ordinal);
        if (GoInteger.Parse(plain) is { } integer)
        {
            return integer >= long.MinValue && integer <= long.MaxValue ? integer.ToString(CultureInfo.InvariantCulture) : text;
        }

        if (!FloatShape().IsMatch(plain))
        {
            return text;
        }

        // Digits with a leading zero that are not octal, such as 018, are also read here.
        double number = double.Parse(plain, NumberStyles.Float, CultureInfo.InvariantCulture);
        double largest = plain.AsSpan().ContainsAny(".eE") ? double.MaxValue : long.MaxValue;
        return Math.Abs(number) <= largest ? FloatFormat.Format(number, 'f', -1) : text;
    }

    [GeneratedRegex(@"^[-+.]?[0-9]|^[-+]\.[0-9]")]
    private static partial Regex StartsNumber();

    [GeneratedRegex(@"^[-+]?(\.[0-9]+|[0-9]+(\.[0-9]*)?)([eE][-+]?[0-9]+)?$")]
    private static partial Regex FloatShape();
}
