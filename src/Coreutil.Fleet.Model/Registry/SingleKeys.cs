using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;

namespace Coreutil.Fleet.Registry;

/// <summary>Reads and changes keys that may be missing, or that somebody else may change meanwhile.</summary>
public static class SingleKeys
{
    /// <summary>Returns the newest state of the key, or null if it does not exist.</summary>
    public static Task<KeyNode?> FindAsync(this IKeysApi keys, string key, CancellationToken cancel) =>
        keys.FindAsync(key, new(IsQuorum: true), cancel);

    public static async Task<KeyNode?> FindAsync(this IKeysApi keys, string key, GetOptions options, CancellationToken cancel) =>
        (await keys.LookUpAsync(key, options, cancel)).Node;

    /// <summary>Returns the newest state of all files below a directory.</summary>
    public static async Task<KeyNode[]> ListFilesAsync(this IKeysApi keys, string directory, CancellationToken cancel) =>
        [.. FilesOf(await keys.FindAsync(directory, new(IsRecursive: true, IsQuorum: true), cancel))];

    public static async Task DeleteIfPresentAsync(this IKeysApi keys, string key, CancellationToken cancel, bool isRecursive = false)
    {
        try
        {
            await keys.DeleteAsync(key, new(IsRecursive: isRecursive), cancel);
        }
        catch (EtcdException missing) when (missing.Error.Code == EtcdErrorCode.KeyNotFound)
        {
            // The key has expired, or an earlier attempt has deleted it.
        }
    }

    public static IEnumerable<KeyNode> FilesOf(KeyNode? node) => node switch
    {
        null or { IsDirectory: true, Nodes.IsDefault: true } => [],
        { IsDirectory: true } => node.Nodes.SelectMany(FilesOf),
        _ => [node],
    };

    /// <summary>Writes the value, or removes the key if the value is null. Returns the index of the write, or 0 if the key is no longer as it was found.</summary>
    public static Task<ulong> SwapAsync(
        this IKeysApi keys, string key, KeyNode? found, string? value, CancellationToken cancel, TimeSpan? ttl = null) =>
        TryWriteAsync(() => (found, value) switch
        {
            (null, _) => keys.SetAsync(key, value, new(ttl, PrevExist: false), cancel),
            (_, null) => keys.DeleteAsync(key, new(PrevIndex: found.ModifiedIndex), cancel),
            _ => keys.SetAsync(key, value, new(ttl, PrevIndex: found.ModifiedIndex), cancel),
        });

    /// <summary>Returns the index of a conditional write, or 0 if its condition fails.</summary>
    public static async Task<ulong> TryWriteAsync(Func<Task<KeyResponse>> write)
    {
        try
        {
            return (await write()).Node.ModifiedIndex;
        }
        catch (EtcdException raced) when (raced.Error.Code is EtcdErrorCode.NodeExist or EtcdErrorCode.KeyNotFound or EtcdErrorCode.TestFailed)
        {
            return 0;
        }
    }
}
