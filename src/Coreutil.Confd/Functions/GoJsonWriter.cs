using System.Globalization;
using System.Text;
using Coreutil.Confd.Templates;
using Coreutil.Core.Go;

namespace Coreutil.Confd.Functions;

/// <summary>Writes a value as Go's encoding/json does. Unlike <see cref="DataWriter"/>, it escapes the characters of HTML.</summary>
internal static class GoJsonWriter
{
    public static string Write(object? data, bool isIndented) => JsonLayout.Write(data, Scalar, isIndented);

    private static string Scalar(object? data) => data switch
    {
        null or GoSlice => "null",
        string text => Quote(text),
        GoTime time => Quote(time.Format("2006-01-02T15:04:05.999999999Z07:00")),

        // Go writes the exponent without a leading zero here.
        double => DataWriter.Json(data).Replace("e-0", "e-", StringComparison.Ordinal),
        bool or long or byte or GoNamedInteger => DataWriter.Json(data),
        _ => throw new FunctionException($"json: unsupported type: {GoTypes.NameOf(data)}"),
    };

    private static string Quote(string text)
    {
        const string Special = "\"\\\b\f\n\r\t";
        const string Letters = "\"\\bfnrt";
        var quoted = new StringBuilder().Append('"');
        foreach (var (rune, bytes) in GoText.Runes(text))
        {
            bool isInvalid = rune == Rune.ReplacementChar && bytes.Length == 1;
            if (Special.IndexOf(bytes[0], StringComparison.Ordinal) is >= 0 and var special)
            {
                quoted.Append('\\').Append(Letters[special]);
            }
            else if (isInvalid || rune.Value is < ' ' or '<' or '>' or '&' or 0x2028 or 0x2029)
            {
                quoted.Append(CultureInfo.InvariantCulture, $"\\u{rune.Value:x4}");
            }
            else
            {
                quoted.Append(bytes);
            }

            Limits.CheckText(quoted.Length);
        }

        return quoted.Append('"').ToString();
    }
}
