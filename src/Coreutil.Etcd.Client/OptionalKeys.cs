using Coreutil.Etcd.Api;

namespace Coreutil.Etcd.Client;

public static class OptionalKeys
{
    /// <summary>Returns the node, or null if the key does not exist, and in both cases the index of the store.</summary>
    public static async Task<(KeyNode? Node, ulong Index)> LookUpAsync(
        this IKeysApi keys, string key, GetOptions options, CancellationToken cancel)
    {
        try
        {
            var read = await keys.GetAsync(key, options, cancel);
            return (read.Node, read.EtcdIndex);
        }
        catch (EtcdException missing) when (missing.Error.Code == EtcdErrorCode.KeyNotFound)
        {
            return (null, missing.Error.Index);
        }
    }
}
