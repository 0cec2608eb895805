using System.Text.Json;
using Coreutil.Etcd.Api;

namespace Coreutil.Etcd.Server.V2;

/// <summary>Writes the answer to a GET of a directory in parts, so that the whole answer is never in memory. Hidden nodes are left out.</summary>
internal sealed class Listing : IDisposable
{
    private const int PartSize = 56 << 10;

    /// <summary>The directories whose end is not written yet. Each enumerator is before the next child.</summary>
    private readonly Stack<(KeyNode Shown, IEnumerator<(string Name, StoreNode Node)> Children)> _open = [];
    private readonly Utf8JsonWriter _writer;
    private readonly RentedBuffer _part = new();
    private readonly DateTimeOffset _now;

    public Listing(string key, StoreNode directory, bool isRecursive, DateTimeOffset now)
    {
        _now = now;
        _writer = EtcdJson.BeginEvent(_part, "get");
        // A flat listing lets go of the lower levels. A slow client would otherwise keep them in memory.
        Begin(key, directory, isRecursive ? directory.Children : directory.Children!.Select(child => (child.Name, Emptied(child.Node))).ToArray());
    }

    public bool IsComplete { get; private set; }

    /// <summary>The result is valid until the next call.</summary>
    public ReadOnlyMemory<byte> NextPart()
    {
        while (_open.TryPeek(out var directory))
        {
            if (_part.Length + _writer.BytesPending >= PartSize)
            {
                _writer.Flush();
                var part = _part.WrittenMemory;
                _part.Clear();
                return part;
            }

            if (!directory.Children.MoveNext())
            {
                EtcdJson.EndNode(_writer, _open.Pop().Shown, hasChildren: true);
            }
            else if (directory.Children.Current is var (name, node) && !KeyPath.IsHidden(name))
            {
                Begin(KeyPath.Join(directory.Shown.Key, name), node, node.Children);
            }
        }

        EtcdJson.EndEvent(_writer, _part);
        IsComplete = true;
        return _part.WrittenMemory;
    }

    public void Dispose() => _part.Dispose();

    private void Begin(string key, StoreNode node, IEnumerable<(string Name, StoreNode Node)>? children)
    {
        var shown = StoreView.Describe(key, node, _now);
        bool hasChildren = children?.Any(child => !KeyPath.IsHidden(child.Name)) == true;
        EtcdJson.BeginNode(_writer, shown, hasChildren);
        if (hasChildren)
        {
            _open.Push((shown, children!.GetEnumerator()));
        }
        else
        {
            EtcdJson.EndNode(_writer, shown, hasChildren);
        }
    }

    private static StoreNode Emptied(StoreNode node) => node.IsDirectory ? node with { Children = ChildMap.Empty } : node;
}
