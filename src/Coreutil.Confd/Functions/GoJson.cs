using System.Globalization;
using System.Runtime.CompilerServices;
using System.Text;
using Coreutil.Confd.Templates;
using Coreutil.Core.Go;

namespace Coreutil.Confd.Functions;

/// <summary>
/// Parses JSON like Go's encoding/json into <c>interface {}</c>. Numbers are float64, and the last of several equal keys is used. <see cref="GoJsonSyntax"/>
/// checks the syntax first, so that the reader can rely on it.
/// </summary>
internal sealed class GoJson
{
    /// <summary>The nesting limit. Go allows 10000. The lower limit prevents a stack overflow in this parser and in the code that prints the value.</summary>
    private const int DeepestNesting = 1000;

    private readonly string _text;
    private int _at;
    private int _depth;
    private int _count;

    private GoJson(string text) => _text = text;

    public static GoMap ParseObject(string text) => Parse(text) switch
    {
        null => new GoMap(),
        GoMap map => map,
        var other => throw Mismatch(other, GoTypes.Map),
    };

    public static GoSlice ParseArray(string text) => Parse(text) switch
    {
        null => new GoSlice(GoTypes.InterfaceSlice, []),
        GoSlice slice => slice,
        var other => throw Mismatch(other, GoTypes.InterfaceSlice),
    };

    private static FunctionException Mismatch(object value, string type)
    {
        string kind = value switch { GoMap => "object", GoSlice => "array", string => "string", double => "number", _ => "bool" };
        return new FunctionException($"json: cannot unmarshal {kind} into Go value of type {type}");
    }

    public static object? Parse(string text) =>
        GoJsonSyntax.Refuse(GoText.ToBytes(text)) is { } failure ? throw new FunctionException(failure) : new GoJson(text).ReadValue();

    private object? ReadValue()
    {
        char first = SkipSpace();
        switch (first)
        {
            case '{':
                return ReadNested(ReadObject);
            case '[':
                return ReadNested(ReadArray);
            case '"':
                return ReadString();
            case 't' or 'n':
                _at += "true".Length;
                return first == 't' ? true : null;
            case 'f':
                _at += "false".Length;
                return false;
            default:
                return ReadNumber();
        }
    }

    /// <summary>Reads a value in a list or an object. Their number is limited, because values need much more memory than their text.</summary>
    private object? ReadElement()
    {
        Limits.CheckList(++_count, "json");
        return ReadValue();
    }

    private object ReadNested(Func<object> read)
    {
        if (++_depth > DeepestNesting || !RuntimeHelpers.TryEnsureSufficientExecutionStack())
        {
            throw new FunctionException("exceeded max depth");
        }

        _at++;
        object value = read();
        _at++;
        _depth--;
        return value;
    }

    private GoMap ReadObject()
    {
        var map = new GoMap();
        while (SkipSpace() != '}')
        {
            string key = ReadString();
            SkipSpace();
            _at++;
            map[key] = ReadElement();
            SkipComma();
        }

        return map;
    }

    private GoSlice ReadArray()
    {
        var elements = new List<object?>();
        while (SkipSpace() != ']')
        {
            elements.Add(ReadElement());
            SkipComma();
        }

        return new GoSlice(GoTypes.InterfaceSlice, elements);
    }

    private string ReadString()
    {
        var text = new StringBuilder();
        for (_at++; _text[_at] != '"';)
        {
            char c = _text[_at++];
            text.Append(c == '\\' ? ReadEscape() : c.ToString());
        }

        _at++;

        // Bytes that are not UTF-8 become U+FFFD.
        return string.Concat(GoText.Runes(text.ToString()).Select(part => GoText.FromRune(part.Rune)));
    }

    private string ReadEscape()
    {
        char c = _text[_at++];
        if (c != 'u')
        {
            return c switch { 'b' => "\b", 'f' => "\f", 'n' => "\n", 'r' => "\r", 't' => "\t", _ => c.ToString() };
        }

        char unit = ReadUnit();
        if (char.IsHighSurrogate(unit) && _text.AsSpan(_at) is ['\\', 'u', ..])
        {
            int before = _at;
            _at += 2;
            char low = ReadUnit();
            if (char.IsLowSurrogate(low))
            {
                return GoText.FromCodePoint(char.ConvertToUtf32(unit, low));
            }

            _at = before;
        }

        return GoText.FromCodePoint(unit);
    }

    /// <summary>Reads the four digits of a UTF-16 code unit.</summary>
    private char ReadUnit()
    {
        _at += 4;
        return (char)int.Parse(_text.AsSpan(_at - 4, 4), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture);
    }

    private double ReadNumber()
    {
        int length = _text.AsSpan(_at).IndexOfAnyExcept("+-.0123456789Ee");
        string digits = length < 0 ? _text[_at..] : _text.Substring(_at, length);
        _at += digits.Length;
        double number = double.Parse(digits, NumberStyles.Float, CultureInfo.InvariantCulture);
        return double.IsFinite(number) ? number : throw new FunctionException($"json: cannot unmarshal number {digits} into Go value of type float64");
    }

    /// <summary>Returns the next character that is no white space.</summary>
    private char SkipSpace()
    {
        while (_text[_at] is ' ' or '\t' or '\r' or '\n')
        {
            _at++;
        }

        return _text[_at];
    }

    private void SkipComma()
    {
        if (SkipSpace() == ',')
        {
            _at++;
        }
    }
}
