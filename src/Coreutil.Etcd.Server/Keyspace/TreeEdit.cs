using System.Collections.Immutable;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.V2;
using Coreutil.Etcd.Server.V3;

namespace Coreutil.Etcd.Server.Keyspace;

/// <summary>Changes the tree of the v2 API for a change of v3. Each change of a file has an event and an index of its own.</summary>
internal sealed class TreeEdit(StoreView start, TtlQueue deadlines, DateTimeOffset now)
{
    private readonly List<StoreEvent> _events = [];

    public StoreNode Root { get; private set; } = start.Keys;

    public ulong Index { get; private set; } = start.Index;

    public ImmutableArray<StoreEvent> Events => [.. _events];

    /// <param name="existing">The file at the path, or null.</param>
    public void Set(KeyPath path, StoreNode? existing, ByteText content, Lease? lease, DateTimeOffset? deadline)
    {
        var file = StoreNode.File(content, ++Index, deadline, lease?.Id ?? 0);
        deadlines.Replace(path.Text, existing?.Deadline, deadline);
        Root = Root.With(path.Components, file, areParentsImplicit: true);
        var previous = existing is null ? null : StoreView.Describe(path.Text, existing, now, start.V3!.Leases);
        _events.Add(new(StoreSpace.Keys, new("set", StoreView.Describe(path.Text, file, now, lease?.Deadline ?? deadline), previous)));
    }

    public void Remove(KeyPath path, string action, LeaseTable leases)
    {
        var file = Root.Find(path.Components)!;
        deadlines.Replace(path.Text, file.Deadline, null);
        Root = Root.Without(path.Components, ++Index);
        var shown = new KeyNode { Key = path.Text, ModifiedIndex = Index, CreatedIndex = file.CreatedIndex };
        _events.Add(new(StoreSpace.Keys, new(action, shown, StoreView.Describe(path.Text, file, now, leases))));
    }

    /// <summary>Removes a directory that only v3 has used, if it is empty. This has no event, like the creation of a parent.</summary>
    public bool TryPrune(ReadOnlySpan<string> directory)
    {
        if (Root.Find(directory) is not { IsImplicit: true, Children.IsEmpty: true })
        {
            return false;
        }

        Root = Root.Without(directory, Index);
        return true;
    }
}
