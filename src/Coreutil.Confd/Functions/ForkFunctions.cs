using System.Collections.Immutable;
using System.Security.Cryptography;
using Coreutil.Confd.Templates;
using Coreutil.Core.Go;
using static Coreutil.Confd.Functions.FunctionSet;

namespace Coreutil.Confd.Functions;

/// <summary>Functions of the fork abtreece/confd.</summary>
internal static class ForkFunctions
{
    /// <summary>The functions with new names. Every template has them.</summary>
    public static ImmutableArray<TemplateFunction> Added { get; } =
    [
        Define("empty", [GoTypes.Interface], values => !GoTypes.IsTrue(values[0].Data)),
        new("ternary", [GoTypes.Interface, GoTypes.Interface, GoTypes.Bool], values => values[2].Data is true ? values[0] : values[1]),
        new("coalesce", [GoTypes.Interface], values => Value.Interface(Contents(values).FirstOrDefault(GoTypes.IsTrue)))
        {
            IsVariadic = true,
        },
        Define("toJson", [GoTypes.Interface], values => GoJsonWriter.Write(values[0].Data, isIndented: false)),
        Define("toPrettyJson", [GoTypes.Interface], values => GoJsonWriter.Write(values[0].Data, isIndented: true)),
        Define("nindent", [GoTypes.Int, GoTypes.String], values => "\n" + IndentAll(Number(values[0]), Text(values[1]))),
        Define("squote", [GoTypes.String], values => $"'{Text(values[0]).Replace("'", "''", StringComparison.Ordinal)}'"),
        Define("repeat", [GoTypes.Int, GoTypes.String], values => Repeat(Number(values[0]), Text(values[1]))),
        Define("sha256sum", [GoTypes.String], values => Convert.ToHexStringLower(SHA256.HashData(GoText.ToBytes(Text(values[0]))))),
        DefineVariadic("dict", [GoTypes.Interface], CollectionFunctions.Map),
        Define("hasKey", [GoTypes.Map, GoTypes.String], values => Map(values[0]).TryGet(Text(values[1]), out _)),
        Define("keys", [GoTypes.Map], values => GoSlice.OfStrings(Map(values[0]).Entries.Select(entry => entry.Key))),
        Define("values", [GoTypes.Map], values => List(Map(values[0]).Entries.Select(entry => entry.Value))),
        DefineVariadic("pluck", [GoTypes.String, GoTypes.Map], values => List(Pluck(Text(values[0]), values[1..])).NilIfEmpty()),
        DefineVariadic("list", [GoTypes.Interface], values => List(Contents(values))),
        Define("append", [GoTypes.InterfaceSlice, GoTypes.Interface], values => Slice(values[0]).Append(values[1].Data)) with
        {
            Cost = values => Slice(values[0]).HasRoom ? 1 : Slice(values[0]).Length,
        },
    ];

    /// <summary>The functions that have other results than in upstream confd or coreutil. Only <c>confd BACKEND</c> has them.</summary>
    public static ImmutableArray<TemplateFunction> Changed { get; } =
    [
        Define("seq", [GoTypes.Int, GoTypes.Int], values => Count(Number(values[0]), Number(values[1]))),
        Define("indent", [GoTypes.Int, GoTypes.String], values => IndentAll(Number(values[0]), Text(values[1]))),
        new("reverse", [GoTypes.Interface], values => CollectionFunctions.Reverse(Copy(values[0]))),
    ];

    private static long Number(Value value) => (long)value.Data!;

    private static GoMap Map(Value value) => (GoMap)value.Data!;

    private static GoSlice Slice(Value value) => (GoSlice)value.Data!;

    private static GoSlice List(IEnumerable<object?> elements) => new(GoTypes.InterfaceSlice, elements);

    private static IEnumerable<object?> Contents(Value[] values) => values.Select(value => value.Data);

    private static Value Copy(Value value) =>
        value.Data is GoSlice slice ? Value.Of(new GoSlice(slice.TypeName, slice.Elements.ToArray())) : value;

    private static IEnumerable<object?> Pluck(string key, Value[] maps)
    {
        foreach (var map in maps)
        {
            if (Map(map).TryGet(key, out object? value))
            {
                yield return value;
            }
        }
    }

    private static GoSlice Count(long first, long last)
    {
        var numbers = NumberFunctions.Sequence(Math.Min(first, last), Math.Max(first, last));
        if (first > last)
        {
            numbers.ElementsToChange().Reverse();
        }

        return numbers;
    }

    private static string Repeat(long count, string text)
    {
        if (count <= 0 || text.Length == 0)
        {
            return "";
        }

        Limits.CheckText(long.CreateSaturating((Int128)count * text.Length));
        return string.Create((int)count * text.Length, text, static (result, part) =>
        {
            for (int at = 0; at < result.Length; at += part.Length)
            {
                part.CopyTo(result[at..]);
            }
        });
    }

    /// <summary>Indents empty lines too, and so also the end behind a last newline.</summary>
    private static string IndentAll(long count, string text)
    {
        if (text.Length == 0)
        {
            return "";
        }

        string spaces = Repeat(count, " ");
        Limits.CheckText(text.Length + ((text.AsSpan().Count('\n') + 1L) * spaces.Length));
        return spaces + text.Replace("\n", "\n" + spaces, StringComparison.Ordinal);
    }
}
