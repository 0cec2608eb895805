using System.Collections.Immutable;
using Coreutil.Confd.Templates;
using static Coreutil.Confd.Functions.FunctionSet;

namespace Coreutil.Confd.Functions;

/// <summary>Functions that create maps and reorder lists. As in upstream confd, they change the lists in place.</summary>
internal static class CollectionFunctions
{
    public static ImmutableArray<TemplateFunction> All { get; } =
    [
        DefineVariadic("map", [GoTypes.Interface], Map),
        new("reverse", [GoTypes.Interface], values => Reverse(values[0])),
        Define("sortByLength", [GoTypes.StringSlice], values => Sort(values[0], element => ((string)element!).Length)),
        Define("sortKVByLength", [KeyPair.SliceType], values =>
            Sort(values[0], element => ((KeyPair)element!).Key.Length).As(KeyPair.SliceType)),
    ];

    public static GoMap Map(Value[] values)
    {
        if (values.Length % 2 != 0)
        {
            throw new FunctionException("invalid map call");
        }

        var map = new GoMap();
        for (int i = 0; i < values.Length; i += 2)
        {
            map[values[i].Data as string ?? throw new FunctionException("map keys must be strings")] = values[i + 1].Data;
        }

        return map;
    }

    /// <summary>Reverses a []string or the result of sortKVByLength. Any other value stays unchanged, even the result of gets.</summary>
    public static Value Reverse(Value value)
    {
        if (value.Data is GoSlice { TypeName: GoTypes.StringSlice or KeyPair.SliceType } slice)
        {
            slice.ElementsToChange().Reverse();
        }

        return value;
    }

    private static GoSlice Sort(Value value, Func<object?, int> length)
    {
        var slice = (GoSlice)value.Data!;
        object?[] sorted = [.. slice.Elements.ToArray().OrderBy(length)];
        sorted.CopyTo(slice.ElementsToChange());
        return slice;
    }
}
