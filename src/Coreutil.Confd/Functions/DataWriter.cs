using System.Globalization;
using System.Text;
using Coreutil.Confd.Templates;

namespace Coreutil.Confd.Functions;

/// <summary>Writes template values as JSON in one line, or as YAML in blocks. Texts are byte strings and stay unchanged.</summary>
internal static class DataWriter
{
    public static string Json(object? data) => JsonLayout.Write(data, Scalar, isIndented: false);

    /// <summary>Returns YAML without a final newline, so that it can be indented.</summary>
    public static string Yaml(object? data)
    {
        var text = new StringBuilder();
        AppendYaml(text, data, 0);
        return text.ToString().Trim('\n');
    }

    /// <summary>Appends a block on its own lines, indented by its depth. Empty and scalar values stay on the current line.</summary>
    private static void AppendYaml(StringBuilder text, object? data, int depth)
    {
        Limits.CheckText(text.Length);
        string indent = new(' ', 2 * depth);
        switch (data)
        {
            case GoSlice { Length: > 0 } slice:
                JsonLayout.CheckDepth(depth);
                foreach (object? element in slice.Elements)
                {
                    text.Append('\n').Append(indent).Append('-');
                    AppendYamlChild(text, element, depth);
                }

                break;
            case GoMap { Count: > 0 } map:
                JsonLayout.CheckDepth(depth);
                foreach (var (name, value) in map.Entries)
                {
                    text.Append('\n').Append(indent).Append(PlainOrQuoted(name)).Append(':');
                    AppendYamlChild(text, value, depth);
                }

                break;
            default:
                text.Append(Json(data));
                break;
        }
    }

    private static void AppendYamlChild(StringBuilder text, object? child, int depth)
    {
        if (child is GoSlice { Length: > 0 } or GoMap { Count: > 0 })
        {
            AppendYaml(text, child, depth + 1);
        }
        else
        {
            text.Append(' ');
            AppendYaml(text, child, depth + 1);
        }
    }

    /// <summary>
    /// Quotes a name if necessary. A JSON string is also valid YAML. Simple names need no quotes, unless YAML would read them as another type.
    /// </summary>
    private static string PlainOrQuoted(string name)
    {
        bool isPlain = name.Length > 0 && char.IsAsciiLetter(name[0]) && name.All(c => char.IsAsciiLetterOrDigit(c) || c is '_' or '-' or '.' or '/')
            && name.ToUpperInvariant() is not ("Y" or "N" or "YES" or "NO" or "ON" or "OFF" or "TRUE" or "FALSE" or "NULL");
        return isPlain ? name : QuoteJson(name);
    }

    private static string Scalar(object? data) => data switch
    {
        null => "null",
        GoSlice => "[]",
        GoNamedInteger named => Scalar(named.Number),
        bool flag => flag ? "true" : "false",
        string text => QuoteJson(text),
        double number when double.IsFinite(number) => FloatFormat.Format(number, Math.Abs(number) is 0 or (>= 1e-6 and < 1e21) ? 'f' : 'e', -1),
        long or byte => Convert.ToString(data, CultureInfo.InvariantCulture)!,
        _ => QuoteJson(GoFormat.Sprint(data)),
    };

    private static string QuoteJson(string text)
    {
        var quoted = new StringBuilder(text.Length + 2).Append('"');
        foreach (char c in text)
        {
            quoted.Append(c switch
            {
                '"' => "\\\"",
                '\\' => "\\\\",
                '\n' => "\\n",
                '\r' => "\\r",
                '\t' => "\\t",
                < ' ' => string.Create(CultureInfo.InvariantCulture, $"\\u{(int)c:x4}"),
                _ => c.ToString(),
            });
        }

        return quoted.Append('"').ToString();
    }
}
