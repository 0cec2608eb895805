using Coreutil.Core.Go;
using Coreutil.Etcd.Rpc;

namespace Coreutil.Etcd.Client.Copying;

/// <summary>Writes leases and keys in batches. coreutil's etcd imports them as they are, and upstream etcd gets ordinary writes.</summary>
internal sealed class TargetWriter(Store target, long sourceRevision, CancellationToken cancel)
{
    /// <summary>The default of --max-txn-ops.</summary>
    public const int BatchSize = 128;

    private const int BatchBytes = 512 << 10;

    /// <summary>More than the source writes before its last client has moved.</summary>
    private const long RevisionStep = 1_000_000_000;

    private readonly List<KeyValue> _batch = [];

    /// <summary>Locks and elections go by the age of their keys, so upstream etcd gets these last, one by one in their old order.</summary>
    private readonly List<KeyValue> _leased = [];

    private int _bytes;

    public Task BeginAsync() => target.IsCoreutil ? ImportAsync(new()) : Task.CompletedTask;

    public Task GrantAsync(IEnumerable<LeaseTimeToLiveResponse> leases)
    {
        if (target.IsCoreutil)
        {
            return ImportAsync(new() { Leases = { leases } });
        }

        var grants = leases.Select(lease => new LeaseGrantRequest { ID = lease.ID, TTL = lease.TTL });
        return Task.WhenAll(grants.Select(grant => target.Client.CallAsync("Lease/LeaseGrant", grant, cancel)));
    }

    public async Task AddAsync(KeyValue key)
    {
        if (key.Lease != 0 && !target.IsCoreutil)
        {
            _leased.Add(key);
            return;
        }

        int size = key.CalculateSize();
        if (_batch.Count == BatchSize || _bytes + size > BatchBytes)
        {
            await FlushAsync();
        }

        _batch.Add(key);
        _bytes += size;
    }

    public async Task FinishAsync()
    {
        await FlushAsync();
        foreach (var key in _leased.OrderBy(key => key.CreateRevision))
        {
            _batch.Add(key);
            await FlushAsync();
        }
    }

    private static PutRequest PutOf(KeyValue key) => new() { Key = key.Key, Value = key.Value, Lease = key.Lease };

    private async Task FlushAsync()
    {
        if (_batch.Count == 0)
        {
            return;
        }

        try
        {
            await (target.IsCoreutil ? ImportAsync(new() { Kvs = { _batch } }) : PutAsync());
        }
        catch (RpcException refused) when (refused.Error.Code == RpcCode.NotFound && _batch is [{ Lease: not 0 }])
        {
            // The lease has ended during the copy.
        }
        catch (RpcException refused)
        {
            string first = GoQuote.Quote(_batch[0].Key.ToStringUtf8());
            throw new CopyException($"the target has not taken the batch that begins with {first}: {refused.Message}", refused);
        }

        _batch.Clear();
        _bytes = 0;
    }

    /// <summary>The largest value does not fit into a transaction.</summary>
    private Task<EmptyResponse> PutAsync()
    {
        var puts = _batch.Select(key => new RequestOp { RequestPut = PutOf(key) });
        return _batch is [var only]
            ? target.Client.CallAsync("KV/Put", PutOf(only), cancel)
            : target.Client.CallAsync("KV/Txn", new TxnRequest { Success = { puts } }, cancel);
    }

    private Task<EmptyResponse> ImportAsync(ImportRequest request)
    {
        request.Revision = sourceRevision + RevisionStep;
        return target.Client.CallAsync("coreutil.Copy/Import", request, cancel);
    }
}
