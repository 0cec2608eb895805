using System.Globalization;
using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.RegularExpressions;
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

    private const int MostWarnings = 10;

    private readonly Action<string>? _warn;
    private int _count;
    private int _warnings;

    /// <summary>The name of the innermost field that is being read. Null outside all objects.</summary>
    private string? _field;

    private GoJson(Action<string>? warn) => _warn = warn;

    public static GoMap ParseObject(string text, Action<string>? warn) => Parse(text, warn) switch
    {
        null => new GoMap(),
        GoMap map => map,
        var other => throw Mismatch(other, GoTypes.Map),
    };

    public static GoSlice ParseArray(string text, Action<string>? warn) => Parse(text, warn) switch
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

    public static object? Parse(string text, Action<string>? warn)
    {
        byte[] bytes = GoText.ToBytes(text);
        if (GoJsonSyntax.Refuse(bytes) is { } failure)
        {
            throw new FunctionException(failure);
        }

        var reader = new Utf8JsonReader(bytes, new JsonReaderOptions { MaxDepth = DeepestNesting + 1 });
        reader.Read();
        return new GoJson(warn).ReadValue(ref reader);
    }

    private object? ReadValue(ref Utf8JsonReader reader) => reader.TokenType switch
    {
        JsonTokenType.Null => null,
        JsonTokenType.True or JsonTokenType.False => reader.GetBoolean(),
        JsonTokenType.String => ReadString(reader.ValueSpan),
        JsonTokenType.Number => ReadNumber(GoText.FromBytes(reader.ValueSpan)),
        _ when reader.CurrentDepth >= DeepestNesting || !RuntimeHelpers.TryEnsureSufficientExecutionStack() =>
            throw new FunctionException("exceeded max depth"),
        JsonTokenType.StartObject => ReadObject(ref reader),
        _ => ReadArray(ref reader),
    };

    /// <summary>Reads a value in a list or an object. Their number is limited, because values need more memory than their text.</summary>
    private object? ReadElement(ref Utf8JsonReader reader)
    {
        Limits.CheckList(++_count, "json");
        return ReadValue(ref reader);
    }

    private GoMap ReadObject(ref Utf8JsonReader reader)
    {
        var map = new GoMap();
        string? outer = _field;
        while (reader.Read() && reader.TokenType != JsonTokenType.EndObject)
        {
            string key = ReadString(reader.ValueSpan);
            _field = key;
            reader.Read();
            map[key] = ReadElement(ref reader);
        }

        _field = outer;
        return map;
    }

    private GoSlice ReadArray(ref Utf8JsonReader reader)
    {
        var elements = new List<object?>();
        while (reader.Read() && reader.TokenType != JsonTokenType.EndArray)
        {
            elements.Add(ReadElement(ref reader));
        }

        return new GoSlice(GoTypes.InterfaceSlice, elements);
    }

    /// <summary>Bytes that are not UTF-8 and lone surrogates become U+FFFD. The reader's GetString would refuse them.</summary>
    private static string ReadString(ReadOnlySpan<byte> escaped)
    {
        string text = string.Concat(GoText.Runes(GoText.FromBytes(escaped)).Select(part => part.Rune.ToString()));

        // Regex.Unescape knows all escapes of JSON, and the check of the syntax has refused any other.
        return GoText.FromUtf16(Regex.Unescape(text));
    }

    private double ReadNumber(string digits)
    {
        double number = double.Parse(digits, NumberStyles.Float, CultureInfo.InvariantCulture);
        if (!double.IsFinite(number))
        {
            throw new FunctionException($"json: cannot unmarshal number {digits} into Go value of type float64");
        }

        // The warning leaves out the number, because it may be a secret.
        if (_warn is not null && _warnings < MostWarnings && FloatFormat.Format(number, 'g', -1) != digits)
        {
            _warnings++;
            string place = _field is null ? "a text" : $"the field {GoText.ToUtf16(GoText.Quote(_field))}";
            _warn($"a number in {place} of JSON is not printed as it is written (1.10 gives 1.1, and 1000000 gives 1e+06): "
                + "put it in quotes, or format it with printf");
        }

        return number;
    }
}
