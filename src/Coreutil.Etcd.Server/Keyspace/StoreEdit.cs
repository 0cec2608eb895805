using System.Collections.Immutable;
using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.V2;
using Coreutil.Etcd.Server.V3;

namespace Coreutil.Etcd.Server.Keyspace;

/// <summary>
/// The changes of one command, made to the entries of v3 and the tree of v2 together. README.md has the invariant between the two.
/// </summary>
internal sealed class StoreEdit(StoreView start, TtlQueue deadlines, DateTimeOffset now, StepCounter steps)
{
    private readonly TreeEdit _tree = new(start, deadlines, now);
    private long _revision = start.V3!.Revision;
    private bool _hasChanges;

    public KeyIndex Keys { get; private set; } = start.V3!.Keys;

    public LeaseTable Leases { get; set; } = start.V3!.Leases;

    public RevisionLog History { get; set; } = start.V3!.History;

    /// <summary>The revision of the store with the changes so far.</summary>
    public long Revision => _hasChanges ? _revision + 1 : _revision;

    /// <summary>The events for the watchers of v2.</summary>
    public TreeEvents Events => _tree.Events;

    /// <summary>Returns why the tree cannot take the key, or null.</summary>
    public RpcError? RefusePut(byte[] key)
    {
        if (TreeKeys.IsDiscoveryKey(key))
        {
            return V3Errors.DiscoveryKey;
        }

        // Only the tree has the TTL, so a file that left it would never expire.
        var above = deadlines.Next is not null && TreeKeys.HasPath(key) ? TreeKeys.FindFileAbove(_tree.Root, TreeKeys.PathOf(key)) : null;
        return above is ({ } path, { Deadline: not null }) ? V3Errors.BelowKeyWithTtl(path.Text) : null;
    }

    /// <summary>Returns the entry that the key had before, or null.</summary>
    /// <param name="keepsTtl">A TTL that the key has got through v2 stays.</param>
    public KeyEntry? Put(byte[] key, byte[] value, long lease, bool keepsTtl)
    {
        var before = Keys.Find(key);
        var path = before?.IsInTree == true || TreeKeys.HasPath(key) ? TreeKeys.PathOf(key) : default(KeyPath?);
        var file = path is null ? null : MakeRoom(path.Value, isPresent: before?.IsInTree == true);
        bool isInTree = path is not null && file is not { IsDirectory: true };
        Record(before, key, value, lease, isInTree);
        if (isInTree)
        {
            _tree.Set(key, path!.Value, file, new(value), Leases.Find(lease), keepsTtl ? file?.Deadline : null);
        }

        return before;
    }

    /// <param name="key">An existing key.</param>
    /// <param name="action">The action of the event for v2.</param>
    public void Delete(byte[] key, string action)
    {
        var entry = Keys.Find(key)!;
        Forget(entry);
        if (!entry.IsInTree)
        {
            return;
        }

        var path = TreeKeys.PathOf(key);
        _tree.Remove(key, path, action, Leases);
        for (int depth = path.Length - 1; depth > 0 && _tree.TryPrune(path.Components[..depth]); depth--)
        {
            Reveal(path.Prefix(depth));
        }
    }

    /// <summary>Makes the entries follow the events of a v2 command, which has changed the tree already.</summary>
    public void Follow(StoreCommand command, ImmutableArray<StoreEvent> events)
    {
        foreach (var occurred in events)
        {
            Follow(occurred, takesContent: command.IsRecursive || command.Action == StoreAction.Expire);
        }

        // This comes last, because a later event may have removed a directory further up, with the hidden key.
        foreach (var occurred in events.Where(occurred => occurred.Removed is not null))
        {
            Reveal(occurred.Event.Node.Key);
        }
    }

    /// <summary>Gives the changes so far their revision. Later ones get the next.</summary>
    public void EndRevision()
    {
        _revision = Revision;
        _hasChanges = false;
    }

