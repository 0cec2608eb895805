using Coreutil.Etcd.Client.Grpc;
using Coreutil.Etcd.Rpc;
using Coreutil.Tests.Shared;
using static Coreutil.Etcd.Rpc.RangeRequest.Types;

namespace Coreutil.Tests.Etcd.Server.V3;

public sealed class RangeTests : MemberWithV3
{
    [Fact]
    public async Task A_page_is_sorted_and_filtered_before_its_limit_counts()
    {
        await StartAsync();
        await Client.PutAsync("c");
        await Client.PutAsync("a");
        long last = await Client.PutAsync("b");
        var page = new RangeRequest(ByteRange.All.ToRead()) { Limit = 1 };

        Assert.Equal(("c", true), await ReadAsync(new(page) { SortTarget = SortTarget.Create, SortOrder = SortOrder.Ascend }));
        Assert.Equal(("a", true), await ReadAsync(new(page) { MinModRevision = last - 1 }));
        Assert.Equal(("b", false), await ReadAsync(new(page) { MinModRevision = last }));
    }

    [Fact]
    public async Task A_delete_in_a_nested_transaction_returns_its_previous_key()
    {
        await StartAsync();
        await Client.PutAsync("a", "last");
        var delete = new RequestOp { RequestDeleteRange = new() { Key = V3Client.Bytes("a"), PrevKv = true } };

        var answer = await Client.TransactAsync(new() { Success = { new RequestOp { RequestTxn = new() { Success = { delete } } } } });

        Assert.Equal("last", answer.Responses[0].ResponseTxn.Responses[0].ResponseDeleteRange.PrevKvs[0].Value.ToStringUtf8());
    }

    private async Task<(string Key, bool HasMore)> ReadAsync(RangeRequest request)
    {
        var page = await Client.RangeAsync(request);
        return (Assert.Single(page.Kvs).Key.ToStringUtf8(), page.More);
    }
}
