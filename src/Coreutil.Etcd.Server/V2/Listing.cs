using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.V3;

namespace Coreutil.Etcd.Server.V2;

/// <summary>Writes the answer to a GET of a directory in parts, so that the whole answer is never in memory. Hidden nodes are left out.</summary>
internal sealed class Listing : AnswerParts
{
    /// <summary>The directories whose end is not written yet. Each enumerator is before the next child.</summary>
    private readonly Stack<(KeyNode Shown, IEnumerator<(string Name, StoreNode Node)> Children)> _open = [];
    private readonly DateTimeOffset _now;
    private readonly LeaseTable? _leases;

    public Listing(string key, StoreNode directory, bool isRecursive, DateTimeOffset now, LeaseTable? leases = null)
        : base("get")
    {
        (_now, _leases) = (now, leases);
        Begin(key, directory, isRecursive ? directory.Children : Flatten(directory.Children!));
    }

    protected override bool WriteNext()
    {
        if (!_open.TryPeek(out var directory))
        {
            return false;
        }

        if (!directory.Children.MoveNext())
        {
            EtcdJson.EndNode(Writer, _open.Pop().Shown, hasChildren: true);
        }
        else if (directory.Children.Current is var (name, node) && !KeyPath.IsHidden(name))
        {
            Begin(KeyPath.Join(directory.Shown.Key, name), node, node.Children);
        }

        return true;
    }

    private void Begin(string key, StoreNode node, IEnumerable<(string Name, StoreNode Node)>? children)
    {
        var shown = StoreView.Describe(key, node, _now, _leases);
        bool hasChildren = children?.Any(child => !KeyPath.IsHidden(child.Name)) == true;
        if (hasChildren)
        {
            EtcdJson.BeginNode(Writer, shown, hasChildren);
            _open.Push((shown, children!.GetEnumerator()));
        }
        else
        {
            WriteLeaf(shown);
        }
    }

    /// <summary>A copy lets go of the lower levels, which a slow client would keep in memory. Too many children are not copied.</summary>
    private static IEnumerable<(string Name, StoreNode Node)> Flatten(ChildMap children)
    {
        const int MostCopied = 1000;
        var flat = children.Select(child => (child.Name, Emptied(child.Node)));
        return children.Count <= MostCopied ? flat.ToArray() : flat;
    }

    private static StoreNode Emptied(StoreNode node) => node.IsDirectory ? node with { Children = ChildMap.Empty } : node;
}
