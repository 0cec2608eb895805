using System.Text.Json;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Secrets;

/// <summary>Deals with the secrets after a machine was removed. An interruption does no harm, because the earlier keys stay.</summary>
public sealed class KeyReplacement(IKeysApi keys, RegistryKeys paths, SecretKey first, SharedKeys shared)
{
    /// <summary>Seals all values with a new key. Returns the names of the secrets with a value that no key of this member opens.</summary>
    public async Task<string[]> ReplaceAsync(CancellationToken cancel)
    {
        var key = await shared.AddAsync(cancel);
        var opening = new SecretKeys(first, shared);
        var closed = new SortedSet<string>(StringComparer.Ordinal);
        foreach (var (file, version, stored) in await ListValuesAsync(cancel))
        {
            if (await opening.OpenAsync(version, stored, cancel) is not { } value)
            {
                closed.Add(version.Name);
                continue;
            }

            // The swap fails only if the version was removed, or if another removal has sealed it.
            var anew = new SealedSecret(stored.Time, key.Seal(version, value), key.Id);
            await keys.SwapAsync(file.Key, file, JsonSerializer.Serialize(anew, OperationJson.Default.SealedSecret), cancel);
        }

        await shared.KeepAsync((await ListValuesAsync(cancel)).Select(value => value.Stored.Key).Append(key.Id).ToHashSet(), cancel);
        return [.. closed];
    }

    /// <summary>Returns the names of the secrets that a machine may know. A member could open all of them.</summary>
    /// <param name="workerId">Null for a machine that is no worker.</param>
    public async Task<string[]> FindKnownAsync(string? workerId, CancellationToken cancel)
    {
        var names = (await ListValuesAsync(cancel)).Select(value => value.Version.Name).Distinct();
        if (workerId is not null)
        {
            var given = await keys.ListFilesAsync(paths.GivenSecrets(workerId), cancel);
            names = names.Intersect(given.Select(file => Path.GetFileName(file.Key)));
        }

        return [.. names.Order(StringComparer.Ordinal)];
    }

    private async Task<(KeyNode File, SecretVersion Version, SealedSecret Stored)[]> ListValuesAsync(CancellationToken cancel) =>
    [
        .. from file in await keys.ListFilesAsync(paths.Secrets, cancel)
           let stored = OperationJson.TryRead(file.Value, OperationJson.Default.SealedSecret)
           where stored is not null
           let names = file.Key.Split('/')
           select (file, new SecretVersion(names[^2], names[^1]), stored),
    ];
}
