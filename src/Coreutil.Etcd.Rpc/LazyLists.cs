using System.Collections;
using Google.Protobuf.Collections;

namespace Coreutil.Etcd.Rpc;

/// <summary>
/// The items of long repeated fields. They are made while their message is written, so it is never in memory as a whole. The fields
/// themselves stay empty.
/// </summary>
public sealed class LazyLists
{
    private Dictionary<IList, IEnumerable<object>>? _items;

    public bool IsEmpty => _items is null;

    /// <param name="items">They are enumerated several times, and must have no lazy lists themselves.</param>
    /// <param name="isLong">False puts the items into the field.</param>
    public void Fill<T>(RepeatedField<T> field, IEnumerable<T> items, bool isLong)
        where T : class
    {
        if (!isLong)
        {
            field.AddRange(items);
            return;
        }

        _items ??= new(ReferenceEqualityComparer.Instance);
        _items.Add(field, items);
    }

    internal IEnumerable<object>? Find(IList field) => _items?.GetValueOrDefault(field);
}
