using Coreutil.Etcd.Client.Grpc;
using Coreutil.Etcd.Rpc;
using Google.Protobuf;

namespace Coreutil.Etcd.Client.Copying;

/// <summary>The source or the target of a copy, as it was at the beginning.</summary>
/// <param name="Details">Null for upstream etcd.</param>
internal sealed record Store(RpcClient Client, long Revision, DescribeResponse? Details, Accounts Accounts)
{
    private const int PageBytes = 4 << 20;
    private const int PageKeys = 1000;

    public bool IsCoreutil => Details is not null;

    /// <summary>Clients without a login get the role guest, if it exists.</summary>
    public bool AdmitsGuests => IsCoreutil && Accounts.IsOn;

    public static async Task<Store> OpenAsync(RpcClient client, CancellationToken cancel)
    {
        long revision = await ReadRevisionAsync(client, cancel);
        var details = await DescribeAsync(client, cancel);
        return new(client, details?.Header.Revision ?? revision, details, await Accounts.ReadAsync(client, cancel));
    }

    public static async Task<long> ReadRevisionAsync(RpcClient client, CancellationToken cancel) =>
        (await client.RangeAsync(new() { Key = ByteRange.Zero, CountOnly = true }, cancel)).Header.Revision;

    /// <summary>Passes on all keys of a revision. The pages follow the size of the values, because each is built whole.</summary>
    public async Task ReadKeysAsync(long revision, Func<KeyValue, Task> take, CancellationToken cancel)
    {
        var request = ByteRange.All.ToRead();
        (request.Revision, request.Limit) = (revision, 16);
        while (true)
        {
            var page = await Client.RangeAsync(request, cancel);
            foreach (var key in page.Kvs)
            {
                await take(key);
            }

            if (!page.More)
            {
                return;
            }

            request.Key = UnsafeByteOperations.UnsafeWrap((byte[])[.. page.Kvs[^1].Key.Span, 0]);
            request.Limit = Math.Clamp(request.Limit * PageBytes / page.CalculateSize(), 1, Math.Min(2 * request.Limit, PageKeys));
        }
    }

    public async Task<long[]> ListLeasesAsync(CancellationToken cancel)
    {
        var list = await Client.CallAsync("Lease/LeaseLeases", new EmptyRequest(), LeaseLeasesResponse.Parser, cancel);
        return [.. list.Leases.Select(lease => lease.ID)];
    }

    /// <summary>Returns null if the lease has ended.</summary>
    public async Task<LeaseTimeToLiveResponse?> FindLeaseAsync(long id, CancellationToken cancel)
    {
        var request = new LeaseTimeToLiveRequest { ID = id };
        var lease = await Client.CallAsync("Lease/LeaseTimeToLive", request, LeaseTimeToLiveResponse.Parser, cancel);

        // Upstream etcd adds an election timeout after a change of the leader.
        return lease.GrantedTTL > 0
            ? new() { ID = id, GrantedTTL = lease.GrantedTTL, TTL = Math.Clamp(lease.TTL, 1, lease.GrantedTTL) }
            : null;
    }

    /// <summary>True if the endpoints, which have answered this client, do not answer it without its certificate.</summary>
    public async Task<bool> DemandsCertificateAsync(CancellationToken cancel)
    {
        if (Client.Options.CertFile is null || Client.Options.Endpoints.Any(endpoint => endpoint.Scheme != Uri.UriSchemeHttps))
        {
            return false;
        }

        using var stranger = Client.With(Client.Options with { CertFile = null, KeyFile = null });
        return await stranger.IsShutOutAsync(cancel);
    }

    private static async Task<DescribeResponse?> DescribeAsync(RpcClient client, CancellationToken cancel)
    {
        const string Method = "coreutil.Copy/Describe";
        try
        {
            return await client.ProbeAsync(Method, DescribeResponse.Parser, cancel);
        }
        catch (RpcException unknown) when (unknown.Error.Code == RpcCode.Unimplemented)
        {
            // Upstream etcd says "unknown service". A store of coreutil that passed for it would lose what only its v2 API shows.
            bool isUpstream = unknown.Message != $"unknown method /{Method}";
            return isUpstream ? null : throw new CopyException("its coreutil cannot describe the store for a copy: upgrade it");
        }
    }
}