    /// <summary>Puts a key with the revisions that it had in another store. <see cref="SkipPast"/> must follow.</summary>
    public void Import(KeyValue copied)
    {
        Put(copied.Key.ToBytes(), copied.Value.ToBytes(), copied.Lease, keepsTtl: false);
        var entry = Keys.Find(copied.Key.Span)! with
        {
            CreateRevision = copied.CreateRevision,
            ModRevision = copied.ModRevision,
            Version = copied.Version,
        };
        Keys = Keys.With(entry);
        if (entry.Lease != 0)
        {
            Leases = Leases.With(Leases.Find(entry.Lease)!.Attach(entry));
        }
    }

    /// <summary>Continues after this revision and the present one, and compacts both.</summary>
    public void SkipPast(long revision)
    {
        EndRevision();
        _revision = Math.Max(_revision, revision) + 1;
        History = RevisionLog.From(_revision);
    }

    public StoreView Finish()
    {
        EndRevision();
        return start with { Keys = _tree.Root, Index = _tree.Index, V3 = new(_revision, Keys, Leases, History) };
    }

    private void Follow(StoreEvent occurred, bool takesContent)
    {
        byte[] key = TreeKeys.KeyOf(occurred.Event.Node.Key);
        if (TreeKeys.IsDiscoveryKey(key))
        {
            return;
        }

        var before = Keys.Find(key);
        if (occurred.Event.Node.Content is { } content)
        {
            Record(before, key, content.Array, lease: 0, isInTree: true);
        }
        else if (occurred.Removed is not null && takesContent)
        {
            foreach (var entry in TreeKeys.Below(occurred.Event.Node.Key).SelectMany(Keys.In))
            {
                Forget(entry);
            }
        }
        else if (before is { IsInTree: true })
        {
            // The file was removed, or a directory has replaced it.
            Forget(before);
        }
    }

    private void Record(KeyEntry? before, byte[] key, byte[] value, long lease, bool isInTree)
    {
        long revision = _revision + 1;
        var entry = new KeyEntry(before?.Key ?? key, value, before?.CreateRevision ?? revision, revision, (before?.Version ?? 0) + 1, lease)
        {
            IsInTree = isInTree,
        };
        if (before is not null && before.Lease != lease)
        {
            Detach(before);
        }

        if (lease != 0)
        {
            Leases = Leases.With(Leases.Find(lease)!.Attach(entry));
        }

        Keys = Keys.With(entry);
        AddToHistory(new(revision, before, entry));
    }

    private void Forget(KeyEntry entry)
    {
        Detach(entry);
        Keys = Keys.Without(entry.Key);
        AddToHistory(new(_revision + 1, entry, null));
    }

    private void AddToHistory(KeyChange change)
    {
        History = History.Append([change]);
        _hasChanges = true;
        steps.Step();
    }

    private void Detach(KeyEntry entry)
    {
        if (entry.Lease != 0 && Leases.Find(entry.Lease) is { } lease)
        {
            Leases = Leases.With(lease with { Keys = lease.Keys.Without(entry.Key) });
        }
    }

    /// <summary>Takes a file above the path out of the tree, because a directory wins. Returns the node at the path, or null.</summary>
    private StoreNode? MakeRoom(KeyPath path, bool isPresent)
    {
        if (!isPresent && TreeKeys.FindFileAbove(_tree.Root, path) is var (above, _))
        {
            var hidden = Keys.Find(TreeKeys.KeyOf(above.Text))!;
            _tree.Remove(hidden.Key, above, "delete", Leases);
            Keys = Keys.With(hidden with { IsInTree = false });
        }

        return _tree.Root.Find(path.Components);
    }

    /// <summary>Puts the key into the tree that a directory of the same name has hidden, if there is one.</summary>
    private void Reveal(string directory)
    {
        if (Keys.Find(TreeKeys.KeyOf(directory)) is { IsInTree: false } hidden)
        {
            _tree.Set(hidden.Key, KeyPath.Parse(directory), existing: null, new(hidden.Value), Leases.Find(hidden.Lease), deadline: null);
            Keys = Keys.With(hidden with { IsInTree = true });
        }
    }
}
