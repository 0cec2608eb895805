using System.Text.Json;
using System.Text.Json.Serialization;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Registry;

namespace Coreutil.Cluster.Backups;

/// <summary>A line of a dump in format 1, which <c>etcdctl load</c> reads too.</summary>
/// <param name="Ttl">The seconds that were left. 0: the key does not expire.</param>
internal sealed record SavedKey(
    string Key, string Value, [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] long Ttl = 0);

/// <summary>Saves the keys of fleet from an external etcd, whose files we cannot copy, and writes them into an etcd again.</summary>
internal static class RegistryDump
{
    private const int Writers = 16;
    private static readonly TimeSpan _patience = TimeSpan.FromMinutes(5);

    /// <exception cref="BackupException">The etcd has no registry.</exception>
    public static async Task SaveAsync(IKeysApi keys, RegistryKeys layout, string file, CancellationToken cancel)
    {
        var listing = await ListAsync(keys, layout, cancel);
        bool hasRoster = listing.Any(node => node.Key.StartsWith(layout.Roster + "/", StringComparison.Ordinal));
        if (!hasRoster || listing.Any(node => node.Key == MarkOf(layout)))
        {
            // Such a backup would push a good one out.
            throw new BackupException($"etcd has lost the keys of this cluster below {layout.Root}, so restore an earlier backup");
        }

        await using var output = new FileStream(file, FileMode.CreateNew, FileAccess.Write);
        foreach (var node in listing)
        {
            var saved = new SavedKey(node.Key, node.Value ?? "", node.TtlSeconds);
            output.Write(JsonSerializer.SerializeToUtf8Bytes(saved, BackupJson.Default.SavedKey));
            output.WriteByte((byte)'\n');
        }

        output.Flush(flushToDisk: true);
    }

    /// <summary>True if the etcd has keys of fleet that are not the work of an unfinished restore.</summary>
    public static async Task<bool> HasRegistryAsync(IKeysApi keys, RegistryKeys layout, CancellationToken cancel)
    {
        string[] names = [.. (await ListAsync(keys, layout, cancel)).Select(node => node.Key)];
        return !names.Contains(MarkOf(layout)) && names.Any(name => name != layout.Trial && name != layout.Api);
    }

    /// <summary>Replaces all keys of fleet. They count as unfinished until <see cref="FinishAsync"/>.</summary>
    public static async Task LoadAsync(IKeysApi keys, RegistryKeys layout, string file, CancellationToken cancel)
    {
        var options = new ParallelOptions { MaxDegreeOfParallelism = Writers, CancellationToken = cancel };
        await keys.SetAsync(MarkOf(layout), "true", new(), cancel);
        var left = (await ListAsync(keys, layout, cancel)).Select(node => node.Key).Where(key => key != MarkOf(layout));
        await Parallel.ForEachAsync(left, options, async (key, stop) => await keys.DeleteIfPresentAsync(key, stop));

        // The registry gets its name last, because no machine with units follows a registry with another name.
        var saved = File.ReadLines(file).Select(line => JsonSerializer.Deserialize(line, BackupJson.Default.SavedKey)!)
            .ToLookup(key => key.Key == layout.Epoch);
        await Parallel.ForEachAsync(saved[false], options, WriteAsync);
        await Parallel.ForEachAsync(saved[true], options, WriteAsync);

        async ValueTask WriteAsync(SavedKey key, CancellationToken stop) =>
            await keys.SetAsync(key.Key, key.Value, new(Ttl: key.Ttl > 0 ? TimeSpan.FromSeconds(key.Ttl) : null), stop);
    }

    public static Task FinishAsync(IKeysApi keys, RegistryKeys layout, CancellationToken cancel) =>
        keys.DeleteIfPresentAsync(MarkOf(layout), cancel);

    private static string MarkOf(RegistryKeys layout) => $"{layout.Root}/x-registry/restoring";

    /// <summary>One request reads all keys, so they belong to the same moment.</summary>
    private static async Task<KeyNode[]> ListAsync(IKeysApi keys, RegistryKeys layout, CancellationToken cancel)
    {
        var options = new GetOptions(IsRecursive: true, IsQuorum: true, Patience: _patience, NeedsTtl: true);
        return [.. SingleKeys.FilesOf(await keys.FindAsync(layout.Tree, options, cancel))];
    }
}
