using System.Text;
using Coreutil.Etcd.Server.V2;

namespace Coreutil.Etcd.Server.Import;

/// <summary>What an imported tree contains.</summary>
public sealed class KeyCounts
{
    private readonly List<string> _path = [];
    private readonly DateTimeOffset _now;

    /// <exception cref="IOException">The tree has a key that no request could reach.</exception>
    internal KeyCounts(StoreNode root, DateTimeOffset now)
    {
        _now = now;
        CountChildren(root, keyBytes: 0, isHidden: false);
    }

    public long Keys { get; private set; }

    public long Directories { get; private set; }

    /// <summary>The keys that a listing of the root does not show.</summary>
    public long Hidden { get; private set; }

    /// <summary>The keys and directories with a TTL.</summary>
    public long WithDeadline { get; private set; }

    /// <summary>Those whose deadline has passed.</summary>
    public long Overdue { get; private set; }

    /// <summary>In bytes.</summary>
    internal long LongestKey { get; private set; }

    private void CountChildren(StoreNode directory, long keyBytes, bool isHidden)
    {
        foreach (var (name, node) in directory.Children ?? ChildMap.Empty)
        {
            _path.Add(name);
            Count(node, keyBytes + 1 + Encoding.UTF8.GetByteCount(name), isHidden || KeyPath.IsHidden(name));
            _path.RemoveAt(_path.Count - 1);
        }
    }

    private void Count(StoreNode node, long keyBytes, bool isHidden)
    {
        if (_path.Count > KeyPath.MaximumDepth)
        {
            throw new IOException($"/{string.Join('/', _path)} has more than {KeyPath.MaximumDepth} components: delete it there first");
        }

        LongestKey = Math.Max(LongestKey, keyBytes);
        WithDeadline += node.Deadline is null ? 0 : 1;
        Overdue += node.Deadline <= _now ? 1 : 0;
        if (node.IsDirectory)
        {
            Directories++;
            CountChildren(node, keyBytes, isHidden);
            return;
        }

        Keys++;
        Hidden += isHidden ? 1 : 0;
    }
}
