using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.V2;
using Coreutil.Etcd.Server.V3;

namespace Coreutil.Etcd.Server.Keyspace;

/// <summary>Changes the tree of the v2 API for a change of v3. Each change of a file has an event and an index of its own.</summary>
internal sealed class TreeEdit(StoreView start, TtlQueue deadlines, DateTimeOffset now)
{
    public StoreNode Root { get; private set; } = start.Keys;

    public ulong Index { get; private set; } = start.Index;

    public TreeEvents Events { get; } = new(start.Index, now);

    /// <param name="existing">The file at the path, or null.</param>
    public void Set(byte[] key, KeyPath path, StoreNode? existing, ByteText content, Lease? lease, DateTimeOffset? deadline)
    {
        var file = StoreNode.File(content, ++Index, deadline, lease?.Id ?? 0);
        deadlines.Replace(path.Text, existing?.Deadline, deadline);
        Root = Root.With(path.Components, file, areParentsImplicit: true);
        var expiration = lease?.Deadline ?? deadline;
        if (existing is null)
        {
            Events.Add("set", key, file, expiration);
            return;
        }

        var previous = StoreView.Describe(path.Text, existing, now, start.V3!.Leases);
        Events.AddReplaced(new(StoreSpace.Keys, new("set", StoreView.Describe(path.Text, file, now, expiration), previous)));
    }

    public void Remove(byte[] key, KeyPath path, string action, LeaseTable leases)
    {
        var file = Root.Find(path.Components)!;
        deadlines.Replace(path.Text, file.Deadline, null);
        Root = Root.Without(path.Components, ++Index);
        Events.Add(action, key, file, StoreView.ExpirationOf(file, now, leases));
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
