using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Registry;

/// <summary>Converts a listing of the store to keys relative to the registry's root.</summary>
public static class RegistryTree
{
    /// <summary>Reads the newest state of the whole registry with one request.</summary>
    public static async Task<RegistrySnapshot> ReadAsync(
        IKeysApi keys, RegistryKeys layout, CancellationToken cancel, TimeSpan patience = default)
    {
        var options = new GetOptions(IsRecursive: true, IsQuorum: true, Patience: patience);
        var view = new RegistryView();
        view.Replace(Flatten(await keys.FindAsync(layout.Tree, options, cancel), layout.Root));
        return view.Snapshot();
    }

    /// <summary>Reads the newest state of the previews by their IDs, in the order in which the migration moves them.</summary>
    public static async Task<IReadOnlyDictionary<string, Preview>> ReadPreviewsAsync(
        IKeysApi keys, RegistryKeys layout, CancellationToken cancel)
    {
        KeyNode[] nodes = [.. await keys.ListFilesAsync(layout.Previews, cancel), .. await keys.ListFilesAsync(layout.Apps, cancel)];
        var view = new RegistryView();
        foreach (var node in nodes)
        {
            view.Set(RelativeName(node.Key, layout.Root)!, new(node.Value ?? "", node.CreatedIndex));
        }

        return view.Snapshot().Previews;
    }

    public static async Task<OriginCopy[]> ReadCopiesAsync(IKeysApi keys, RegistryKeys layout, CancellationToken cancel) =>
        [.. (await keys.ListFilesAsync(layout.Copies, cancel)).Select(node => OperationJson.ReadCopy(node.Value)).OfType<OriginCopy>()];

    public static Dictionary<string, MirroredKey> Flatten(KeyNode? root, string rootKey)
    {
        var flat = new Dictionary<string, MirroredKey>(StringComparer.Ordinal);
        var open = new Stack<KeyNode>();
        if (root is not null)
        {
            open.Push(root);
        }

        while (open.TryPop(out var node))
        {
            if (!node.IsDirectory && RelativeName(node.Key, rootKey) is { } name)
            {
                flat[name] = new(node.Value ?? "", node.CreatedIndex, node.TtlSeconds);
            }

            foreach (var child in node.Nodes.IsDefault ? [] : node.Nodes)
            {
                open.Push(child);
            }
        }

        return flat;
    }

    /// <summary>Returns "" for the root itself, and null for keys outside of the registry.</summary>
    public static string? RelativeName(string key, string rootKey) =>
        key == rootKey ? "" : key.StartsWith(rootKey + "/", StringComparison.Ordinal) ? key[(rootKey.Length + 1)..] : null;
}
