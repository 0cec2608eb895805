namespace Coreutil.Confd.Templates;

/// <summary>
/// Limits the memory of the values that a running template holds. A sum of all results would refuse a loop that extends one text, so the
/// sum only decides when the values that are still in use are measured.
/// </summary>
internal sealed class HeldValues(long mostHeld)
{
    private const int MeasurementsPerLimit = 4;
    private const int SizeOfStep = 32;
    private const int SizeOfObject = 24;
    private const int SizeOfReference = 8;
    private const int SizeOfEntry = 96;

    /// <summary>Shorter texts count at each use, because remembering them would take more memory than they have.</summary>
    private const int ShortestShared = 64;

    private readonly Stack<IEnumerable<Value>> _scopes = new();
    private long _made;

    /// <summary>The values count until <see cref="Release"/>. They are enumerated anew at each measurement.</summary>
    public void Hold(IEnumerable<Value> values) => _scopes.Push(values);

    public void Release() => _scopes.Pop();

    /// <exception cref="FunctionException">The held values and the result of this call are past the limit.</exception>
    public void Add(Value result, Value[] arguments, long steps)
    {
        _made += (steps + 1) * SizeOfStep;

        // The steps of a parsed text count only its top level.
        if (result.Data is GoMap or GoSlice && arguments is [{ Data: string parsed }])
        {
            _made += (long)parsed.Length * SizeOfObject;
        }

        if (_made < mostHeld / MeasurementsPerLimit)
        {
            return;
        }

        _made = 0;
        if (SizeOf(_scopes.SelectMany(scope => scope).Append(result)) > mostHeld)
        {
            throw new FunctionException($"the values of the template take more than {mostHeld} bytes of memory");
        }
    }

    private long SizeOf(IEnumerable<Value> values)
    {
        var seen = new HashSet<object>(ReferenceEqualityComparer.Instance);
        var waiting = new Stack<IEnumerable<object?>>([values.Select(value => value.Data)]);
        long size = 0;
        while (size <= mostHeld && waiting.TryPop(out var items))
        {
            size += items.Sum(item => OwnSize(item, seen, waiting));
        }

        return size;
    }

    private static long OwnSize(object? item, HashSet<object> seen, Stack<IEnumerable<object?>> waiting)
    {
        switch (item)
        {
            case string text when text.Length < ShortestShared || seen.Add(text):
                return SizeOfObject + ((long)text.Length * sizeof(char));
            case GoSlice slice when seen.Add(slice.AllItems):
                waiting.Push(slice.AllItems);
                return SizeOfEntry + ((long)slice.AllItems.Length * SizeOfReference);
            case GoMap map when seen.Add(map):
                waiting.Push(map.Entries.SelectMany(entry => new[] { entry.Key, entry.Value }));
                return (map.Count + 1L) * SizeOfEntry;
            default:
                return item is null ? 0 : SizeOfObject;
        }
    }
}
