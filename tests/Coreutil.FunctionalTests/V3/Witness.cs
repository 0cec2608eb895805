using Coreutil.Etcd.Rpc;
using Google.Protobuf;

namespace Coreutil.FunctionalTests.V3;

/// <summary>Sends requests to one server, and returns its answers and events as text, without the member and the time.</summary>
internal sealed class Witness(V3Client client, V3Stream<WatchResponse> all) : IDisposable
{
    public long Revision { get; private set; } = 1;

    public static async Task<Witness> OpenAsync(string url)
    {
        var client = new V3Client(url);
        var all = await client.WatchAsync(new() { Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0), PrevKv = true });
        Assert.True((await all.ReadAsync()).Created);
        return new(client, all);
    }

    /// <summary>Returns the answer, followed by the events that a watch of all keys gets for it.</summary>
    public async Task<string> AskAsync(IMessage request)
    {
        try
        {
            if (request is WatchCreateRequest watch)
            {
                return await ReplayAsync(watch);
            }

            var answer = await SendAsync(request);
            var header = (ResponseHeader)answer.Descriptor.FindFieldByName("header").Accessor.GetValue(answer);
            (header.ClusterId, header.MemberId, header.RaftTerm) = (0, 0, 0);
            return $"{answer}\n{await FollowAsync(header.Revision)}";
        }
        catch (RpcException refused)
        {
            return refused.Error.ToString();
        }
    }

    public void Dispose()
    {
        all.Dispose();
        client.Dispose();
    }

    private static async Task<string> ReadEventsAsync(V3Stream<WatchResponse> stream, long lastRevision)
    {
        List<Event> events = [];
        while (events is [] || events[^1].Kv.ModRevision < lastRevision)
        {
            var response = await stream.ReadAsync();
            if (response.Canceled)
            {
                return $"canceled at {response.CompactRevision}: {response.CancelReason}";
            }

            events.AddRange(response.Events);
        }

        return string.Join('\n', events);
    }

    private async Task<IMessage> SendAsync(IMessage request) => request switch
    {
        RangeRequest range => await client.RangeAsync(range),
        PutRequest put => await client.PutAsync(put),
        DeleteRangeRequest delete => await client.DeleteAsync(delete),
        TxnRequest txn => await client.TransactAsync(txn),
        CompactionRequest compaction => await client.CompactAsync(compaction.Revision),
        LeaseGrantRequest grant => await client.GrantAsync(grant.TTL, grant.ID),
        LeaseRevokeRequest revoke => await client.RevokeAsync(revoke.ID),
        LeaseKeepAliveRequest renewal => await client.KeepAliveAsync(renewal.ID),
        LeaseTimeToLiveRequest question => await DescribeAsync(question),
        _ => await ListLeasesAsync(),
    };

    private async Task<IMessage> DescribeAsync(LeaseTimeToLiveRequest question)
    {
        var answer = await client.CallAsync("etcdserverpb.Lease/LeaseTimeToLive", question, LeaseTimeToLiveResponse.Parser);
        var keys = answer.Keys.OrderBy(key => key.ToBase64(), StringComparer.Ordinal);
        return new LeaseTimeToLiveResponse
        {
            Header = answer.Header,
            ID = answer.ID,
            TTL = Math.Sign(answer.TTL),
            GrantedTTL = answer.GrantedTTL,
            Keys = { keys },
        };
    }

    private async Task<IMessage> ListLeasesAsync()
    {
        var answer = await client.CallAsync("etcdserverpb.Lease/LeaseLeases", new EmptyRequest(), LeaseLeasesResponse.Parser);
        return new LeaseLeasesResponse { Header = answer.Header, Leases = { answer.Leases.OrderBy(lease => lease.ID) } };
    }

    private async Task<string> FollowAsync(long revision)
    {
        bool isNew = revision > Revision;
        Revision = revision;
        return isNew ? await ReadEventsAsync(all, revision) : "";
    }

    /// <summary>A put and a delete of the first key mark the end of the past events, whichever of them the filter lets pass.</summary>
    private async Task<string> ReplayAsync(WatchCreateRequest request)
    {
        using var stream = await client.WatchAsync(request);
        var created = await stream.ReadAsync();
        if (created.Canceled)
        {
            return $"refused as {created.WatchId}: {created.CancelReason}";
        }

        await AskAsync(new PutRequest { Key = request.Key });
        await AskAsync(new DeleteRangeRequest { Key = request.Key });
        bool seesDeletes = !request.Filters.Contains(WatchCreateRequest.Types.FilterType.Nodelete);
        return $"created at {created.Header.Revision}\n{await ReadEventsAsync(stream, seesDeletes ? Revision : Revision - 1)}";
    }
}
