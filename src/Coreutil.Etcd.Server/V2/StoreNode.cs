using Coreutil.Etcd.Api;

namespace Coreutil.Etcd.Server.V2;

/// <summary>
/// A file or a directory. It is immutable: a change makes new nodes on the path to the root and shares all others, so a reader's root never changes.
/// A node does not contain its key. The key follows from the path to the node.
/// </summary>
internal sealed record StoreNode
{
    /// <summary>The approximate memory of a node, its name and its place among its siblings, without the texts.</summary>
    private const int Overhead = 250;

    /// <summary>0 without a deadline. A nullable date would take three times the memory.</summary>
    private readonly long _deadlineTicks;

    public static StoreNode Root { get; } = new() { Children = ChildMap.Empty };

    /// <summary>The value of a file.</summary>
    public ByteText Content { get; init; }

    /// <summary>The value as text. Null for a directory.</summary>
    public string? Value => IsDirectory ? null : Content.ToString();

    /// <summary>Null for a file.</summary>
    public ChildMap? Children { get; init; }

    public ulong CreatedIndex { get; init; }

    public ulong ModifiedIndex { get; init; }

    /// <summary>When the node expires. Null if it never does.</summary>
    public DateTimeOffset? Deadline
    {
        get => _deadlineTicks == 0 ? null : new DateTimeOffset(_deadlineTicks, TimeSpan.Zero);
        init => _deadlineTicks = value?.UtcTicks ?? 0;
    }

    /// <summary>The index of the last change of this node or of anything below it. Removals count.</summary>
    public ulong ChangedIndex { get; init; }

    /// <summary>The lease that a put of the v3 API has given to a file, or 0.</summary>
    public long Lease { get; init; }

    /// <summary>True for a directory in which only the v3 API has written. It goes with its last key.</summary>
    public bool IsImplicit { get; init; }

    public bool IsDirectory => Children is not null;

    /// <summary>The approximate memory of this node and everything below it.</summary>
    public long Bytes => Overhead + (Children is null ? Content.Length : ChildBytes);

    private long ChildBytes { get; init; }

    public static StoreNode File(ByteText content, ulong index, DateTimeOffset? deadline, long lease = 0) =>
        new() { Content = content, CreatedIndex = index, ModifiedIndex = index, ChangedIndex = index, Deadline = deadline, Lease = lease };

    public static StoreNode Directory(ulong index, DateTimeOffset? deadline) =>
        new() { Children = ChildMap.Empty, CreatedIndex = index, ModifiedIndex = index, ChangedIndex = index, Deadline = deadline };

    /// <summary>This directory with the children from a snapshot. Earlier removals are unknown, so it counts as changed at <paramref name="index"/>.</summary>
    public StoreNode Holding(ChildMap children, ulong index) =>
        this with { Children = children, ChangedIndex = index, ChildBytes = children.Sum(child => BytesOf(child.Name, child.Node)) };

    /// <summary>This tree with <paramref name="leaf"/> at <paramref name="path"/>. Missing parents are created with the leaf's index.</summary>
    public StoreNode With(ReadOnlySpan<string> path, StoreNode leaf, bool areParentsImplicit = false)
    {
        if (path.IsEmpty)
        {
            return leaf;
        }

        var children = Children ?? throw new InvalidOperationException("a file has no children");
        string name = path[0];
        var before = children.Find(name);
        var after = path.Length == 1 ? leaf : (before ?? Parent(leaf.ChangedIndex)).With(path[1..], leaf, areParentsImplicit);
        return this with
        {
            IsImplicit = IsImplicit && areParentsImplicit,
            Children = children.With(name, after),
            ChangedIndex = Math.Max(ChangedIndex, leaf.ChangedIndex),
            ChildBytes = ChildBytes + BytesOf(name, after) - (before is null ? 0 : BytesOf(name, before)),
        };
    }

    /// <summary>This tree without the node at <paramref name="path"/>, which must be there. The removal has <paramref name="index"/>.</summary>
    public StoreNode Without(ReadOnlySpan<string> path, ulong index)
    {
        var children = Children ?? throw new InvalidOperationException("a file has no children");
        string name = path[0];
        var before = children.Find(name)!;
        var after = path.Length == 1 ? null : before.Without(path[1..], index);
        return this with
        {
            Children = after is null ? children.Without(name) : children.With(name, after),
            ChangedIndex = index,
            ChildBytes = ChildBytes - BytesOf(name, before) + (after is null ? 0 : BytesOf(name, after)),
        };
    }

    /// <summary>The node at <paramref name="path"/> below this one, or null.</summary>
    public StoreNode? Find(ReadOnlySpan<string> path)
    {
        var node = this;
        foreach (string name in path)
        {
            node = node?.Children?.Find(name);
        }

        return node;
    }

    private static StoreNode Parent(ulong index) =>
        new() { Children = ChildMap.Empty, CreatedIndex = index, ModifiedIndex = index, ChangedIndex = index, IsImplicit = true };

    private static long BytesOf(string name, StoreNode node) => (sizeof(char) * (long)name.Length) + node.Bytes;
}
