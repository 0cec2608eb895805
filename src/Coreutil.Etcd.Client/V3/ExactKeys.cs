namespace Coreutil.Etcd.Client.V3;

/// <summary>The keys of the v3 API by their own names. <see cref="GatewayKeys"/> reaches only those that are paths.</summary>
public sealed class ExactKeys(Gateway gateway)
{
    private const int PageSize = 5000;

    /// <summary>Passes on the names in the range, as they are at one revision.</summary>
    public async Task ListAsync(KeyRange range, Action<StoredKey> take, CancellationToken cancel)
    {
        ulong revision = 0;
        while (true)
        {
            var read = new Operation.Read(range, PageSize, revision, HasValues: false);
            var answer = await gateway.TransactAsync(Transaction.Of(read), TimeSpan.Zero, cancel);
            var page = answer.Results[0];
            foreach (var key in page.Keys)
            {
                take(key);
            }

            if (!page.HasMore)
            {
                return;
            }

            revision = revision == 0 ? answer.Revision : revision;
            range = range.After(page.Keys[^1].Key);
        }
    }

    public async Task<ulong> ReadRevisionAsync(CancellationToken cancel) =>
        (await gateway.TransactAsync(Transaction.Of(), TimeSpan.Zero, cancel)).Revision;

    public async Task PutAsync(string key, string value, TimeSpan? ttl, CancellationToken cancel)
    {
        long lease = ttl is { } left ? await gateway.GrantAsync((long)left.TotalSeconds, cancel) : 0;
        await gateway.TransactAsync(Transaction.Of(new Operation.Put(key, value, lease)), TimeSpan.Zero, cancel);
    }
}
