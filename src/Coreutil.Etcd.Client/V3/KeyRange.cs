using Coreutil.Etcd.Api;

namespace Coreutil.Etcd.Client.V3;

/// <summary>A range of keys in byte order, without its end. If the end is null, the range is the single key.</summary>
public readonly record struct KeyRange(string Start, string? End)
{
    public static KeyRange Only(string key) => new(key, null);

    /// <summary>All keys below a directory. The range ends with the character after the slash, so "/ab" does not contain "/abc".</summary>
    public static KeyRange Below(string directory) => directory == "/" ? new("/", "0") : new(directory + "/", directory + "0");

    /// <summary>The rest of this range after a key.</summary>
    public KeyRange After(string key) => this with { Start = key + "\0" };

    public bool Overlaps(KeyRange other) => Contains(other.Start) || other.Contains(Start);

    private bool Contains(string key) =>
        End is null ? key == Start : string.CompareOrdinal(Start, key) <= 0 && string.CompareOrdinal(key, End) < 0;
}

/// <summary>A key with its value, as etcd 3 stores it. The revisions are its creation and its last change. A lease of 0 means that it does not expire.</summary>
public sealed record StoredKey(string Key, ByteText Value, ulong Created, ulong Modified, long Lease)
{
    internal KeyNode ToNode() => new() { Key = Key, Content = Value, ModifiedIndex = Modified, CreatedIndex = Created };

    /// <summary>Returns the event of a watch that has reported this key.</summary>
    internal KeyEvent ToEvent(StoredKey? previous, bool isRemoval) => isRemoval
        ? new("delete", new() { Key = Key, ModifiedIndex = Modified, CreatedIndex = previous?.Created ?? 0 }, previous?.ToNode())
        : new("set", ToNode(), previous?.ToNode());
}
