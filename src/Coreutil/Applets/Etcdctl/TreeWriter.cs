using System.Collections.Concurrent;
using Coreutil.Core.Go;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Client.V3;

namespace Coreutil.Applets.Etcdctl;

/// <summary>
/// Writes the records of a dump, many at a time. A directory is written before its keys. The records of one key are written one after the
/// other, so that the last one wins. So are the entries of a queue, so that their indexes have the order of their names.
/// </summary>
internal sealed class TreeWriter(IKeysApi keys, TimeProvider time)
{
    /// <summary>A batch of several values has at most this many characters, because a server has little room for bodies.</summary>
    public const int BatchCharacters = 2 << 20;

    private const int Clients = 16;
    private const int BatchRecords = 256;

    private readonly List<TreeRecord> _batch = [];
    private readonly ConcurrentQueue<string> _expired = new();

    /// <summary>The directories whose end is that of the keys below them. The server does not have them, or they have a deadline.</summary>
    private readonly Dictionary<string, TreeRecord> _limits = new(StringComparer.Ordinal);

    private long _characters;
    private long _written;
    private string? _failedKey;

    public long Written => Interlocked.Read(ref _written);

    /// <summary>The keys that were left out, because their deadline or that of a directory above them has passed.</summary>
    public IReadOnlyCollection<string> Expired => _expired;

    /// <summary>The key of the first write that failed.</summary>
    public string? FailedKey => _failedKey;

    public async Task AddAsync(TreeRecord record, CancellationToken cancel)
    {
        if (record.IsDirectory || _batch.Count == BatchRecords || _characters + record.Value!.Length > BatchCharacters)
        {
            await FlushAsync(cancel);
        }

        if (record.IsDirectory)
        {
            await WriteAsync(record, exact: null, cancel);
            return;
        }

        _batch.Add(record);
        _characters += record.Value!.Length;
    }

    public async Task FlushAsync(CancellationToken cancel)
    {
        await Parallel.ForEachAsync(
            _batch.GroupBy(record => QueueOrKeyOf(record.Key), StringComparer.Ordinal),
            new ParallelOptions { MaxDegreeOfParallelism = Clients, CancellationToken = cancel },
            async (row, limit) =>
            {
                foreach (var record in row)
                {
                    await WriteAsync(record, exact: null, limit);
                }
            });
        _batch.Clear();
        _characters = 0;
    }

    /// <summary>Writes a key that has the name of a directory. It must follow the keys below it, which v2 would refuse after it.</summary>
    public Task WriteBesideDirectoryAsync(TreeRecord record, ExactKeys exact, CancellationToken cancel) =>
        WriteAsync(record, exact, cancel);

    /// <summary>The v2 API takes "a//b" for "/a/b", so both belong to one row.</summary>
    private static string QueueOrKeyOf(string key)
    {
        string clean = GoPath.Clean($"/{key}");
        return QueueEntry.NumberOf(clean) is null ? clean : clean[..(clean.LastIndexOf('/') + 1)];
    }

    private async Task WriteAsync(TreeRecord record, ExactKeys? exact, CancellationToken cancel)
    {
        var now = time.GetUtcNow();
        if (LimitsOf(record.Key).Append(record).Any(limit => limit.Expiration <= now))
        {
            _expired.Enqueue(record.Key);
            Remember(record with { Ttl = null });
            return;
        }

        try
        {
            await (record.IsDirectory ? SetDirectoryAsync(record, record.TtlAt(now), cancel) : SetKeyAsync(record, exact, now, cancel));
            Interlocked.Increment(ref _written);
        }
        catch (Exception failure) when (failure is not OperationCanceledException)
        {
            Interlocked.CompareExchange(ref _failedKey, record.Key, null);
            throw;
        }
    }

    private Task SetKeyAsync(TreeRecord record, ExactKeys? exact, DateTimeOffset now, CancellationToken cancel)
    {
        var ttl = LimitsOf(record.Key).Append(record).Min(limit => limit.TtlAt(now));
        return exact?.PutAsync(record.Key, record.Value!, ttl, cancel)
            ?? keys.SetAsync(record.Key, record.Value, new SetOptions(ttl), cancel);
    }

    /// <summary>Creates a directory, also in place of a key. If it exists, it gets the new TTL and keeps its content.</summary>
    private async Task SetDirectoryAsync(TreeRecord record, TimeSpan? ttl, CancellationToken cancel)
    {
        // The server applies the TTL of its own directory. Only a passed deadline still concerns the keys below it.
        Remember(record with { Ttl = null });
        try
        {
            await keys.SetAsync(record.Key, null, new SetOptions(ttl, IsDirectory: true), cancel);
        }
        catch (EtcdException refused) when (refused.Error.Code == EtcdErrorCode.NotFile)
        {
            await keys.SetAsync(record.Key, null, new SetOptions(ttl, PrevExist: true, IsDirectory: true), cancel);
        }
        catch (EtcdApiException)
        {
            // etcd 3 has only keys, so they get the TTL of the directory.
            Remember(record);
        }
    }

    /// <summary>A directory is never part of a batch, so no other write runs during a change of the limits.</summary>
    private void Remember(TreeRecord record)
    {
        if (record.IsDirectory && (record.Ttl is not null || record.Expiration is not null))
        {
            _limits[record.Key] = record;
        }
    }

    private IEnumerable<TreeRecord> LimitsOf(string key)
    {
        for (int slash = _limits.Count == 0 ? 0 : key.LastIndexOf('/'); slash > 0; slash = key.LastIndexOf('/', slash - 1))
        {
            if (_limits.TryGetValue(key[..slash], out var directory))
            {
                yield return directory;
            }
        }
    }
}
