using System.Globalization;
using System.Runtime.CompilerServices;
using System.Text;
using Coreutil.Confd.Templates;
using Coreutil.Core.Go;

namespace Coreutil.Confd.Functions;

/// <summary>Writes a value as Go's encoding/json does. Unlike <see cref="DataWriter"/>, it escapes the characters of HTML.</summary>
internal sealed class GoJsonWriter
{
    private const int DeepestNesting = 1000;

    private readonly StringBuilder _text = new();
    private readonly bool _isIndented;
    private int _depth;

    private GoJsonWriter(bool isIndented) => _isIndented = isIndented;

    public static string Write(object? data, bool isIndented)
    {
        var writer = new GoJsonWriter(isIndented);
        writer.WriteValue(data);
        return writer._text.ToString();
    }

    private void WriteValue(object? data)
    {
        Limits.CheckText(_text.Length);
        switch (data)
        {
            case string text:
                WriteText(text);
                break;
            case GoTime time:
                WriteText(time.Format("2006-01-02T15:04:05.999999999Z07:00"));
                break;
            case GoSlice { IsNil: false } slice:
                WriteMembers("[]", slice.Elements.ToArray().Select(element => ((string?)null, element)));
                break;
            case GoMap map:
                WriteMembers("{}", map.Entries.Select(entry => ((string?)entry.Key, entry.Value)));
                break;
            case GoObject { Fields.Count: > 0 } structure:
                WriteMembers("{}", structure.Fields.Select(field => ((string?)field.Name, field.Value)));
                break;
            default:
                _text.Append(Literal(data));
                break;
        }
    }

    /// <summary>The members of a list have no names.</summary>
    private void WriteMembers(string brackets, IEnumerable<(string? Name, object? Value)> members)
    {
        if (++_depth > DeepestNesting || !RuntimeHelpers.TryEnsureSufficientExecutionStack())
        {
            throw new FunctionException($"nested deeper than {DeepestNesting} levels");
        }

        _text.Append(brackets[0]);
        bool isEmpty = true;
        foreach (var (name, value) in members)
        {
            _text.Append(isEmpty ? "" : ",").Append(LineBreak());
            isEmpty = false;
            if (name is not null)
            {
                WriteText(name);
                _text.Append(_isIndented ? ": " : ":");
            }

            WriteValue(value);
        }

        _depth--;
        _text.Append(isEmpty ? "" : LineBreak()).Append(brackets[1]);
    }

    private string LineBreak() => _isIndented ? "\n" + new string(' ', 2 * _depth) : "";

    private void WriteText(string text)
    {
        const string Special = "\"\\\b\f\n\r\t";
        const string Letters = "\"\\bfnrt";
        _text.Append('"');
        foreach (var (rune, bytes) in GoText.Runes(text))
        {
            bool isInvalid = rune == Rune.ReplacementChar && bytes.Length == 1;
            if (Special.IndexOf(bytes[0], StringComparison.Ordinal) is >= 0 and var special)
            {
                _text.Append('\\').Append(Letters[special]);
            }
            else if (isInvalid || rune.Value is < ' ' or '<' or '>' or '&' or 0x2028 or 0x2029)
            {
                _text.Append(CultureInfo.InvariantCulture, $"\\u{rune.Value:x4}");
            }
            else
            {
                _text.Append(bytes);
            }

            Limits.CheckText(_text.Length);
        }

        _text.Append('"');
    }

    private static string Literal(object? data) => data switch
    {
        null or GoSlice => "null",

        // Go writes the exponent without a leading zero here.
        double => DataWriter.Json(data).Replace("e-0", "e-", StringComparison.Ordinal),
        bool or long or byte or GoNamedInteger => DataWriter.Json(data),
        _ => throw new FunctionException($"json: unsupported type: {GoTypes.NameOf(data)}"),
    };
}
