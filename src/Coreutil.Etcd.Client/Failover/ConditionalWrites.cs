using System.Collections.Concurrent;
using Coreutil.Etcd.Api;

namespace Coreutil.Etcd.Client.Failover;

/// <summary>
/// Lets each write of a key compare its index, so that a copy which the network has delayed cannot replace a later value. A new key, and
/// one that this client has written last, cost no further request.
/// </summary>
public sealed class ConditionalWrites(IKeysApi inner) : ForwardingKeys(inner)
{
    /// <summary>A key that changes more often has many writers, as that of a global unit. They must not wait for each other.</summary>
    private const int MostAttempts = 5;

    private const int MostRemembered = 4096;
    private readonly ConcurrentDictionary<string, ulong> _indexes = new(StringComparer.Ordinal);

    public override async Task<KeyResponse> SetAsync(string key, string? value, SetOptions options, CancellationToken cancel)
    {
        if (options is not { PrevExist: null, PrevIndex: 0, PrevValue: null, IsDirectory: false, IsRefresh: false })
        {
            return await Inner.SetAsync(key, value, options, cancel);
        }

        _indexes.TryRemove(key, out ulong index);
        for (int attempt = 0; attempt < MostAttempts; attempt++)
        {
            try
            {
                var conditional = index == 0 ? options with { PrevExist = false } : options with { PrevIndex = index };
                var written = await Inner.SetAsync(key, value, conditional, cancel);
                Remember(key, written.Node.ModifiedIndex);
                return written;
            }
            catch (EtcdException missing) when (missing.Error.Code == EtcdErrorCode.KeyNotFound)
            {
                index = 0;
            }
            catch (Exception failure) when (IsOutdated(failure))
            {
                var (found, _) = await Inner.LookUpAsync(key, new(IsQuorum: true), cancel);
                index = found?.ModifiedIndex ?? 0;
            }
        }

        return await Inner.SetAsync(key, value, options, cancel);
    }

    public override async Task<KeyResponse> DeleteAsync(string key, DeleteOptions options, CancellationToken cancel)
    {
        _indexes.TryRemove(key, out ulong index);
        if (options.IsRecursive)
        {
            return await DeleteTreeAsync(key, options, cancel);
        }

        // The removal of an empty directory can do no harm.
        bool needsIndex = options is { PrevIndex: 0, IsDirectory: false };
        for (int attempt = 0; needsIndex && attempt < MostAttempts; attempt++)
        {
            var found = index == 0 ? (await Inner.GetAsync(key, new(IsQuorum: true), cancel)).Node : null;
            bool hasOtherValue = found is not null && options.PrevValue is { } wanted && found.Value != wanted;
            try
            {
                return await Inner.DeleteAsync(key, options with { PrevIndex = found?.ModifiedIndex ?? index }, cancel);
            }
            catch (Exception failure) when (IsOutdated(failure) && !hasOtherValue)
            {
                index = 0;
            }
        }

        return await Inner.DeleteAsync(key, options, cancel);
    }

    /// <summary>True if the key is no longer as the write expects it.</summary>
    internal static bool IsOutdated(Exception failure) => failure is EtcdUnavailableException { IsConditionFalse: true }
        or EtcdException { Error.Code: EtcdErrorCode.NodeExist or EtcdErrorCode.TestFailed or EtcdErrorCode.KeyNotFound };

    private async Task<KeyResponse> DeleteTreeAsync(string key, DeleteOptions options, CancellationToken cancel)
    {
        for (int attempt = 0; attempt < MostAttempts; attempt++)
        {
            var found = await Inner.GetAsync(key, new(IsQuorum: true), cancel);
            try
            {
                return await Inner.DeleteAsync(key, options with { UnchangedSince = found.EtcdIndex }, cancel);
            }
            catch (EtcdException changed) when (changed.Error.Code == EtcdErrorCode.TestFailed)
            {
                // Another machine has written there since the read.
            }
        }

        return await Inner.DeleteAsync(key, options, cancel);
    }

    private void Remember(string key, ulong index)
    {
        if (_indexes.Count >= MostRemembered)
        {
            _indexes.Clear();
        }

        _indexes[key] = index;
    }
}
