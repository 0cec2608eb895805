using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;

namespace Coreutil.Fleet.Registry;

/// <summary>Reads a key, and changes it only if nobody else has changed it since.</summary>
internal static class SingleKeys
{
    /// <summary>Returns the newest state of the key, or null if it does not exist.</summary>
    public static async Task<KeyNode?> FindAsync(this IKeysApi keys, string key, CancellationToken cancel)
    {
        try
        {
            return (await keys.GetAsync(key, new(IsQuorum: true), cancel)).Node;
        }
        catch (EtcdException missing) when (missing.Error.Code == EtcdErrorCode.KeyNotFound)
        {
            return null;
        }
    }

    /// <summary>Returns the newest state of all files below a directory.</summary>
    public static async Task<KeyNode[]> ListFilesAsync(this IKeysApi keys, string directory, CancellationToken cancel)
    {
        try
        {
            return [.. FilesOf((await keys.GetAsync(directory, new(IsRecursive: true, IsQuorum: true), cancel)).Node)];
        }
        catch (EtcdException missing) when (missing.Error.Code == EtcdErrorCode.KeyNotFound)
        {
            return [];
        }
    }

    public static IEnumerable<KeyNode> FilesOf(KeyNode? node) => node switch
    {
        null or { IsDirectory: true, Nodes.IsDefault: true } => [],
        { IsDirectory: true } => node.Nodes.SelectMany(FilesOf),
        _ => [node],
    };

    /// <summary>Writes the value, or removes the key if the value is null. Returns the index of the write, or 0 if the key is no longer as it was found.</summary>
    public static async Task<ulong> SwapAsync(
        this IKeysApi keys, string key, KeyNode? found, string? value, CancellationToken cancel, TimeSpan? ttl = null)
    {
        try
        {
            var write = (found, value) switch
            {
                (null, _) => keys.SetAsync(key, value, new(ttl, PrevExist: false), cancel),
                (_, null) => keys.DeleteAsync(key, new(PrevIndex: found.ModifiedIndex), cancel),
                _ => keys.SetAsync(key, value, new(ttl, PrevIndex: found.ModifiedIndex), cancel),
            };
            return (await write).Node.ModifiedIndex;
        }
        catch (EtcdException raced) when (raced.Error.Code is EtcdErrorCode.NodeExist or EtcdErrorCode.KeyNotFound or EtcdErrorCode.TestFailed)
        {
            return 0;
        }
    }
}
