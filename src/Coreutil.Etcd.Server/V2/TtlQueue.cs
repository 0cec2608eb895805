namespace Coreutil.Etcd.Server.V2;

/// <summary>The keys that will expire, earliest first. Equal deadlines are in key order, so that all members expire them in the same order.</summary>
internal sealed class TtlQueue
{
    private readonly SortedSet<(DateTimeOffset Deadline, string Key)> _queue = new(
        Comparer<(DateTimeOffset Deadline, string Key)>.Create((x, y) =>
            x.Deadline != y.Deadline ? x.Deadline.CompareTo(y.Deadline) : KeyOrder.Compare(x.Key, y.Key)));

    public DateTimeOffset? Next => _queue.Count > 0 ? _queue.Min.Deadline : null;

    public string[] Keys => [.. _queue.Select(entry => entry.Key)];

    public static TtlQueue Of(StoreNode root)
    {
        var queue = new TtlQueue();
        queue.AddTree("/", root);
        return queue;
    }

    /// <summary>The next key that is due, or null. It stays in the queue until it is removed.</summary>
    public string? Due(DateTimeOffset now) => Next <= now ? _queue.Min.Key : null;

    public void Replace(string key, DateTimeOffset? previous, DateTimeOffset? next)
    {
        if (previous is { } gone)
        {
            _queue.Remove((gone, key));
        }

        if (next is { } deadline)
        {
            _queue.Add((deadline, key));
        }
    }

    /// <summary>Forgets a node and everything below it.</summary>
    public void RemoveTree(string key, StoreNode node)
    {
        Replace(key, node.Deadline, null);
        // If the queue is empty, no key below has a deadline.
        if (_queue.Count > 0 && node.Children is { } children)
        {
            foreach (var (name, child) in children)
            {
                RemoveTree(KeyPath.Join(key, name), child);
            }
        }
    }

    private void AddTree(string key, StoreNode node)
    {
        Replace(key, null, node.Deadline);
        if (node.Children is { } children)
        {
            foreach (var (name, child) in children)
            {
                AddTree(KeyPath.Join(key, name), child);
            }
        }
    }
}
