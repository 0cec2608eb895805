namespace Coreutil.Confd.Templates;

/// <summary>The elements that the views of a <see cref="GoSlice"/> share.</summary>
/// <param name="items">The elements.</param>
/// <param name="isBorrowed">The array also serves other lists, so it is copied before the first change.</param>
internal sealed class SliceStorage(object?[] items, bool isBorrowed = false)
{
    private bool _isBorrowed = isBorrowed;

    public object?[] Items { get; private set; } = items;

    public object?[] ItemsToChange()
    {
        if (_isBorrowed)
        {
            Items = [.. Items];
            _isBorrowed = false;
        }

        return Items;
    }
}
