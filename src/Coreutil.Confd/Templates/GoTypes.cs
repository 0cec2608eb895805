using System.Diagnostics.CodeAnalysis;
using System.Numerics;

namespace Coreutil.Confd.Templates;

/// <summary>Go's names for the types of template values.</summary>
internal static class GoTypes
{
    public const string Bool = "bool";
    public const string Int = "int";
    public const string Float = "float64";
    public const string String = "string";
    public const string Interface = "interface {}";
    public const string StringSlice = "[]string";
    public const string IntSlice = "[]int";
    public const string InterfaceSlice = "[]interface {}";
    public const string Map = "map[string]interface {}";
    public const string Duration = "time.Duration";

    /// <summary>The parameter type of builtins that accept any value, even a missing one.</summary>
    public const string AnyValue = "reflect.Value";

    public static string NameOf(object? data) => data switch
    {
        null => "<nil>",
        bool => Bool,
        long => Int,
        byte => "uint8",
        double => Float,
        Complex => "complex128",
        string => String,
        GoSlice slice => slice.TypeName,
        GoMap => Map,
        GoObject other => other.TypeName,
        _ => throw new InvalidOperationException($"no Go type for {data.GetType()}"),
    };

    public static bool IsNilable(string type) => type is Interface or AnyValue or Map || type.StartsWith("[]", StringComparison.Ordinal) || type.StartsWith('*');

    /// <summary>Go's truth of a value. Nil, false, zero and empty values are false (confd.md §7.4).</summary>
    public static bool IsTrue(object? data) => data switch
    {
        null => false,
        bool flag => flag,
        long number => number != 0,
        byte number => number != 0,
        double number => number != 0,
        Complex number => number != Complex.Zero,
        string text => text.Length > 0,
        GoSlice slice => slice.Length > 0,
        GoMap map => map.Count > 0,
        GoNamedInteger number => number.Number != 0,
        _ => true,
    };
}

/// <summary>
/// A slice like in Go: a view on shared elements. <c>reverse</c> changes the elements for all views, and <c>slice</c> can extend a view up to its capacity.
/// </summary>
internal sealed class GoSlice(string typeName, SliceStorage storage, int start, int length)
{
    public GoSlice(string typeName, IEnumerable<object?> elements)
        : this(typeName, [.. elements])
    {
    }

    private GoSlice(string typeName, object?[] elements)
        : this(typeName, new SliceStorage(elements), 0, elements.Length)
    {
    }

    public string TypeName => typeName;

    /// <summary>The type in the form <c>[]T</c>, even if it has its own name.</summary>
    public string UnderlyingName => typeName.StartsWith("[]", StringComparison.Ordinal) ? typeName : "[]" + typeName[..^1];

    public int Length => length;

    /// <summary>A nil slice is like an empty one, except in JSON.</summary>
    public bool IsNil { get; private init; }

    /// <summary>The place behind the last element is free. Of all views on the same elements, only the longest has it.</summary>
    public bool HasRoom { get; private set; }

    public int Capacity => AllItems.Length - start;

    /// <summary>All that this view keeps in memory, also outside its bounds.</summary>
    public object?[] AllItems => storage.Items;

    public ReadOnlySpan<object?> Elements => AllItems.AsSpan(start, length);

    public Value this[int index] => UnderlyingName == GoTypes.InterfaceSlice
        ? Value.Interface(AllItems[start + index])
        : Value.Of(AllItems[start + index]!);

    public Span<object?> ElementsToChange() => storage.ItemsToChange().AsSpan(start, length);

    /// <summary>Returns a list that behaves like a copy, but copies the elements only when it is changed.</summary>
    public GoSlice Borrow() => new(typeName, new SliceStorage(AllItems, isBorrowed: true), start, length) { IsNil = IsNil };

    public GoSlice Slice(int from, int to) => new(typeName, storage, start + from, to - from);

    public GoSlice Slice(int from, int to, int capacityEnd) =>
        new(typeName, new SliceStorage(AllItems[..(start + capacityEnd)]), start + from, to - from);

    public GoSlice As(string otherType) => new(otherType, storage, start, length) { IsNil = IsNil };

    public GoSlice NilIfEmpty() => new(typeName, storage, start, length) { IsNil = length == 0 };

    /// <summary>Returns a longer slice. A copy reserves as much room again, so a loop of appends takes linear time.</summary>
    public GoSlice Append(object? element)
    {
        Limits.CheckList(length + 1, "append");
        var (target, first) = (storage, start);
        if (!HasRoom)
        {
            (target, first) = (new SliceStorage(new object?[Math.Max(1, 2 * length)]), 0);
            Elements.CopyTo(target.Items);
        }

        HasRoom = false;
        target.Items[first + length] = element;
        return new GoSlice(typeName, target, first, length + 1) { HasRoom = first + length + 1 < target.Items.Length };
    }

    public static GoSlice OfStrings(IEnumerable<string> strings) => new(GoTypes.StringSlice, strings);
}

/// <summary>A <c>map[string]interface {}</c>, in the order in which Go prints and iterates it.</summary>
internal sealed class GoMap
{
    private readonly SortedDictionary<string, object?> _entries = new(StringComparer.Ordinal);

    public int Count => _entries.Count;

    public IEnumerable<KeyValuePair<string, object?>> Entries => _entries;

    public object? this[string key]
    {
        set => _entries[key] = value;
    }

    public bool TryGet(string key, out object? value) => _entries.TryGetValue(key, out value);
}

/// <summary>A struct, or a named type with methods.</summary>
internal abstract class GoObject
{
    public abstract string TypeName { get; }

    /// <summary>The exported fields, in order. Empty for types that have only methods.</summary>
    public virtual IReadOnlyList<(string Name, object? Value)> Fields => [];

    /// <summary>The fields as Go prints them, including those that templates cannot access.</summary>
    public virtual IReadOnlyList<(string Name, object? Value)> Structure => Fields;

    /// <summary>The result of Go's <c>String()</c>, or null if the type does not have it.</summary>
    public virtual string? Text => null;

    /// <summary>The result of Go's <c>GoString()</c>, or null if the type does not have it.</summary>
    public virtual string? GoSyntax => null;

    public bool TryGetField(string name, out Value value)
    {
        foreach (var (field, data) in Fields)
        {
            if (field == name)
            {
                value = Value.Of(data!);
                return true;
            }
        }

        value = Value.Missing;
        return false;
    }

    public virtual bool TryGetMethod(string name, [NotNullWhen(true)] out TemplateFunction? method)
    {
        method = null;
        return false;
    }
}

/// <summary>A named integer type, possibly with a text: months, weekdays, durations, ports.</summary>
internal sealed class GoNamedInteger(string typeName, long number, string? text = null) : GoObject
{
    public override string TypeName => typeName;

    public long Number => number;

    public override string? Text => text;
}
